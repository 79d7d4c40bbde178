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
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;

/**
 * A local list of healthy instances, which keeps its contents while the registry is unavailable.
 */
public final class Service {
  private static final long FIRST_LIST_MS = 10_000;
  private static final int MAX_IN_USE = 256;

  /** Later calls fail at once, so that an outage cannot block all threads of a server. */
  private final long firstListDueMs = Tasks.nowMs() + FIRST_LIST_MS;

  private final String name;
  private final String description;
  private final InstanceTable table;
  private final Map<Instance, Integer> inFlight = new HashMap<>();
  private final Set<WatchStream> streams = new HashSet<>();
  private Instant confirmed;
  private RollcallException failure;
  private String missingPermission = "";
  private boolean closed;

  Service(String name, String port) {
    this.name = name;
    description = port.isEmpty() ? name : name + " with a port named " + port;
    table = new InstanceTable(port);
  }

  /**
   * Returns the list, sorted by id. Blocks only until the first list has arrived.
   *
   * @throws RollcallException if the registry rejects the watch, or has sent no list 10 s after
   *     its start
   */
  public synchronized List<Instance> instances() {
    await(firstListDueMs - Tasks.nowMs(), () -> true);
    return table.list();
  }

  /** Waits until the service has an instance, or throws a {@link RollcallException}. */
  public synchronized Service ready(Duration timeout) {
    if (!await(Tasks.toMs(timeout), () -> !table.list().isEmpty())) {
      throw noInstance();
    }
    return this;
  }

  /** Returns when the list was last known to be current; empty before the first list. */
  public synchronized Optional<Instant> confirmed() {
    return Optional.ofNullable(confirmed);
  }

  /** Draws one of {@link #instances} by weight, or throws a {@link RollcallException}. */
  public synchronized Pick pick() {
    List<Instance> instances = instances();
    double point =
        ThreadLocalRandom.current().nextDouble()
            * instances.stream().mapToLong(Instance::weight).sum();
    for (Instance instance : instances) {
      point -= instance.weight();
      if (point <= 0) {
        return use(instance);
      }
    }
    throw noInstance();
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
    final boolean isMet =
        Tasks.await(
            this,
            timeoutMs,
            () ->
                closed
                    || (confirmed == null
                        ? failure != null && failure.isRejection()
                        : condition.getAsBoolean()));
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

  private RollcallException noInstance() {
    return missingPermission.isEmpty()
        ? new RollcallException(
            Code.UNAVAILABLE,
            "no healthy instance of " + description + ": see rollcall explain --service " + name)
        : new RollcallException(Code.PERMISSION_DENIED, missingPermission);
  }

  synchronized void release(Instance instance) {
    if (inFlight.compute(instance, (key, count) -> count == 1 ? null : count - 1) == null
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
    List.copyOf(streams).forEach(this::detach);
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
