package local.rollcall.spring;

import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;

/** Closes a discarded response or connection on another thread, because that may block. */
final class Background {
  /** Beyond this, callers wait themselves, so that a hung service cannot use up all threads. */
  private static final Semaphore THREADS = new Semaphore(1024);

  private Background() {}

  static Future<?> run(Runnable work) {
    var task = new FutureTask<>(work, null);
    if (!THREADS.tryAcquire()) {
      task.run();
      return task;
    }
    Runnable counted =
        () -> {
          try {
            task.run();
          } finally {
            THREADS.release();
          }
        };
    Thread.ofPlatform().name("rollcall-close").daemon().start(counted);
    return task;
  }
}
