package local.rollcall;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/** Background threads and their timing. An interrupt cancels a task. */
final class Tasks {
  /** A timeout that never passes, and cannot overflow a deadline. */
  static final long FOREVER_MS = Long.MAX_VALUE / 4;

  private Tasks() {}

  static Thread daemon(String name, Runnable task) {
    return Thread.ofPlatform().name("rollcall-" + name).daemon().unstarted(task);
  }

  /** Cancelling the result frees the timer, but does not stop a task that is due. */
  static Future<?> later(String name, long delayMs, Runnable task) {
    var due = new CompletableFuture<Void>().completeOnTimeout(null, delayMs, TimeUnit.MILLISECONDS);
    due.thenRun(() -> daemon(name, task).start());
    return due;
  }

  static long nowMs() {
    return System.nanoTime() / 1_000_000;
  }

  static long toMs(Duration timeout) {
    return Math.min(FOREVER_MS, TimeUnit.MILLISECONDS.convert(timeout));
  }

  /** Returns an exponential backoff with full jitter. */
  static long backoffMs(int failures, long limitMs) {
    return ThreadLocalRandom.current().nextLong(Math.min(limitMs, 25L << Math.min(failures, 10)));
  }

  static void sleep(long ms) {
    try {
      Thread.sleep(Math.max(0, ms));
    } catch (InterruptedException _) {
      throw RollcallException.interrupted();
    }
  }

  /** Waits on a monitor that the caller holds. Returns false after the timeout. */
  static boolean await(Object monitor, long timeoutMs, BooleanSupplier condition) {
    long deadlineMs = nowMs() + timeoutMs;
    while (!condition.getAsBoolean()) {
      long leftMs = deadlineMs - nowMs();
      if (leftMs <= 0) {
        return false;
      }
      try {
        monitor.wait(leftMs);
      } catch (InterruptedException _) {
        throw RollcallException.interrupted();
      }
    }
    return true;
  }
}
