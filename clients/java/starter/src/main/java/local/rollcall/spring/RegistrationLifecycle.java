package local.rollcall.spring;

import java.time.Duration;
import local.rollcall.Definition;
import local.rollcall.Lifecycle;
import local.rollcall.Registration;
import local.rollcall.Rollcall;
import local.rollcall.RollcallException;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.availability.AvailabilityChangeEvent;
import org.springframework.boot.availability.ReadinessState;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.ApplicationListener;
import org.springframework.context.SmartLifecycle;
import org.springframework.core.env.Environment;

/** Registers the application once it is ready, and drains it while its server still serves. */
final class RegistrationLifecycle
    implements SmartLifecycle, ApplicationListener<AvailabilityChangeEvent<ReadinessState>> {
  private static final Log LOG = LogFactory.getLog(RegistrationLifecycle.class);
  private static final String PHASE_TIMEOUT = "spring.lifecycle.timeout-per-shutdown-phase";

  /** The first call of a JVM with little CPU takes several seconds. */
  private static final Duration STARTUP_WAIT = Duration.ofSeconds(20);

  private final Rollcall client;
  private final RollcallProperties properties;
  private final Environment environment;
  private volatile boolean running;
  private boolean ready;
  private Registration registration;

  RegistrationLifecycle(Rollcall client, RollcallProperties properties, Environment environment) {
    this.client = client;
    this.properties = properties;
    this.environment = environment;
  }

  /** Higher phases stop first. The web server's graceful shutdown has DEFAULT_PHASE - 1024. */
  @Override
  public int getPhase() {
    return DEFAULT_PHASE - 512;
  }

  @Override
  public boolean isRunning() {
    return running;
  }

  @Override
  public void start() {
    running = true;
    register();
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
    register();
  }

  private void register() {
    Registration created;
    synchronized (this) {
      if (!running || !ready || registration != null) {
        return;
      }
      Definition definition = properties.toDefinition(environment);
      if (definition == null) {
        LOG.info("not registering: there is no web server, and rollcall.instance.port is not set");
        return;
      }
      created = registration = client.register(definition);
    }
    try {
      LOG.info("registered " + created.ready(STARTUP_WAIT).id());
    } catch (RollcallException e) {
      // A rollout must not replace registered instances with ones that cannot register.
      if (e.isRejection() && running) {
        throw e;
      }
      LOG.warn("registration continues in the background: " + e.getMessage());
    }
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
    Duration phase =
        Binder.get(environment).bind(PHASE_TIMEOUT, Duration.class).orElse(Duration.ofSeconds(30));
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
