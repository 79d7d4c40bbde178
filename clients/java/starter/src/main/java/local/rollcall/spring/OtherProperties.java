package local.rollcall.spring;

import static java.util.Map.entry;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.source.ConfigurationPropertyName;
import org.springframework.boot.context.properties.source.ConfigurationPropertySources;
import org.springframework.boot.context.properties.source.IterableConfigurationPropertySource;
import org.springframework.core.env.Environment;
import org.springframework.util.ClassUtils;

/** Finds the properties of other libraries, and warns about those of a replaced starter. */
final class OtherProperties {
  private static final List<String> REPLACED =
      List.of("spring.cloud.consul.discovery", "eureka.instance", "eureka.client");

  /** Each switch, with a class of the starter that it turns off. */
  private static final Map<String, String> SWITCHES =
      Map.of(
          "eureka.client.enabled",
          "org.springframework.cloud.netflix.eureka.EurekaClientAutoConfiguration",
          "spring.cloud.consul.enabled",
          "org.springframework.cloud.consul.ConsulAutoConfiguration",
          "spring.cloud.consul.discovery.enabled",
          "org.springframework.cloud.consul.discovery.ConsulDiscoveryClient");

  /** By a pattern for the name without punctuation, so that environment variables match too. */
  private static final Map<String, String> REPLACEMENTS =
      Map.ofEntries(
          entry("servicename|appname", "instance.service"),
          entry("instanceid", "instance.id"),
          entry("hostname|ipaddress", "instance.host"),
          entry("port|(non)?secureport", "instance.port"),
          entry("tags\\d*", "instance.tags"),
          entry("metadata.*", "instance.metadata"),
          entry("scheme|secureportenabled", "instance.metadata.secure"),
          entry("instancezone", "instance.zone"),
          entry("region", "instance.region"),
          entry("healthcheck(path|url|urlpath)", "instance.check-path"),
          entry("registerhealthcheck|healthcheckenabled", "instance.check-actuator"),
          entry("heartbeatttl.*|leaseexpiration.*", "instance.ttl"),
          entry("register(witheureka)?", "register"),
          entry("acltoken", "token"),
          entry("serviceurl.*", "endpoints"));

  private OtherProperties() {}

  /** Returns the names without the prefix. */
  static Set<String> below(Environment environment, String prefix) {
    var parent = ConfigurationPropertyName.of(prefix);
    Set<String> names = new TreeSet<>();
    for (var source : ConfigurationPropertySources.get(environment)) {
      if (source instanceof IterableConfigurationPropertySource listed) {
        listed.stream()
            .filter(parent::isAncestorOf)
            .forEach(name -> names.add(name.subName(parent.getNumberOfElements()).toString()));
      }
    }
    return names;
  }

  static void warn(Environment environment) {
    SWITCHES.forEach(
        (name, starter) -> {
          String value = Binder.get(environment).bind(name, String.class).orElse("");
          if (value.equalsIgnoreCase("false") && !ClassUtils.isPresent(starter, null)) {
            LogFactory.getLog(OtherProperties.class)
                .warn(name + "=false is ignored: use rollcall.enabled=false");
          }
        });
    for (String prefix : REPLACED) {
      Set<String> names = below(environment, prefix);
      // This one is among the switches.
      names.remove("enabled");
      for (String name : names) {
        String bare = name.toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9]", "");
        String remedy =
            REPLACEMENTS.entrySet().stream()
                .filter(row -> bare.matches(row.getKey()))
                .map(row -> "use rollcall." + row.getValue())
                .findAny()
                .orElse("Rollcall has no such property");
        LogFactory.getLog(OtherProperties.class)
            .warn(prefix + "." + name + " is ignored: " + remedy);
      }
    }
  }
}
