package local.rollcall;

import io.grpc.Metadata;
import io.grpc.Status.Code;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.time.Instant;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import rollcall.client.Wire;

/**
 * A local list of healthy instances, which keeps its contents while the registry is unavailable.
 */
public final class Service {
  private static final long FIRST_LIST_MS = 10_000;
  private static final int MAX_IN_USE = 256;
  private static final int MAX_CREDIT = 256;
  private static final long UNUSED_MS = 10_000;
  private static final long RESTART_MS = 3000;

  /** Later calls fail at once, so that an outage cannot block all threads of a server. */
  private long firstListDueMs = Tasks.nowMs() + FIRST_LIST_MS;

  final RestartWait restart;

  private final String name;
  private final String description;
  private final InstanceTable table;
  private final Map<Instance, Integer> inFlight = new HashMap<>();
  private final Set<WatchStream> streams = new HashSet<>();
  private Instant confirmed;
  private RollcallException failure;
  private String missingPermission = "";
  private boolean closed;
  private boolean fromCache;

  private final Function<Service, Thread> startWatch;
  private Thread watch;
  private boolean isOutdated;
  private long usedMs;
  private int waiting;

  Service(String name, String port, Function<Service, Thread> startWatch) {
    this.startWatch = startWatch;
    this.name = name;
    description = port.isEmpty() ? name : name + " with a port named " + port;
    table = new InstanceTable(port);
    restart = new RestartWait(this, table);
  }

  /**
   * Returns the list, sorted by id. Blocks only until the first list has arrived.
   *
   * @throws RollcallException if the registry rejects the watch, or has sent no list 10 s after its
   *     start
   */
  public synchronized List<Instance> instances() {
    touch();
    await(firstListDueMs - Tasks.nowMs(), () -> !isOutdated);
    return table.list();
  }

  /** Returns the list without blocking; empty while {@link #instances} would wait for it. */
  public synchronized Optional<List<Instance>> peek() {
    return confirmed == null || isOutdated ? Optional.empty() : Optional.of(table.list());
  }

  /**
   * Like {@link #instances}, with the starting, unhealthy and draining ones too, for a monitor. The
   * value is true for an instance that may receive requests.
   */
  public synchronized Map<Instance, Boolean> registered() {
    instances();
    return table.registered();
  }

  /** Returns {@link #registered} without blocking; empty while {@link #peek} is. */
  public synchronized Optional<Map<Instance, Boolean>> peekRegistered() {
    return peek().map(_ -> table.registered());
  }

  /** Starts a request that avoids failing instances. Blocks only until the first list. */
  public synchronized Call call() {
    if (confirmed == null) {
      instances();
    }
    return new Call(this, table, table.policy);
  }

  /** Like {@link #call}, but as if the service had no call policy. */
  public synchronized Call callWithoutPolicy() {
    if (confirmed == null) {
      instances();
    }
    return new Call(this, table, Wire.CallPolicy.getDefaultInstance());
  }

  /** Waits until the service has an instance, or throws a {@link RollcallException}. */
  public synchronized Service ready(Duration timeout) {
    touch();
    if (!await(Tasks.toMs(timeout), () -> !table.list().isEmpty())) {
      throw noInstance();
    }
    return this;
  }

  /** Returns when the list was last known to be current; empty before the first list. */
  public synchronized Optional<Instant> confirmed() {
    touch();
    return Optional.ofNullable(confirmed);
  }

  /** Returns whether the last instance has left or crashed, and calls wait for its successor. */
  public synchronized boolean isRestarting() {
    return restart.isOn() && (restart.held() > 0 || !table.hasHealthy());
  }

  /** Returns the number of calls that wait for a successor, which is at most 10,000. */
  public synchronized int held() {
    return restart.held();
  }

  /**
   * Draws one of {@link #instances} by weight, or throws a {@link RollcallException}. Unlike a
   * {@link #call}, it does not wait for a successor.
   */
  public synchronized Pick pick() {
    return use(choose(instances()));
  }

  Instance choose(List<Instance> instances) {
    return balance(table.weighted(instances).draw().orElseThrow(this::noInstance), instances);
  }

  /**
   * Returns an instance that was drawn by weight, or another candidate if requests accumulate at
   * the drawn one. It gets those requests back later, so that weights hold over time.
   */
  public synchronized Instance balance(Instance drawn, List<Instance> candidates) {
    Endpoint own = table.endpoint(drawn);
    if (own.breaker.isOpen() || (own.credit >= 0 && inFlight.getOrDefault(drawn, 0) < 2)) {
      return drawn;
    }
    WeightedList weighted = table.weighted(candidates);
    Predicate<Instance> isOther = one ->
        !one.id().equals(drawn.id())
            && table.contains(one)
            && !table.endpoint(one).breaker.isOpen();
    // Its own subset comes first, so that a frozen instance does not shift traffic to a canary.
    Instance other =
        weighted
            .drawAmong(isOther.and(one -> table.endpoint(one).subset.equals(own.subset)))
            .or(() -> weighted.drawAmong(isOther))
            .orElse(null);
    if (other == null) {
      return drawn;
    }
    if (!isOverloaded(drawn, other)) {
      other = weighted.drawAmong(isOther).orElse(other);
      if (own.credit >= 0 || table.endpoint(other).credit <= 0 || isOverloaded(other, drawn)) {
        return drawn;
      }
    }
    if (own.credit < MAX_CREDIT) {
      own.credit++;
      table.endpoint(other).credit--;
    }
    return other;
  }

