package local.rollcall;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import rollcall.client.Wire;

/**
 * The attempts of one request, with circuit breakers, the retry rules and the call policy. For each
 * attempt, {@link #pick} an instance, report the outcome, and ask {@link #shouldRetry}. Another
 * load balancer replaces pick with {@link #successor}, {@link #alternatives}, {@link #select} and
 * {@link #begin}.
 */
public final class Call {
  static final long CONNECT_MS = 500;
  private static final int ATTEMPTS = 3;
  private static final long PROBE_PAUSE_MS = 300_000;
  private static final Set<String> IDEMPOTENT = Set.of("GET", "HEAD", "OPTIONS", "PUT", "DELETE");

  /** Its lock guards all fields. */
  private final Service service;

  private final InstanceTable table;
  private final Wire.CallPolicy policy;
  private final long deadlineMs;
  private final Set<String> tried = new HashSet<>();
  private int attempts;
  private boolean staysWithChoice;
  private boolean wasSent;
  private boolean hasFailedProbe;
  private boolean hasNoAlternative;
  private final Hold hold = new Hold();
  private long heldMs;

  // Of the latest attempt.
  private Instance instance;
  private Endpoint endpoint;
  private long selection;
  private long waitsBefore;
  private long beganMs;
  private boolean isTrial;
  private boolean isOpen;
  private CompletableFuture<Outcome> outcome = completedFuture(Outcome.UNRELATED);

  Call(Service service, InstanceTable table, Wire.CallPolicy policy) {
    this.service = service;
    this.table = table;
    this.policy = policy;
    deadlineMs =
        Tasks.nowMs() + (policy.getTimeoutMs() > 0 ? policy.getTimeoutMs() : Tasks.FOREVER_MS);
    table.budget.recordRequest();
  }

  /** Returns whether an HTTP request may be processed twice. The header's value may be null. */
  public static boolean isIdempotent(String method, String idempotencyKey) {
    return IDEMPOTENT.contains(method) || idempotencyKey != null;
  }

  /** Turns off retries on other instances, probes and the circuit breakers for this call. */
  public Call withoutResilience() {
    synchronized (service) {
      staysWithChoice = true;
      return this;
    }
  }

  /** Returns what is left of the call policy's timeout, at least 1 ms; empty without one. */
  public Optional<Duration> remaining() {
    return policy.getTimeoutMs() == 0
        ? Optional.empty()
        : Optional.of(Duration.ofMillis(Math.max(1, deadlineMs - Tasks.nowMs())));
  }

  /**
   * Begins an attempt on an instance drawn by weight, or throws a {@link RollcallException}. While
   * the last instance restarts, it blocks until {@link #successor} completes, or an interrupt.
   */
  public Pick pick() {
    return pick(Duration.ofMillis(Tasks.FOREVER_MS));
  }

  /** Like {@link #pick()}, but waits for a successor no longer than this in all attempts. */
  public Pick pick(Duration timeout) {
    while (true) {
      Pick pick = needsSuccessor() ? null : draw();
      if (pick == null) {
        awaitSuccessor(Tasks.toMs(timeout) - heldMs);
      } else if (select(pick.instance()).join()) {
        begin();
        return pick;
      } else {
        pick.close();
      }
    }
  }

  /** Returns null if the service has no instance. */
  private Pick draw() {
    synchronized (service) {
      List<Instance> all = service.instances();
      if (all.isEmpty()) {
        return null;
      }
      Instance drawn = service.choose(all);
      List<List<Instance>> better = alternatives(drawn);
      return service.use(better.isEmpty() ? drawn : service.choose(better.getFirst()));
    }
  }

  private void awaitSuccessor(long timeoutMs) {
    long sinceMs = Tasks.nowMs();
    CompletableFuture<Boolean> successor = successor();
    try {
      if (successor.get(timeoutMs, TimeUnit.MILLISECONDS)) {
        return;
      }
    } catch (InterruptedException _) {
      throw RollcallException.interrupted();
    } catch (ExecutionException | TimeoutException _) {
      // The error is that of any call without an instance.
    } finally {
      successor.cancel(false);
      heldMs += Tasks.nowMs() - sinceMs;
    }
    // This throws if the client was closed.
    service.instances();
    throw service.noInstance();
  }

