package local.rollcall.spring;

import java.util.Map;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/** The rollcall.services.* properties, which apply to calls to one service. */
@ConfigurationProperties("rollcall")
record CallerProperties(@DefaultValue Map<String, ServiceProperties> services) {
  record ServiceProperties(@DefaultValue("true") boolean callPolicy) {}

  boolean followsPolicy(String service) {
    return services.entrySet().stream()
        .filter(entry -> relaxed(entry.getKey()).equals(relaxed(service)))
        .allMatch(entry -> entry.getValue().callPolicy);
  }

  /** The name of an environment variable has no hyphens. */
  private static String relaxed(String name) {
    return RollcallDiscoveryClient.toLabel(name).replace("-", "");
  }
}
