package local.rollcall;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import rollcall.client.Wire;

/**
 * Holds requests from the planned departure of a service's last instance until a successor is
 * listed, or the restart timeout has passed. The lock of the service guards it.
 */
final class RestartWait {
  static final String TIMEOUT_KEY = "rollcall.restart-timeout-ms";
  static final long MAX_TIMEOUT_MS = 3_600_000;

  private static final long DEFAULT_TIMEOUT_MS = 30_000;
  private static final int MAX_HELD = 10_000;

  // The numbers of waits.
  long started;
  long ended;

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

  void start(long timeoutMs) {
    long number = ++started;
    Tasks.later(
        "restart",
        timeoutMs,
        () -> {
          synchronized (service) {
            if (started == number) {
              end(false);
            }
          }
        });
  }

  /** Resumes the requests on another thread, so that they delay neither the watch nor picks. */
  void end(boolean hasSuccessor) {
    ended = started;
    if (!held.isEmpty()) {
      var resumed = List.copyOf(held);
      held.clear();
      Tasks.daemon("restart", () -> resumed.forEach(one -> one.complete(hasSuccessor))).start();
    }
  }

  /** Completes with whether a successor is listed. Cancelling the result frees its capacity. */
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