  /**
   * Completes with whether the service has an instance. If its last one has left or crashed, that
   * is at this call's turn with the successor, or after the restart timeout or the call policy's
   * timeout. Cancel the result to give up. Do not block the thread that completes it.
   */
  public CompletableFuture<Boolean> successor() {
    synchronized (service) {
      CompletableFuture<Boolean> held = service.restart.hold(hold);
      remaining()
          .ifPresent(left -> held.completeOnTimeout(false, left.toMillis(), TimeUnit.MILLISECONDS));
      return held;
    }
  }

  /** Returns whether the next attempt must await {@link #successor} although one may be listed. */
  public boolean needsSuccessor() {
    synchronized (service) {
      return hold.isDue;
    }
  }

  /**
   * Returns the groups of instances that are preferable to a chosen one, best first. Its own subset
   * comes first, so that a failure does not shift traffic to a canary.
   */
  public List<List<Instance>> alternatives(Instance chosen) {
    synchronized (service) {
      Endpoint own = table.endpoint(chosen);
      boolean isUntried = !tried.contains(chosen.address());
      if (staysWithChoice || (isUntried && own.breaker.allows())) {
        return List.of();
      }
      List<Instance> allowed = allowed().toList();
      return Stream.of(
              allowed.stream().filter(one -> table.endpoint(one).subset.equals(own.subset)),
              allowed.stream(),
              isUntried ? Stream.<Instance>empty() : untried())
          .map(Stream::toList)
          .filter(group -> !group.isEmpty())
          .distinct()
          .toList();
    }
  }

  /**
   * Sets the instance of the next attempt. While another is possible, one that has not responded
   * lately must accept a connection within 500 ms. If the result is false, choose again.
   */
  public CompletableFuture<Boolean> select(Instance chosen) {
    synchronized (service) {
      instance = chosen;
      waitsBefore = service.restart.started;
      endpoint = table.endpoint(chosen);
      selection = ++endpoint.selections;
      isTrial = endpoint.breaker.takeTrial();
      hasNoAlternative = !tried.add(chosen.address());
      if (endpoint.isReachable()
          || Tasks.nowMs() < table.probesResumeMs
          || !canMove(attempts + 1, false)
          || allowed().findAny().isEmpty()) {
        return completedFuture(true);
      }
      return probe().thenApply(this::admit);
    }
  }

  private boolean admit(Outcome probed) {
    synchronized (service) {
      if (probed.isUnsent()) {
        attempts++;
        hasFailedProbe = true;
        endpoint.hasRefused |= probed == Outcome.UNREACHABLE;
        record(instance, endpoint, isTrial, probed);
      } else {
        table.hasPassedProbe = true;
        endpoint.lastAccepted = Math.max(endpoint.lastAccepted, selection);
      }
      return !probed.isUnsent();
    }
  }

  /** Begins an attempt on the selected instance. */
  public void begin() {
    synchronized (service) {
      if (!isOpen) {
        isOpen = true;
        attempts++;
        beganMs = Tasks.nowMs();
        hold.sent();
      }
    }
  }

  /** Reports the HTTP status of the attempt. Only its first report counts. */
  public void respond(int status) {
    synchronized (service) {
      end(Outcome.of(status));
      endpoint.setReachable(true);
      endpoint.hasRefused = false;
      service.restart.reached(waitsBefore);
      endpoint.lastAccepted = Math.max(endpoint.lastAccepted, selection);
      if (hasFailedProbe && !table.hasPassedProbe) {
        hasFailedProbe = false;
        endpoint.probe(CONNECT_MS).thenAccept(this::validateProbes);
      }
    }
  }

  /** Behind an HTTP proxy, or on a slow network, even an instance that responds fails a probe. */
  private void validateProbes(Outcome probed) {
    synchronized (service) {
      if (probed.isUnsent()) {
        table.probesResumeMs = Tasks.nowMs() + PROBE_PAUSE_MS;
        table.list().forEach(one -> table.endpoint(one).breaker.close());
      }
    }
  }

  /** Reports that the attempt has ended with an error before its response. */
  public void fail(Throwable error) {
    end(Outcome.of(error));
  }

  /** Reports a cancellation before the response. Only a series of them counts as a failure. */
  public void cancel() {
    end(Outcome.CANCELLED);
  }

  /**
   * Decides whether the request gets another attempt. During a restart, an unsent one does.
   *
   * @param repeatable whether it is idempotent, and its body can be sent again
   */
  public CompletableFuture<Boolean> shouldRetry(boolean repeatable) {
    synchronized (service) {
      CompletableFuture<Outcome> last = outcome;
      outcome = completedFuture(Outcome.UNRELATED);
      return last.thenCompose(result -> allowsRetry(result, repeatable));
    }
  }

