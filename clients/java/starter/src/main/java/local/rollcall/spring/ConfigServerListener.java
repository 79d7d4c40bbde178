package local.rollcall.spring;

import org.springframework.boot.context.event.ApplicationStartedEvent;
import org.springframework.boot.context.event.ApplicationStartingEvent;
import org.springframework.boot.context.event.SpringApplicationEvent;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationListener;
import org.springframework.util.ClassUtils;

/** Offers the registry to Spring Cloud Config's client, which runs before any bean exists. */
final class ConfigServerListener implements ApplicationListener<SpringApplicationEvent> {
  private static final String LOOKUP =
      "org.springframework.cloud.config.client.ConfigServerInstanceProvider$Function";

  /** Boot 3.5 has it in another package. Its applications start, but get no lookup. */
  private static final String REGISTRY = "org.springframework.boot.bootstrap.BootstrapRegistry";

  private volatile ApplicationContext context;

  @Override
  public void onApplicationEvent(SpringApplicationEvent event) {
    if (event instanceof ApplicationStartedEvent started) {
      context = started.getApplicationContext();
    } else if (event instanceof ApplicationStartingEvent starting
        && ClassUtils.isPresent(LOOKUP, getClass().getClassLoader())
        && ClassUtils.isPresent(REGISTRY, getClass().getClassLoader())) {
      new ConfigServerLookup(() -> context).register(starting.getBootstrapContext());
    }
  }
}
