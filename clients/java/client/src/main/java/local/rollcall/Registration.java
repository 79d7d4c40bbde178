package local.rollcall;

import com.google.common.util.concurrent.Uninterruptibles;
import io.grpc.Status.Code;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.Set;
import java.util.function.Consumer;
import rollcall.client.Wire;

/** An instance that a background thread keeps registered until it is closed or fenced. */
public final class Registration implements AutoCloseable {
  /** Also the time for which a node waits in one call. */
  static final Duration DRAIN_TIMEOUT = Duration.ofSeconds(15);

  private static final long HEALTH_POLL_MS = 100;

  private final Lease lease;
  private final Consumer<Registration> onRemoved;
  private final Thread thread = Tasks.daemon("heartbeat", this::run);
  private final Object removal = new Object();
  private boolean drained;

  // Guarded by this.
  private Lifecycle status;
  private long requestedChanges;
  private long appliedChanges = -1;
  private RollcallException failure;
  private boolean stopped;

  Registration(Lease lease, Consumer<Registration> onRemoved) {
    this.lease = lease;
    this.onRemoved = onRemoved;
    lease.connection.onClose = this::wake;
  }

  void start() {
    thread.start();
  }

  /** Returns the instance's id. A generated one is empty until a node has responded. */
  public String id() {
    return lease.record.getInstanceId();
  }

  /** Returns the instance's host. A default one is empty until a node has responded. */
  public String host() {
    return lease.record.getHost();
  }

  /** Returns the fencing token of the latest registration, or 0 before the first. */
  public long generation() {
    return lease.generation;
  }

  /** Returns whether another process has registered the id. Heartbeats have then stopped. */
  public boolean isFenced() {
    return lease.fenced;
  }

  /**
   * Waits until the registry has the instance with its latest status. An instance with checks
   * receives traffic only once they pass: see {@link #awaitHealthy}.
   *
   * @throws RollcallException after a rejection or the timeout. Attempts continue until {@link
   *     #close}.
   */
  public synchronized Registration ready(Duration timeout) {
    Tasks.await(
        this,
        Tasks.toMs(timeout),
        () ->
            stopped
                || isFenced()
                || appliedChanges == requestedChanges
                || (failure != null && failure.isRejection()));
    if (stopped || isFenced()) {
      throw new RollcallException(
          Code.FAILED_PRECONDITION,
          isFenced() ? "another process has registered " + id() : "the registration is closed");
    }
    if (appliedChanges != requestedChanges) {
      throw failure != null
          ? failure
          : new RollcallException(
              Code.DEADLINE_EXCEEDED, "the registry has not confirmed the instance yet");
    }
    return this;
  }

  /**
   * Waits until the registry lists the instance as healthy, so that callers can use it. Report
   * readiness to a deployment only then.
   *
   * @return false after the timeout, and at once if the instance is draining, in maintenance mode
   *     or at 0 % of a traffic split
   * @throws RollcallException as {@link #ready} does
   */
  public boolean awaitHealthy(Duration timeout) {
    long deadlineMs = Tasks.nowMs() + Tasks.toMs(timeout);
    do {
      ready(Duration.ofMillis(deadlineMs - Tasks.nowMs()));
      try {
        Wire.Instance found = lease.read(Math.min(Nodes.ATTEMPT_MS, deadlineMs - Tasks.nowMs()));
        if (found.getStatus() == Wire.Status.HEALTHY && found.getGeneration() == generation()) {
          return true;
        }
        if (found.getStatus() == Wire.Status.DRAINING
            || found.getMaintenance()
            || Set.of("maintenance", "zero_share").contains(found.getCondition())) {
          return false;
        }
      } catch (RollcallException e) {
        if (e.isRejection()) {
          throw e;
        }
      }
      Tasks.sleep(HEALTH_POLL_MS);
    } while (Tasks.nowMs() < deadlineMs);
    return false;
  }

  /** Changes the status in the background, also for re-registrations. See {@link #ready}. */
  public synchronized Registration setStatus(Lifecycle status) {
    lease.prepareStatus(status);
    this.status = status;
    requestedChanges++;
    failure = null;
    notifyAll();
    return this;
  }

  /**
   * Removes the instance, and waits until every watcher has stopped using it. Keep serving until
   * then. A fenced instance is left alone.
   *
   * @return false if watchers may still use the instance after the timeout
   * @throws RollcallException if the removal is not confirmed within 5 s. The call may be repeated.
   */
  public boolean deregister(Duration timeout) {
    synchronized (this) {
      stopped = true;
      notifyAll();
    }
    thread.interrupt();
    Uninterruptibles.joinUninterruptibly(thread);
    // An interrupt is often the reason for a shutdown, and must not prevent the removal.
    boolean wasInterrupted = Thread.interrupted();
    try {
      synchronized (removal) {
        drained = drained || lease.remove(Tasks.toMs(timeout));
        return drained;
      }
    } finally {
      onRemoved.accept(this);
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  /** Deregisters and drains for at most 15 s, and logs a failure. */
  @Override
  public void close() {
    try {
      if (!deregister(DRAIN_TIMEOUT)) {
        Rollcall.LOG.log(Level.WARNING, "the drain of " + id() + " is incomplete");
      }
    } catch (RollcallException e) {
      Rollcall.LOG.log(Level.WARNING, e.getMessage());
    }
  }

  private synchronized void wake() {
    notifyAll();
  }

  private void run() {
    try {
      keepRegistered();
    } finally {
      lease.connection.release();
    }
  }

  private void keepRegistered() {
    // The first heartbeat follows the registration at once. It finds the members, and detects an
    // expiry if the response was the stored result of an attempt before an outage.
    long dueMs = Tasks.nowMs();
    long attempted = 0;
    while (!isFenced()) {
      try {
        Lifecycle unsent;
        synchronized (this) {
          long seen = attempted;
          Tasks.await(
              this,
              dueMs - Tasks.nowMs(),
              () -> stopped || requestedChanges != seen || lease.connection.hasClosed());
          if (stopped) {
            return;
          }
          if (lease.connection.hasClosed()) {
            dueMs = lease.connection.scheduleExtra(dueMs);
            continue;
          }
          attempted = requestedChanges;
          unsent = appliedChanges == attempted ? null : status;
        }
        long before = generation();
        dueMs = Tasks.nowMs() + lease.intervalMs;
        lease.renew();
        if (generation() != before) {
          dueMs = Tasks.nowMs();
        }
        if (unsent != null && !isFenced()) {
          lease.sendStatus(unsent);
        }
        synchronized (this) {
          appliedChanges = attempted;
          failure = null;
          notifyAll();
        }
      } catch (RollcallException e) {
        report(e);
      }
    }
    Rollcall.LOG.log(
        Level.WARNING, "heartbeats have stopped: another process has registered " + id());
  }

  private synchronized void report(RollcallException error) {
    if (!stopped && (failure == null || failure.code != error.code)) {
      Rollcall.LOG.log(
          Level.WARNING,
          "cannot register or renew "
              + lease.record.getServiceName()
              + ", retrying: "
              + error.getMessage());
    }
    failure = error;
    notifyAll();
  }
}
