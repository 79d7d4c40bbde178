package local.rollcall;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import rollcall.client.Wire;

/** The healthy instances of a watch, those on probation, and the state that calls share. */
final class InstanceTable {
  /** Long enough for an instance to register again. */
  private static final long PROBATION_MS = 30_000;

  private static final Set<String> FAILURE_REASONS =
      Set.of("ttl_expired", "checks_failed", "silent", "address_reused", "demoted");

  private enum State {
    HEALTHY,
    /** The registry keeps it in use although it has failed. */
    LAST_RESORT,
    /** On probation because the registry has lost its state. Listed beside healthy instances. */
    LOST
  }

  private record Entry(Instance instance, Endpoint endpoint, State state, long sinceMs) {
    boolean isOnProbation() {
      return state == State.LOST;
    }
  }

  // The lock of the service guards all fields.
  final RetryBudget budget = new RetryBudget();
  Wire.CallPolicy policy = Wire.CallPolicy.getDefaultInstance();
  boolean hasPassedProbe;
  long probesResumeMs = Long.MIN_VALUE;

  private final String port;
  private final Map<String, Entry> entries = new TreeMap<>();
  private final Map<String, Instance> notHealthy = new TreeMap<>();

  // The effects of the current message.
  private long restartTimeoutMs;
  private boolean hasArrival;

  /** Stands still during an outage, in which no instance can register again. */
  private long connectedMs;

  /** Built on demand, so that a burst of changes costs one pass. */
  private List<Instance> listed;

  private WeightedList weighted;

  /** False if no entry is on probation, so that a message needs no pass to expire them. */
  private boolean mayHaveProbations;

  InstanceTable(String port) {
    this.port = port;
  }

  List<Instance> list() {
    if (listed == null) {
      listed = entries.values().stream().map(Entry::instance).toList();
    }
    return listed;
  }

  /** The weights of {@link #list} are summed only once. */
  WeightedList weighted(List<Instance> instances) {
    if (instances != listed) {
      return new WeightedList(instances);
    }
    if (weighted == null || weighted.instances != listed) {
      weighted = new WeightedList(listed);
    }
    return weighted;
  }

  Map<Instance, Boolean> registered() {
    Map<Instance, Boolean> all = new LinkedHashMap<>();
    list().forEach(one -> all.put(one, true));
    notHealthy.values().forEach(one -> all.put(one, false));
    return all;
  }

  boolean hasHealthy() {
    return entries.values().stream().anyMatch(entry -> !entry.isOnProbation());
  }

  /** Ends a message, which may start the wait for a successor or release its calls. */
  void updateWait(RestartWait restart, boolean hadHealthy) {
    boolean hasHealthy = hasHealthy();
    restart.listed(hasHealthy, hasArrival);
    if (hadHealthy && !hasHealthy) {
      restart.start(restartTimeoutMs);
    }
    restartTimeoutMs = 0;
    hasArrival = false;
  }

  /** Compares the address too, because an id may move while requests to it are in flight. */
  boolean contains(Instance instance) {
    Entry entry = entries.get(instance.id());
    return entry != null
        && entry.instance.host().equals(instance.host())
        && entry.instance.port() == instance.port();
  }

  /** An instance that has left gets one without a history. */
  Endpoint endpoint(Instance instance) {
    return contains(instance) ? entries.get(instance.id()).endpoint : new Endpoint(instance, 0);
  }

  /** Keeps half of the instances in use, because a shared dependency may be at fault. */
  boolean canEject() {
    long open = entries.values().stream().filter(entry -> entry.endpoint.breaker.isOpen()).count();
    return open < entries.size() / 2;
  }

  void replace(List<Instance> instances) {
    entries.clear();
    for (Instance one : instances) {
      entries.put(one.id(), new Entry(one, new Endpoint(one, 0), State.HEALTHY, connectedMs));
    }
    listed = null;
  }

  /** Removes the instances that a complete state lacks. */
  void retain(List<Wire.Change> state, boolean hasLostState) {
    notHealthy.clear();
    Map<String, Entry> missing = new HashMap<>(entries);
    state.forEach(change -> missing.remove(change.getInstance().getInstanceId()));
    missing.forEach((id, entry) -> {
      if (entry.isOnProbation()) {
        return;
      }
      if (hasLostState) {
        entries.put(id, new Entry(entry.instance, entry.endpoint, State.LOST, connectedMs));
        mayHaveProbations = true;
      } else {
        entries.remove(id);
        depart(entry, false);
      }
    });
    listed = null;
  }

  void apply(Wire.Change change) {
    trackNotHealthy(change);
    Wire.Instance record = change.getInstance();
    String id = record.getInstanceId();
    Entry before = entries.remove(id);
    boolean isPut = change.getKind() == Wire.Change.Kind.PUT;
    String code = isPut ? record.getCondition() : change.getReason().split(": ", 2)[0];
    if (code.equals("crashed")) {
      depart(before, true);
    } else if (isPut
        ? RestartWait.isDraining(record)
        : !FAILURE_REASONS.contains(change.getReason())) {
      depart(before, false);
    }
    if (isPut && record.getStatus() == Wire.Status.HEALTHY) {
      Instance instance = Instance.of(record, port);
      State state = record.getCondition().equals("last_resort") ? State.LAST_RESORT : State.HEALTHY;
      if (instance.port() != 0) {
        boolean isSame =
            before != null
                && before.endpoint.generation == record.getGeneration()
                && before.instance.address().equals(instance.address());
        var endpoint = isSame ? before.endpoint : new Endpoint(instance, record.getGeneration());
        hasArrival |= !isSame || before.isOnProbation();
        endpoint.subset = record.getSubset();
        entries.put(id, new Entry(instance, endpoint, state, connectedMs));
      }
    }
    listed = null;
  }

  private void trackNotHealthy(Wire.Change change) {
    Wire.Instance record = change.getInstance();
    notHealthy.remove(record.getInstanceId());
    if (change.getKind() == Wire.Change.Kind.PUT && record.getStatus() != Wire.Status.HEALTHY) {
      Instance instance = Instance.of(record, port);
      if (instance.port() != 0) {
        notHealthy.put(instance.id(), instance);
      }
    }
  }

  private void depart(Entry entry, boolean hasCrashed) {
    if (entry != null && (hasCrashed ? !entry.isOnProbation() : entry.state == State.HEALTHY)) {
      long limitMs = hasCrashed ? RestartWait.MAX_CRASH_TIMEOUT_MS : RestartWait.MAX_TIMEOUT_MS;
      long ownMs = Math.min(limitMs, RestartWait.timeoutMsOf(entry.instance.metadata()));
      restartTimeoutMs = Math.max(restartTimeoutMs, ownMs);
      entry.endpoint.hasCrashed = hasCrashed;
    }
  }

  void advance(long elapsedMs) {
    connectedMs += elapsedMs;
    if (!mayHaveProbations) {
      return;
    }
    if (entries
        .values()
        .removeIf(entry -> entry.isOnProbation() && connectedMs - entry.sinceMs >= PROBATION_MS)) {
      listed = null;
    }
    mayHaveProbations = entries.values().stream().anyMatch(Entry::isOnProbation);
  }

  void endProbation(Instance instance) {
    if (contains(instance) && entries.get(instance.id()).isOnProbation()) {
      entries.remove(instance.id());
      listed = null;
    }
  }
}
