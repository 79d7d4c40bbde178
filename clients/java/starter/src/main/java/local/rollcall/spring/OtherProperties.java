package local.rollcall.spring;

import static java.util.Map.entry;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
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
  static final String EUREKA_STARTER =
      "org.springframework.cloud.netflix.eureka.EurekaClientAutoConfiguration";
  static final String EUREKA_SWITCH = "eureka.client.enabled";

  private static final List<String> REPLACED =
      List.of("spring.cloud.consul.discovery", "eureka.instance", "eureka.client");

  /** Each switch, with a class of the starter that it turns off. */
  private static final Map<String, String> SWITCHES =
      Map.of(
          EUREKA_SWITCH,
          EUREKA_STARTER,
          "spring.cloud.consul.enabled",
          "org.springframework.cloud.consul.ConsulAutoConfiguration",
          "spring.cloud.consul.discovery.enabled",
          "org.springframework.cloud.consul.discovery.ConsulDiscoveryClient");

  private static final List<String> REGISTRATION_SWITCHES =
      List.of("eureka.client.register-with-eureka", "spring.cloud.consul.discovery.register");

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

  static boolean isOff(Binder binder, String name) {
    return binder.bind(name, String.class).orElse("").matches("(?i)false");
  }

  /**
   * Throws if a property of another starter forbids the registration, and none of Rollcall's
   * decides. It may be meant for a laptop, or be left from a migration, so neither guess is safe.
   */
  static void checkMayRegister(Environment environment) {
    if (environment.containsProperty("rollcall.register")
        || environment.containsProperty("rollcall.enabled")) {
      return;
    }
    Set<String> names = new TreeSet<>(REGISTRATION_SWITCHES);
    SWITCHES.forEach((name, starter) -> {
      // A starter that must not run beside this one is turned off in every profile.
      boolean mayRunBeside =
          starter.equals(EUREKA_STARTER) && EurekaProperties.isEnabled(environment);
      if (mayRunBeside || !ClassUtils.isPresent(starter, null)) {
        names.add(name);
      }
    });
    for (String name : names) {
      if (isOff(Binder.get(environment), name)) {
        throw new IllegalStateException(
            name
                + "=false does not apply to Rollcall: set rollcall.register=false,"
                + " or rollcall.register=true if this application should get traffic");
      }
    }
  }

  static void warn(Environment environment) {
    boolean wantsEureka = EurekaProperties.isEnabled(environment);
    boolean hasEureka = wantsEureka && ClassUtils.isPresent(EUREKA_STARTER, null);
    if (wantsEureka && !hasEureka) {
      warn(
          EurekaProperties.ENABLED
              + " is ignored: remove it, or add spring-cloud-starter-netflix-eureka-client");
    }
    SWITCHES.forEach((name, starter) -> {
      if (!isOff(Binder.get(environment), name)) {
        return;
      }
      if (!ClassUtils.isPresent(starter, null)) {
        warn(name + "=false is ignored: use rollcall.enabled=false");
      } else if (hasEureka && starter.equals(EUREKA_STARTER)) {
        warn(name + "=false applies only to Eureka: also set rollcall.enabled=false");
      }
    });
    Set<String> own = below(environment, "rollcall");
    for (String prefix : REPLACED) {
      Set<String> names = below(environment, prefix);
      // This one is among the switches.
      names.remove("enabled");
      for (String name : names) {
        Optional<String> replacement = replacementOf(name);
        String subject = prefix + "." + name;
        if (hasEureka && prefix.startsWith("eureka.")) {
          replacement
              .filter(one -> own.stream().noneMatch(set -> bare(set).startsWith(bare(one))))
              .ifPresent(one -> warn(subject + " applies only to Eureka: see rollcall." + one));
        } else {
          Optional<String> remedy = replacement.map(one -> "use rollcall." + one);
          warn(subject + " is ignored: " + remedy.orElse("Rollcall has no such property"));
        }
      }
    }
  }

  private static void warn(String message) {
    LogFactory.getLog(OtherProperties.class).warn(message);
  }

  private static Optional<String> replacementOf(String name) {
    return REPLACEMENTS.entrySet().stream()
        .filter(row -> bare(name).matches(row.getKey()))
        .map(Map.Entry::getValue)
        .findAny();
  }

  private static String bare(String name) {
    return name.toLowerCase(Locale.ROOT).replaceAll("[^a-z0-9]", "");
  }
}
