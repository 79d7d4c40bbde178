package local.rollcall.spring;

import java.time.Duration;
import java.util.Optional;
import local.rollcall.Definition;
import local.rollcall.Lifecycle;
import local.rollcall.Registration;
import local.rollcall.Rollcall;
import local.rollcall.RollcallException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.availability.ApplicationAvailabilityBean;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.cloud.client.discovery.event.InstanceRegisteredEvent;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.SmartLifecycle;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * Registers the application once it is ready, delays its readiness until callers can use it, and
 * drains it while its server still serves.
 */
final class RegistrationLifecycle
    implements SmartLifecycle, ApplicationListener<AvailabilityChangeEvent<ReadinessState>> {
  /** Higher phases stop first. The web server's graceful shutdown has DEFAULT_PHASE - 1024. */
  static final int PHASE = DEFAULT_PHASE - 512;

  private static final Log LOG = LogFactory.getLog(RegistrationLifecycle.class);
  private static final String PHASE_TIMEOUT = "spring.lifecycle.timeout-per-shutdown-phase";

  /** The first call of a JVM with little CPU takes several seconds. */
  private static final Duration STARTUP_WAIT = Duration.ofSeconds(20);

  /** An outage delays readiness for about this long, which outlasts the election of a leader. */
  private static final Duration OUTAGE_WAIT = Duration.ofSeconds(2);

  /** A wrong check must not keep an application from starting. */
  private static final Duration HEALTH_WAIT = Duration.ofSeconds(30);

  private final Rollcall client;
  private final RollcallProperties properties;
  private final ApplicationContext context;
  private volatile boolean running;
  private boolean ready;
  private volatile Registration registration;

  RegistrationLifecycle(
      Rollcall client, RollcallProperties properties, ApplicationContext context) {
    this.client = client;
    this.properties = properties;
    this.context = context;
  }

  /** Is empty until the registry has confirmed the instance, and during the shutdown. */
  Optional<Registration> registered() {
    return Optional.ofNullable(registration).filter(one -> one.generation() != 0);
  }

  @Override
  public int getPhase() {
    return PHASE;
  }

  @Override
  public boolean isRunning() {
    return running;
  }

  @Override
  public void start() {
    running = true;
    register(null);
  }

  @Override
  public void onApplicationEvent(AvailabilityChangeEvent<ReadinessState> event) {
    synchronized (this) {
      boolean wasReady = ready;
      ready = event.getState() == ReadinessState.ACCEPTING_TRAFFIC;
      // A repeated event must not undo the status that an operator has set.
      if (registration != null && ready != wasReady) {
        registration.setStatus(ready ? Lifecycle.SERVING : Lifecycle.DRAINING);
      }
    }
    register(event);
  }

  /** Blocks the event, which is null if the application was ready before this started. */
  private void register(AvailabilityChangeEvent<ReadinessState> event) {
    // An application's own ApplicationAvailability replaces the gate.
    var gates = context.getBeanProvider(ReadinessGate.class);
    Registration created;
    synchronized (this) {
      if (!running || !ready || registration != null) {
        return;
      }
      if (event != null) {
        gates.ifAvailable(gate -> gate.showToChecks(event));
      }
      Definition definition = properties.toDefinition(context);
      if (definition == null) {
        LOG.info("not registering: there is no web server, and rollcall.instance.port is not set");
        gates.ifAvailable(ReadinessGate::open);
        return;
      }
      OtherProperties.checkMayRegister(context.getEnvironment());
      created = registration = client.register(definition);
    }
    long deadline = System.nanoTime() + STARTUP_WAIT.toNanos();
    RollcallException failure;
    do {
      failure = await(created, OUTAGE_WAIT);
    } while (failure != null && running && !client.isUnavailable() && System.nanoTime() < deadline);
    if (failure == null) {
      announce(created);
      gates.ifAvailable(
          event == null ? ReadinessGate::open : gate -> openWhenHealthy(gate, created));
      return;
    }
    gates.ifAvailable(ReadinessGate::open);
    if (event != null) {
      context
          .getBeanProvider(ApplicationAvailabilityBean.class)
          .forEach(bean -> bean.onApplicationEvent(event));
    }
    failure = await(created, Duration.ofNanos(deadline - System.nanoTime()));
    if (failure == null) {
      announce(created);
      return;
    }
    LOG.warn("registration continues in the background: " + failure.getMessage());
    Flux.interval(Duration.ofSeconds(1), Schedulers.boundedElastic())
        .takeWhile(_ -> running)
        .filter(_ -> created.generation() != 0)
        .next()
        .subscribe(_ -> announce(created));
  }

  /** Returns null once the instance is registered. */
  private RollcallException await(Registration created, Duration timeout) {
    try {
      created.ready(timeout);
      return null;
    } catch (RollcallException e) {
      // A rollout must not replace registered instances with ones that cannot register.
      if (e.isRejection() && running) {
        throw e;
      }
      return e;
    }
  }

  /** An application whose check fails becomes ready only if its restart timeout is 0. */
  private void openWhenHealthy(ReadinessGate gate, Registration created) {
    if (awaitChecks(created, HEALTH_WAIT)) {
      gate.open();
      return;
    }
    Duration restart = properties.instance().restartTimeout();
    if (restart != null && restart.isZero()) {
      warnUnusable("see rollcall explain " + created.id());
      gate.open();
      return;
    }
    LOG.warn("not ready until the check passes: see rollcall explain " + created.id());
    Mono.fromRunnable(
            () -> {
              while (running && !awaitChecks(created, HEALTH_WAIT)) {}
              gate.open();
            })
        .subscribeOn(Schedulers.boundedElastic())
        .subscribe();
  }

  /** Returns false only if the instance still waits for its checks after the timeout. */
  private boolean awaitChecks(Registration created, Duration timeout) {
    // awaitHealthy returns false early for an instance that is out of rotation on purpose.
    long earlyUntil = System.nanoTime() + timeout.minusSeconds(1).toNanos();
    try {
      if (created.awaitHealthy(timeout)) {
        return true;
      }
      if (System.nanoTime() > earlyUntil) {
        return false;
      }
      warnUnusable("see rollcall explain " + created.id());
    } catch (RollcallException e) {
      warnUnusable(e.getMessage());
    }
    return true;
  }

  private void warnUnusable(String cause) {
    if (running) {
      LOG.warn("the application is ready, but callers cannot use it yet: " + cause);
    }
  }

  private void announce(Registration created) {
    LOG.info("registered " + created.id());
    context.publishEvent(new InstanceRegisteredEvent<>(this, created));
  }

  @Override
  public void stop() {
    Registration leaving;
    synchronized (this) {
      running = false;
      leaving = registration;
      registration = null;
    }
    if (leaving == null) {
      return;
    }
    Duration drain = properties.drainTimeout();
    Binder binder = Binder.get(context.getEnvironment());
    Duration phase = binder.bind(PHASE_TIMEOUT, Duration.class).orElse(Duration.ofSeconds(30));
    try {
      if (leaving.deregister(drain.compareTo(phase) < 0 ? drain : phase)) {
        LOG.info("drained " + leaving.id());
      } else {
        LOG.warn(
            String.format(
                "callers may still use %s: raise the lower of"
                    + " rollcall.drain-timeout (%d ms) and %s (%d ms)",
                leaving.id(), drain.toMillis(), PHASE_TIMEOUT, phase.toMillis()));
      }
    } catch (RollcallException e) {
      LOG.warn(e.getMessage());
    }
  }
}
