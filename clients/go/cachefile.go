package rollcall

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The format is the Node SDK's, so that both can use one file: a line with a checksum, and a line
// with the [key, entry] pairs as JSON.
const (
	cacheMagic    = "rollcall-cache "
	maxCacheBytes = 4 << 20
	// By then, addresses may belong to other services.
	maxCacheAge = 7 * 24 * time.Hour
)

type cacheEntry struct {
	ConfirmedAtMs int64           `json:"confirmedAtMs"`
	Value         json.RawMessage `json:"value"`
}

func cacheHeader(pairs []byte) string { return fmt.Sprintf("%s1 %x", cacheMagic, sha256.Sum256(pairs)) }

// readRegularFile returns no info if there is no file.
func readRegularFile(path string, limit int) ([]byte, fs.FileInfo, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil || !info.Mode().IsRegular() {
		return nil, nil, cmp.Or(err, errors.New("it is not a regular file: choose another path"))
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, int64(limit)))
	return content, info, err
}

// readCacheFile adds the usable entries of the file to entries.
func readCacheFile(path string, entries map[string]cacheEntry) error {
	content, info, err := readRegularFile(path, maxCacheBytes)
	if err != nil || info == nil {
		return err
	}
	// The file decides where requests go.
	if isWritableByOthers(info) {
		return errors.New("another user can write to it")
	}
	header, text, _ := bytes.Cut(bytes.TrimSpace(content), []byte("\n"))
	var pairs []json.RawMessage
	if string(header) != cacheHeader(text) || json.Unmarshal(text, &pairs) != nil {
		return errors.New("it is corrupt or has an unknown format")
	}
	for _, pair := range pairs {
		var key string
		var entry cacheEntry
		err := json.Unmarshal(pair, &[]any{&key, &entry})
		if age := time.Since(time.UnixMilli(entry.ConfirmedAtMs)); err == nil && age > -time.Minute && age < maxCacheAge {
			entries[key] = entry
		}
	}
	return nil
}

// writeCacheFile replaces the file with the newest entries that fit.
func writeCacheFile(path string, entries map[string]cacheEntry) error {
	start, _, err := readRegularFile(path, len(cacheMagic))
	if err != nil || !strings.HasPrefix(cacheMagic, string(start)) {
		return cmp.Or(err, errors.New("it has other content, and is left unchanged: choose another path"))
	}
	newestFirst := func(a, b string) int { return cmp.Compare(entries[b].ConfirmedAtMs, entries[a].ConfirmedAtMs) }
	var pairs [][]byte
	free := maxCacheBytes - 128 // Leaves space for the header.
	for _, key := range slices.SortedFunc(maps.Keys(entries), newestFirst) {
		if pair, _ := json.Marshal([]any{key, entries[key]}); len(pair) < free {
			pairs, free = append(pairs, pair), free-len(pair)-1
		} else {
			err = fmt.Errorf("some services do not fit into its limit of %d bytes", maxCacheBytes)
		}
	}
	text := fmt.Appendf(nil, "[%s]", bytes.Join(pairs, []byte(",")))
	return cmp.Or(replaceFile(path, fmt.Appendf(nil, "%s\n%s\n", cacheHeader(text), text)), err)
}

func replaceFile(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	temporary := fmt.Sprintf("%s.%016x.tmp", path, rand.Uint64())
	file, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(temporary)
	_, err = file.Write(content)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}
