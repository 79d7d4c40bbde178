package local.rollcall.spring;

import com.netflix.appinfo.InstanceInfo.InstanceStatus;
import com.netflix.discovery.EurekaClient;
import java.time.Duration;
import org.apache.commons.logging.LogFactory;
import org.springframework.cloud.netflix.eureka.serviceregistry.EurekaAutoServiceRegistration;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.event.ContextClosedEvent;

/**
 * Keeps serving until the caches of Eureka's callers have expired. The instance is draining in
 * Rollcall meanwhile, which hides its stale entry from the callers that use both registries.
 */
final class EurekaShutdown implements SmartLifecycle, ApplicationListener<ContextClosedEvent> {
  private final EurekaClient eureka;
  private final Duration delay;
  private final ApplicationContext context;
  private volatile boolean running;
  private volatile boolean isClosing;

  EurekaShutdown(EurekaClient eureka, Duration delay, ApplicationContext context) {
    if (delay.isNegative()) {
      throw new IllegalStateException("rollcall.eureka.shutdown-delay must be 0 or more");
    }
    this.eureka = eureka;
    this.delay = delay;
    this.context = context;
  }

  /** Stops before the deregistration from Rollcall. */
  @Override
  public int getPhase() {
    return RegistrationLifecycle.PHASE + 1;
  }

  @Override
  public boolean isRunning() {
    return running;
  }

  @Override
  public void start() {
    running = true;
  }

  /** A context that is only paused, as between tests, does not wait. */
  @Override
  public void onApplicationEvent(ContextClosedEvent event) {
    isClosing |= event.getApplicationContext() == context;
  }

  /** Blocks, so spring.lifecycle.timeout-per-shutdown-phase does not shorten the delay. */
  @Override
  public void stop() {
    running = false;
    if (!isClosing || delay.isZero() || !isProvider()) {
      return;
    }
    // Eureka's starter has set DOWN, but a health check handler would report UP again.
    eureka.registerHealthCheck(_ -> InstanceStatus.DOWN);
    LogFactory.getLog(EurekaShutdown.class)
        .info(
            "serving Eureka's callers for another %d ms (rollcall.eureka.shutdown-delay)"
                .formatted(delay.toMillis()));
    try {
      Thread.sleep(delay.toMillis());
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
  }

  private boolean isProvider() {
    return context.getEnvironment().containsProperty("local.server.port")
        && context.getBeanNamesForType(EurekaAutoServiceRegistration.class).length > 0
        && eureka.getEurekaClientConfig().shouldRegisterWithEureka();
  }
}
