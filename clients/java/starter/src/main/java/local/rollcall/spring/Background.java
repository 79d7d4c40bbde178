package local.rollcall.spring;

import io.micrometer.context.ContextSnapshotFactory;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.Semaphore;
import org.slf4j.MDC;
import org.springframework.util.ClassUtils;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;

/** Runs a blocking part of a request on another thread, with the caller's context. */
final class Background {
  /** Beyond this, callers wait themselves, so that a hung service cannot use up all threads. */
  private static final Semaphore THREADS = new Semaphore(1024);

  private static final boolean HAS_MDC = isPresent("org.slf4j.MDC");
  private static final boolean HAS_SNAPSHOTS =
      isPresent("io.micrometer.context.ContextSnapshotFactory");

  private Background() {}

  /** The thread is new: a pooled one would keep what it has inherited from an earlier caller. */
  static Future<?> run(Runnable work) {
    var task = new FutureTask<>(work, null);
    Runnable inContext = withContext(task);
    if (!THREADS.tryAcquire()) {
      task.run();
      return task;
    }
    Runnable counted =
        () -> {
          try {
            inContext.run();
          } finally {
            THREADS.release();
          }
        };
    Thread thread = new Thread(counted, "rollcall-request");
    thread.setDaemon(true);
    thread.start();
    return task;
  }

  private static Runnable withContext(Runnable task) {
    Map<String, String> logging = HAS_MDC ? MDC.getCopyOfContextMap() : null;
    RequestAttributes attributes = RequestContextHolder.getRequestAttributes();
    Runnable traced =
        HAS_SNAPSHOTS ? ContextSnapshotFactory.builder().build().captureAll().wrap(task) : task;
    return () -> {
      if (logging != null) {
        MDC.setContextMap(logging);
      }
      RequestContextHolder.setRequestAttributes(attributes);
      traced.run();
    };
  }

  private static boolean isPresent(String name) {
    return ClassUtils.isPresent(name, Background.class.getClassLoader());
  }
}
