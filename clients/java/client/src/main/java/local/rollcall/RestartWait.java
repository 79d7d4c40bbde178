package local.rollcall;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.ThreadLocalRandom;
import rollcall.client.Wire;

/**
 * Holds requests from the departure or crash of a service's last instance until a successor has
 * taken them, or the restart timeout has passed. The lock of the service guards it.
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

  /** Fewer than the shortest common accept queue, which is 5 in Python. */
  private static final int MAX_TURNS = 4;

  /** The number of waits. */
  long started;

  private final Service service;
  private final InstanceTable table;

  // In the order of arrival. The calls that have been tried before go first.
  private final SequencedMap<CompletableFuture<Boolean>, Hold> tried = new LinkedHashMap<>();
  private final SequencedMap<CompletableFuture<Boolean>, Hold> untried = new LinkedHashMap<>();
  private final Set<Turn> turns = new HashSet<>();

  /** Null while the wait is off. */
  private Future<?> deadline;

  private boolean hasInstance;

  /**
   * Later turns need a probe first. The library cannot see a call's own connection, and cannot
   * repeat a refused POST if the instance listens a moment later, as it would after a redirect.
   */
  private long reachableUntilMs = Long.MIN_VALUE;

  /** A call has failed to connect, so a probe that fails is not the fault of a firewall. */
  private boolean isUnreachable;

  private boolean isProbing;

  RestartWait(Service service, InstanceTable table) {
    this.service = service;
    this.table = table;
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
    return deadline != null;
  }

  int held() {
    return tried.size() + untried.size();
  }

  /** Starts a short wait after a refused connection, because the instance may have just crashed. */
  void bridge(Instance refusing) {
    hasInstance = table.hasHealthy();
    start(Math.min(BRIDGE_MS, timeoutMsOf(refusing.metadata())));
  }

  /** Replaces the deadline of a wait that is on. */
  void start(long timeoutMs) {
    if (timeoutMs == 0) {
      expire();
      return;
    }
    stop();
    long number = ++started;
    deadline =
        Tasks.later(
            "restart",
            timeoutMs,
            () -> {
              synchronized (service) {
                if (started == number) {
                  expire();
                }
              }
            });
  }

  /** Follows each message of the watch. */
  void listed(boolean hasHealthy, boolean hasArrival) {
    hasInstance = hasHealthy;
    if (hasArrival) {
      requireProbe(false);
    }
    if (!hasHealthy) {
      discardTurns();
    }
    giveTurns();
  }

  /** Follows a response to an attempt that began after this many waits had started. */
  void reached(long waitsBefore) {
    if (isOn() && hasInstance && waitsBefore == started) {
      openFor(Endpoint.REACHABLE_MS);
      if (held() == 0 && turns.isEmpty()) {
        stop();
      }
    }
  }

  /** Completes with whether the service has an instance. Cancelling it frees its place or turn. */
  CompletableFuture<Boolean> hold(Hold hold) {
    boolean wasTried = hold.isDue;
    hold.isDue = false;
    boolean hasAny = !table.list().isEmpty();
    if (!isOn() || (hasAny && !wasTried)) {
      return completedFuture(hasAny);
    }
    hold.endTurn(false);
    if (held() == MAX_HELD) {
      return completedFuture(false);
    }
    var request = new CompletableFuture<Boolean>();
    var queue = wasTried ? tried : untried;
    queue.put(request, hold);
    request.whenComplete((isListed, _) -> {
      synchronized (service) {
        queue.remove(request);
        if (!Boolean.TRUE.equals(isListed)) {
          hold.endTurn(false);
        }
      }
    });
    giveTurns();
    return request;
  }

  /** Gives no further turn until an instance is listed, or accepts a connection. */
  void refusedBy(Instance instance) {
    if (table.contains(instance)) {
      requireProbe(true);
    }
  }

  /** Past the deadline, only a successor that keeps taking calls is waited for. */
  void onTurnEnd(Turn turn, boolean hasFailed) {
    turns.remove(turn);
    if (hasFailed && !isOn()) {
      releaseAll(!table.list().isEmpty());
    }
    giveTurns();
  }

  void close() {
    stop();
    discardTurns();
    releaseAll(false);
  }

  private void expire() {
    stop();
    if (!hasInstance) {
      releaseAll(!table.list().isEmpty());
    }
    giveTurns();
  }

  private void stop() {
    if (deadline != null) {
      deadline.cancel(false);
    }
    deadline = null;
  }

  private void discardTurns() {
    turns.forEach(Turn::discard);
    turns.clear();
  }

  private void giveTurns() {
    while (hasInstance && turns.size() < MAX_TURNS && held() > 0) {
      if (isOn() && Tasks.nowMs() >= reachableUntilMs && !table.list().isEmpty()) {
        probe();
        return;
      }
      var next = (tried.isEmpty() ? untried : tried).pollFirstEntry();
      next.getValue().turn = new Turn(service);
      turns.add(next.getValue().turn);
      resume(List.of(next.getKey()), true);
    }
  }

  private void requireProbe(boolean hasFailed) {
    isUnreachable = hasFailed;
    reachableUntilMs = Long.MIN_VALUE;
  }

  private void openFor(long ms) {
    isUnreachable = false;
    reachableUntilMs = Tasks.nowMs() + ms;
    giveTurns();
  }

  private void probe() {
    if (!isProbing) {
      isProbing = true;
      List<Instance> all = table.list();
      Endpoint one = table.endpoint(all.get(ThreadLocalRandom.current().nextInt(all.size())));
      one.probe(Call.CONNECT_MS).thenAccept(outcome -> onProbe(one, outcome));
    }
  }

  private void onProbe(Endpoint endpoint, Outcome outcome) {
    synchronized (service) {
      boolean isBlind = !endpoint.isRefusing || Tasks.nowMs() < table.probesResumeMs;
      isProbing = outcome.isUnsent() && (isUnreachable || !isBlind);
      if (isProbing) {
        Tasks.later("restart", Turn.RETRY_MS, this::endPause);
      } else {
        // Behind an HTTP proxy, or with a full accept queue, each probe lets one round go.
        openFor(outcome.isUnsent() ? Turn.RETRY_MS : Endpoint.REACHABLE_MS);
      }
    }
  }

  private void endPause() {
    synchronized (service) {
      isProbing = false;
      giveTurns();
    }
  }

  private void releaseAll(boolean mayPick) {
    for (var queue : List.of(tried, untried)) {
      resume(List.copyOf(queue.keySet()), mayPick);
      queue.clear();
    }
  }

  /** Uses another thread, so that the calls delay neither the watch nor picks. */
  private static void resume(List<CompletableFuture<Boolean>> calls, boolean mayPick) {
    if (!calls.isEmpty()) {
      Tasks.daemon("restart", () -> calls.forEach(one -> one.complete(mayPick))).start();
    }
  }
}
