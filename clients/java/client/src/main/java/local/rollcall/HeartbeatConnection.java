package local.rollcall;

import java.util.concurrent.ThreadLocalRandom;

/**
 * Keeps open the connection that carried the last acknowledged registration or heartbeat, also
 * after a failover, because a node takes its close as a sign of a crash. Only the heartbeat thread
 * calls its methods.
 */
final class HeartbeatConnection {
  /** Spreads the heartbeats of the clients that have lost the same node or load balancer. */
  private static final long RECONNECT_JITTER_MS = 250;

  private static final long RECONNECT_INTERVAL_MS = 1000;

  /** Runs on another thread when the connection has closed. */
  Runnable onClose;

  private Connection kept;
  private long extraAtMs = Long.MIN_VALUE;

  void keep(Connection connection) {
    if (kept != connection) {
      release();
    }
    kept = connection;
    connection.hold(onClose);
  }

  void release() {
    if (kept != null) {
      kept.release(onClose);
      kept = null;
    }
  }

  boolean hasClosed() {
    return kept != null && !kept.isHeldBy(onClose);
  }

  /** Returns the time of the heartbeat that follows a close. */
  long scheduleExtra(long dueMs) {
    release();
    long soonMs = Tasks.nowMs() + ThreadLocalRandom.current().nextLong(RECONNECT_JITTER_MS);
    extraAtMs = Math.min(dueMs, Math.max(soonMs, extraAtMs + RECONNECT_INTERVAL_MS));
    return extraAtMs;
  }
}