  /** Returns whether one has more than twice the load of the other, relative to their weights. */
  private boolean isOverloaded(Instance one, Instance other) {
    long load = inFlight.getOrDefault(one, 0);
    long otherLoad = inFlight.getOrDefault(other, 0);
    return load > 1 && (load + 1) * other.weight() > 2 * (otherLoad + 1) * one.weight();
  }

  /**
   * Starts a request to an instance that another load balancer has chosen. Check {@link #contains}
   * afterwards: the instance may have drained since the list was read.
   */
  public synchronized Pick use(Instance instance) {
    inFlight.merge(instance, 1, Integer::sum);
    return new Pick(this, instance);
  }

  /** Returns whether the instance may still receive requests. */
  public synchronized boolean contains(Instance instance) {
    return table.contains(instance);
  }

  private boolean await(long timeoutMs, BooleanSupplier condition) {
    final boolean isMet;
    waiting++;
    try {
      isMet =
          Tasks.await(
              this,
              timeoutMs,
              () ->
                  closed
                      || (confirmed == null
                          ? failure != null && failure.isRejection()
                          : condition.getAsBoolean()));
    } finally {
      waiting--;
    }
    if (closed) {
      throw new RollcallException(Code.FAILED_PRECONDITION, "the client is closed");
    }
    if (confirmed == null) {
      throw new RollcallException(
          failure == null ? Code.DEADLINE_EXCEEDED : failure.code,
          "cannot watch "
              + name
              + ": "
              + (failure == null ? "no node has responded" : failure.getMessage()));
    }
    return isMet;
  }

  synchronized RollcallException noInstance() {
    return missingPermission.isEmpty()
        ? new RollcallException(
            Code.UNAVAILABLE,
            "no healthy instance of " + description + ": see rollcall explain --service " + name)
        : new RollcallException(Code.PERMISSION_DENIED, missingPermission);
  }

  /** Records a use, and starts the watch unless it is running. */
  synchronized void touch() {
    usedMs = Tasks.nowMs();
    if (watch == null && !closed) {
      firstListDueMs = Math.max(firstListDueMs, usedMs + RESTART_MS);
      failure = null;
      watch = startWatch.apply(this);
    }
  }

  /** Ends an unused watch, unless it has instances, which a call may need during an outage. */
  synchronized void suspendIfUnused() {
    if (Tasks.nowMs() - usedMs >= UNUSED_MS
        && waiting == 0
        && !restart.isOn()
        && inFlight.isEmpty()
        && table.list().isEmpty()) {
      isOutdated = true;
      endWatch();
    }
  }

  private void endWatch() {
    if (watch != null) {
      watch.interrupt();
      watch = null;
    }
    List.copyOf(streams).forEach(this::detach);
  }

  /** Uses a list from the cache file, unless the registry has responded. */
  synchronized void restore(Cache.Saved<Instance> saved) {
    if (confirmed == null && (failure == null || !failure.isRejection())) {
      fromCache = true;
      table.replace(saved.list());
      confirm(saved.confirmed());
    }
  }

  synchronized void dropCached() {
    if (fromCache) {
      fromCache = false;
      confirmed = null;
      table.replace(List.of());
    }
  }

  synchronized List<Instance> called() {
    return List.copyOf(inFlight.keySet());
  }

  synchronized void release(Instance instance) {
    if (inFlight.compute(instance, (_, count) -> count == 1 ? null : count - 1) == null
        && !table.contains(instance)) {
      acknowledge();
    }
  }

  synchronized void update(Consumer<InstanceTable> change) {
    change.accept(table);
    acknowledge();
    notifyAll();
  }

  synchronized void confirm(Instant time) {
    confirmed = confirmed == null || time.isAfter(confirmed) ? time : confirmed;
    isOutdated = false;
    notifyAll();
  }

  synchronized void setMissingPermission(String message) {
    if (!message.isEmpty() && missingPermission.isEmpty()) {
      Rollcall.LOG.log(Level.WARNING, message);
    }
    missingPermission = message;
  }

  synchronized void fail(RollcallException error) {
    failure = error;
    notifyAll();
  }

  /** Starts a stream. The lock of this object serializes all writes to it. */
  synchronized void attach(WatchStream stream, Metadata headers) {
    if (!closed) {
      streams.add(stream);
      stream.start(headers, inUse());
    }
  }

  synchronized void detach(WatchStream stream) {
    if (streams.remove(stream)) {
      stream.cancel();
    }
  }

  synchronized void close() {
    closed = true;
    restart.close();
    endWatch();
    notifyAll();
  }

  private void acknowledge() {
    List<String> ids = inUse();
    streams.forEach(stream -> stream.acknowledge(ids));
  }

  /** Returns the removed instances that have requests in flight. */
  private List<String> inUse() {
    List<String> ids =
        inFlight.keySet().stream()
            .filter(one -> !table.contains(one))
            .map(Instance::id)
            .distinct()
            .toList();
    return ids.size() > MAX_IN_USE ? List.of("*") : ids;
  }
}
