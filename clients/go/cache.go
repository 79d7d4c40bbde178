package rollcall

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"time"
)

const (
	cacheWriteInterval = 2 * time.Second
	// Keeps the saved ages accurate, and restores entries that a concurrent write has lost.
	cacheRefreshInterval = 30 * time.Second
	// How long a watch waits for a registry that neither responds nor refuses connections.
	cacheRestoreDelay = 3 * time.Second
)

// A cache saves lists in a file, from which a client starts during an outage. Nil is no cache.
type cache struct {
	path     string
	log      *slog.Logger
	wake     chan struct{}
	problems sync.Map // The last error of each kind, which is not logged again.

	mu      sync.Mutex
	pending map[string]*view
}

// save schedules a write of the view's list.
func (c *cache) save(v *view) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending[v.key] = v
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

func (c *cache) run(ctx context.Context) {
	for {
		select {
		case <-c.wake:
			c.flush()
			sleep(ctx, cacheWriteInterval)
		case <-ctx.Done():
			c.flush()
			return
		}
	}
}

// flush merges the pending lists with those that other processes have written.
func (c *cache) flush() {
	c.mu.Lock()
	views := c.pending
	c.pending = map[string]*view{}
	c.mu.Unlock()
	if len(views) == 0 {
		return
	}
	entries := c.read()
	for key, v := range views {
		v.mu.Lock()
		isDenied, confirmed, instances := v.unreadable || isDenial(v.err), v.confirmed, v.currentTable().instances()
		v.mu.Unlock()
		if isDenied || confirmed.IsZero() {
			delete(entries, key)
		} else if confirmed.UnixMilli() >= entries[key].ConfirmedAtMs {
			value, _ := json.Marshal(instances)
			entries[key] = cacheEntry{confirmed.UnixMilli(), value}
		}
	}
	c.report("is not up to date", writeCacheFile(c.path, entries))
}

// restore gives the view its saved list, unless the registry has responded.
func (c *cache) restore(v *view) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if c == nil || v.healthy != nil || isRejection(v.err) {
		return
	}
	entry := c.read()[v.key]
	var instances []Instance
	if json.Unmarshal(entry.Value, &instances) != nil ||
		slices.ContainsFunc(instances, func(i Instance) bool { return i.Weight < 1 }) {
		return
	}
	v.healthy, v.table = map[string]*endpoint{}, nil
	for _, instance := range instances {
		v.healthy[instance.ID] = &endpoint{Instance: instance}
	}
	v.fromCache, v.confirmed = true, time.UnixMilli(entry.ConfirmedAtMs)
	v.notify()
}

func (c *cache) read() map[string]cacheEntry {
	entries := map[string]cacheEntry{}
	c.report("is ignored", readCacheFile(c.path, entries))
	return entries
}

func (c *cache) report(effect string, err error) {
	if err == nil {
		c.problems.Delete(effect)
	} else if _, isKnown := c.problems.Swap(effect, err); !isKnown {
		c.log.Warn("rollcall: the cache file "+effect, "path", c.path, "error", err)
	}
}
