package local.rollcall;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import rollcall.client.Wire;

/**
 * Holds requests from the departure or crash of a service's last instance until a successor is
 * listed, or the restart timeout has passed. The lock of the service guards it.
 */
final class RestartWait {
  static final String TIMEOUT_KEY = "rollcall.restart-timeout-ms";
  static final long MAX_TIMEOUT_MS = 3_600_000;

  /** A crashed program may never return. */
  static final long MAX_CRASH_TIMEOUT_MS = 10_000;

  /** Covers the time from a crash until the watch reports it. */
  private static final long BRIDGE_MS = 1000;

  private static final long DEFAULT_TIMEOUT_MS = 30_000;
  private static final int MAX_HELD = 10_000;

  // The numbers of waits.
  long started;
  long ended;

  private boolean isBridge;
  private final Service service;
  private final Set<CompletableFuture<Boolean>> held = new LinkedHashSet<>();

  RestartWait(Service service) {
    this.service = service;
  }

  static boolean isDraining(Wire.Instance record) {
    return record.getCondition().isEmpty()
        ? record.getStatus() == Wire.Status.DRAINING && !record.getMaintenance()
        : record.getCondition().equals("draining");
  }

  /** Ignores an invalid value, which a stored record may have. */
  static long timeoutMsOf(Map<String, String> metadata) {
    String value = metadata.getOrDefault(TIMEOUT_KEY, "");
    long ms = value.matches("0*[0-9]{1,7}") ? Long.parseLong(value) : DEFAULT_TIMEOUT_MS;
    return ms <= MAX_TIMEOUT_MS ? ms : DEFAULT_TIMEOUT_MS;
  }

  boolean isOn() {
    return started > ended;
  }

  int held() {
    return held.size();
  }

  /** Starts a short wait after a refused connection, because the instance may have just crashed. */
  void bridge(Instance refusing) {
    long timeoutMs = Math.min(BRIDGE_MS, timeoutMsOf(refusing.metadata()));
    if (timeoutMs > 0) {
      start(timeoutMs);
      isBridge = true;
    }
  }

  boolean isBridging() {
    return isOn() && isBridge;
  }

  /** The requests of a bridge pick again, and then wait within their own limits. */
  void start(long timeoutMs) {
    end(true);
    isBridge = false;
    long number = ++started;
    Tasks.later(
        "restart",
        timeoutMs,
        () -> {
          synchronized (service) {
            if (started == number) {
              end(isBridge);
            }
          }
        });
  }

  /** Resumes the requests on another thread, so that they delay neither the watch nor picks. */
  void end(boolean mayPick) {
    ended = started;
    if (!held.isEmpty()) {
      var resumed = List.copyOf(held);
      held.clear();
      Tasks.daemon("restart", () -> resumed.forEach(one -> one.complete(mayPick))).start();
    }
  }

  /** Completes with whether to pick again. Cancelling the result frees its capacity. */
  CompletableFuture<Boolean> hold() {
    if (!isOn() || held.size() == MAX_HELD) {
      return completedFuture(false);
    }
    var request = new CompletableFuture<Boolean>();
    held.add(request);
    request.whenComplete((_, _) -> {
      synchronized (service) {
        held.remove(request);
      }
    });
    return request;
  }
}
