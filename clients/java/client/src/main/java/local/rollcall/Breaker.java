package local.rollcall;

import java.util.ArrayDeque;
import java.util.Deque;

/** The circuit breaker of one instance. Not thread-safe. */
final class Breaker {
  private static final int FAILURES = 3;
  private static final long COOLDOWN_MS = 10_000;
  private static final long MAX_COOLDOWN_MS = 300_000;
  private static final long WINDOW_MS = 10_000;

  private static final class Bucket {
    final long startMs = Tasks.nowMs();
    long requests;
    long failures;
  }

  /** Starts at the first failure. */
  private final Deque<Bucket> window = new ArrayDeque<>(0);

  private long cooldownMs;
  private long openedMs;
  private long trialAtMs;
  private int consecutiveFailures;
  private int consecutiveCancellations;

  boolean isOpen() {
    return cooldownMs > 0;
  }

  boolean allows() {
    return !isOpen() || Tasks.nowMs() >= trialAtMs;
  }

  /** Returns whether a request that starts now is the half-open trial. */
  boolean takeTrial() {
    if (!isOpen() || !allows()) {
      return false;
    }
    trialAtMs = Tasks.nowMs() + cooldownMs;
    return true;
  }

  void recordSuccess(long beganMs) {
    consecutiveFailures = 0;
    consecutiveCancellations = 0;
    if (isOpen() && beganMs > openedMs) {
      close();
    } else if (!window.isEmpty()) {
      count(0);
    }
  }

  /** Returns whether the limit is reached. Without one, the failure rate counts too. */
  boolean recordFailure(int limit) {
    consecutiveFailures++;
    if (limit > 0) {
      return consecutiveFailures >= limit;
    }
    count(1);
    long requests = window.stream().mapToLong(bucket -> bucket.requests).sum();
    long failures = window.stream().mapToLong(bucket -> bucket.failures).sum();
    return consecutiveFailures >= FAILURES || (requests >= 10 && 5 * failures > requests);
  }

  /** Returns whether so many were cancelled in a row that deadlines are the likely cause. */
  boolean recordCancellation(int limit) {
    return ++consecutiveCancellations >= Math.max(limit, FAILURES);
  }

  void open(long firstCooldownMs) {
    long minimumMs = firstCooldownMs > 0 ? firstCooldownMs : COOLDOWN_MS;
    cooldownMs = Math.max(minimumMs, Math.min(2 * cooldownMs, MAX_COOLDOWN_MS));
    openedMs = Tasks.nowMs();
    trialAtMs = openedMs + cooldownMs;
  }

  void close() {
    cooldownMs = 0;
    window.clear();
  }

  private void count(int failures) {
    long nowMs = Tasks.nowMs();
    if (window.isEmpty() || nowMs - window.getLast().startMs >= 1000) {
      window.removeIf(bucket -> nowMs - bucket.startMs >= WINDOW_MS);
      window.add(new Bucket());
    }
    window.getLast().requests++;
    window.getLast().failures += failures;
  }
}
