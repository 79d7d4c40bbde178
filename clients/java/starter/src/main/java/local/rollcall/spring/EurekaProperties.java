package local.rollcall.spring;

import java.time.Duration;
import java.util.UUID;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.core.env.Environment;

/** The default delay outlasts Eureka's caches: 30 s in the server, and 30 + 35 s in a caller. */
@ConfigurationProperties("rollcall.eureka")
record EurekaProperties(
    @DefaultValue("false") boolean enabled, @DefaultValue("100s") Duration shutdownDelay) {
  static final String ENABLED = "rollcall.eureka.enabled";

  /** The metadata that identifies a process in both registries, which may know other hosts. */
  static final String PROCESS_KEY = "rollcall.process";

  static final String PROCESS = UUID.randomUUID().toString();

  /** Accepts the same value as the condition of {@link EurekaConfiguration}. */
  static boolean isEnabled(Binder binder) {
    return Boolean.parseBoolean(binder.bind(ENABLED, String.class).orElse(""));
  }

  static boolean isEnabled(Environment environment) {
    return isEnabled(Binder.get(environment));
  }
}
