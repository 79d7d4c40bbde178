package local.rollcall;

import java.io.IOException;
import java.lang.System.Logger.Level;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;

/** Saves lists in a file, from which a client starts during an outage. */
final class Cache {
  private static final long WRITE_DELAY_MS = 2000;

  record Saved<T>(Instant confirmed, List<T> list) {}

  /** Null if there is no cache file. */
  private final CacheFile file;

  private final Map<String, Saved<?>> pending = new ConcurrentHashMap<>();
  private final AtomicBoolean scheduled = new AtomicBoolean();
  private final Set<String> logged = ConcurrentHashMap.newKeySet();

  Cache(String path) {
    file = path.isEmpty() ? null : new CacheFile(Path.of(path).toAbsolutePath());
  }

  boolean isEnabled() {
    return file != null;
  }

  /** Schedules a write. A list that is null deletes the entry. */
  void save(String key, Instant confirmed, List<?> list) {
    if (isEnabled()) {
      pending.put(key, new Saved<>(confirmed, list));
      if (!scheduled.getAndSet(true)) {
        Tasks.later("cache", WRITE_DELAY_MS, this::flush);
      }
    }
  }

  <T> Optional<Saved<T>> load(String key, Class<T[]> type) {
    return Optional.ofNullable(isEnabled() ? read().get(key) : null)
        .map(entry ->
            new Saved<>(
                Instant.ofEpochMilli(entry.confirmedAtMs()),
                List.of(CacheFile.JSON.fromJson(entry.value(), type))));
  }

  /** Merges the pending lists with those that other processes have written. */
  synchronized void flush() {
    scheduled.set(false);
    if (pending.isEmpty()) {
      return;
    }
    Map<String, CacheFile.Entry> entries = read();
    for (String key : List.copyOf(pending.keySet())) {
      Saved<?> saved = pending.remove(key);
      long confirmedMs = saved.confirmed.toEpochMilli();
      if (saved.list == null) {
        entries.remove(key);
      } else if (!entries.containsKey(key) || confirmedMs >= entries.get(key).confirmedAtMs()) {
        entries.put(key, new CacheFile.Entry(confirmedMs, CacheFile.JSON.toJsonTree(saved.list)));
      }
    }
    try {
      file.write(entries);
      logged.clear();
    } catch (IOException e) {
      report("is not up to date", e);
    }
  }

  private Map<String, CacheFile.Entry> read() {
    try {
      return file.read();
    } catch (IOException | RuntimeException e) {
      report("is ignored", e);
      return new HashMap<>();
    }
  }

  private void report(String effect, Exception error) {
    if (logged.add(effect)) {
      Rollcall.LOG.log(
          Level.WARNING, "the cache file " + file.path() + " " + effect + ": " + error);
    }
  }
}
