package rollcall

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestCacheRestoresOnlyTrustedLists(t *testing.T) {
	for name, spoil := range map[string]func(*cache, *view){
		"corrupt":    func(c *cache, _ *view) { os.Truncate(c.path, 100) },
		"writable":   func(c *cache, _ *view) { os.Chmod(c.path, 0o666) },
		"unreadable": func(c *cache, v *view) { v.unreadable = true; c.save(v) },
		"denied":     func(c *cache, v *view) { v.err = status.Error(codes.PermissionDenied, ""); c.save(v) },
		"expired":    func(c *cache, v *view) { os.Remove(c.path); v.confirmed = time.Now().Add(-maxCacheAge); c.save(v) },
	} {
		t.Run(name, func(t *testing.T) {
			c := &cache{path: filepath.Join(t.TempDir(), "new", "cache"), log: slog.Default(), pending: map[string]*view{}}
			restored := func() int {
				c.flush()
				fresh := newService()
				c.restore(fresh.view)
				return len(fresh.healthy)
			}
			want(t, writeCacheFile(c.path, map[string]cacheEntry{"other": {time.Now().UnixMilli(), []byte("1")}}), nil)
			s := newService()
			replace(s, "a", 1)
			s.confirmed = time.Now()
			c.save(s.view)
			want(t, restored(), 1)
			want(t, string(c.read()["other"].Value), "1")
			spoil(c, s.view)
			want(t, restored(), 0)
		})
	}
}

func TestCacheLeavesOtherFileUnchanged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notes")
	want(t, os.WriteFile(path, []byte("notes"), 0o600), nil)
	want(t, writeCacheFile(path, nil) != nil, true)
	content, _ := os.ReadFile(path)
	want(t, string(content), "notes")
}