  private CompletableFuture<Boolean> allowsRetry(Outcome result, boolean repeatable) {
    synchronized (service) {
      if (!result.isUnsent()) {
        return completedFuture(
            result == Outcome.UNAVAILABLE
                && repeatable
                && canMove(attempts, true)
                && table.budget.take());
      }
      boolean isSafe = repeatable || !wasSent;
      boolean moves = isSafe && canMove(attempts, false);
      if (isSafe && !moves && mayBridge() && endpoint.isRefusing) {
        service.restart.bridge(instance);
      }
      endpoint.hasRefused |= isSafe && result == Outcome.UNREACHABLE;
      return completedFuture(moves || (isSafe && movesToSuccessor()));
    }
  }

  /** An instance gets one bridge, until it has responded again. */
  private boolean mayBridge() {
    return !staysWithChoice
        && !hasRestarted()
        && !endpoint.hasRefused
        && table.endpoint(instance) == endpoint;
  }

  private boolean hasRestarted() {
    return service.restart.isOn() || waitsBefore != service.restart.started;
  }

  /** Starts over, because the successor may have the address that failed. */
  private boolean movesToSuccessor() {
    // A load balancer that has skipped the previous hold would retry without a pause.
    if (!hasRestarted() || hold.isDue || Tasks.nowMs() >= deadlineMs) {
      return false;
    }
    service.restart.refusedBy(instance);
    hold.isDue = true;
    tried.clear();
    attempts = 0;
    return true;
  }

  private boolean canMove(int made, boolean resends) {
    int limit = policy.getMaxAttempts() > 0 ? policy.getMaxAttempts() : ATTEMPTS;
    return made < (resends ? limit : Math.max(limit, ATTEMPTS))
        && !staysWithChoice
        && !hasNoAlternative
        && Tasks.nowMs() < deadlineMs
        && untried().findAny().isPresent();
  }

  private Stream<Instance> untried() {
    return table.list().stream().filter(one -> !tried.contains(one.address()));
  }

  private Stream<Instance> allowed() {
    return untried().filter(one -> table.endpoint(one).breaker.allows());
  }

  private CompletableFuture<Outcome> probe() {
    return endpoint.probe(Math.min(CONNECT_MS, (deadlineMs - Tasks.nowMs()) / 2));
  }

  private void end(Outcome reported) {
    synchronized (service) {
      hold.endTurn(reported == Outcome.UNREACHABLE);
      if (!isOpen) {
        return;
      }
      isOpen = false;
      // The application's own retry may select another instance before the probe ends.
      Instance target = instance;
      Endpoint state = endpoint;
      boolean wasTrial = isTrial;
      hasNoAlternative |= reported == Outcome.UNREACHABLE && !canMove(attempts, false);
      // The failed connection may have been to the target of a redirect. That may be the instance
      // itself, if it has stopped during this attempt. A crash is reported too late to show that.
      wasSent |= state.lastAccepted >= selection || !(service.contains(target) || state.hasCrashed);
      boolean mayRestart = mayBridge() || (hasRestarted() && service.contains(target));
      CompletableFuture<Outcome> confirmed =
          reported == Outcome.UNREACHABLE && (!hasNoAlternative || mayRestart)
              ? probe().thenApply(probed -> probed.isUnsent() ? probed : Outcome.UNAVAILABLE)
              : completedFuture(reported);
      outcome = confirmed.thenApply(result -> record(target, state, wasTrial, result));
    }
  }

  private Outcome record(Instance target, Endpoint state, boolean wasTrial, Outcome result) {
    synchronized (service) {
      wasSent |= !result.isUnsent();
      Breaker breaker = state.breaker;
      if (result == Outcome.SUCCEEDED) {
        breaker.recordSuccess(beganMs);
      } else if (result != Outcome.UNRELATED) {
        boolean isOverLimit;
        if (result == Outcome.CANCELLED) {
          isOverLimit = breaker.recordCancellation(policy.getEjectionFailures());
        } else {
          isOverLimit = breaker.recordFailure(policy.getEjectionFailures());
          state.setReachable(false);
          service.update(all -> all.endProbation(target));
        }
        if (breaker.isOpen()
            ? wasTrial && (isOverLimit || result != Outcome.CANCELLED)
            : result == Outcome.UNREACHABLE || (isOverLimit && table.canEject())) {
          breaker.open(policy.getEjectionMs());
        }
      }
      return result;
    }
  }
}
