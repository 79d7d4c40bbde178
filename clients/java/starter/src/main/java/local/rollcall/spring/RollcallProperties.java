package local.rollcall.spring;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import local.rollcall.Check;
import local.rollcall.Config;
import local.rollcall.Definition;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.boot.context.properties.bind.DefaultValue;
import org.springframework.context.ApplicationContext;
import org.springframework.core.env.Environment;

/**
 * The rollcall.* properties. The instance has its own prefix, because Kubernetes sets ROLLCALL_PORT
 * for a Service with that name.
 */
@ConfigurationProperties("rollcall")
record RollcallProperties(
    List<String> endpoints,
    String endpointOrder,
    String namespace,
    @DefaultValue("") String token,
    String tokenFile,
    String tlsCa,
    String tlsCert,
    String tlsKey,
    String cacheFile,
    @DefaultValue("false") boolean includeUnhealthy,
    @DefaultValue("15s") Duration drainTimeout,
    @DefaultValue InstanceProperties instance) {

  record InstanceProperties(
      String service,
      Integer port,
      @DefaultValue("") String id,
      @DefaultValue("") String host,
      @DefaultValue("") String version,
      @DefaultValue("") String region,
      @DefaultValue("") String zone,
      @DefaultValue("100") int weight,
      @DefaultValue("30s") Duration ttl,
      Duration restartTimeout,
      @DefaultValue List<String> tags,
      @DefaultValue Map<String, String> metadata,
      @DefaultValue Map<String, Integer> ports,
      Boolean checkActuator,
      String checkPath) {}

  Config toConfig() {
    return new Config()
        .endpoints(endpoints)
        .endpointOrder(endpointOrder)
        .namespace(namespace)
        .token(token.isBlank() ? tokenFile : token)
        .cacheFile(cacheFile)
        .tls(tlsCa, tlsCert, tlsKey);
  }

  /** Returns null for an application without a port. */
  Definition toDefinition(ApplicationContext context) {
    Environment environment = context.getEnvironment();
    Integer port = port(environment);
    if (port == null || port < 0) {
      return null;
    }
    String name = serviceName(environment);
    if (name == null) {
      throw new IllegalStateException(
          "the service has no name: set spring.application.name, or rollcall.register=false");
    }
    Binder binder = Binder.get(environment);
    InetAddress bound = boundAddress(environment);
    Definition definition =
        new Definition(RollcallDiscoveryClient.toLabel(name), new InetSocketAddress(bound, port))
            .id(instance.id)
            .host(instance.host)
            .version(instance.version)
            .region(instance.region)
            .zone(instance.zone)
            .weight(instance.weight)
            .ttl(instance.ttl)
            .tags(instance.tags)
            .ports(instance.ports)
            .metadata(metadata(environment));
    if (instance.restartTimeout != null) {
      try {
        definition.restartTimeout(instance.restartTimeout);
      } catch (IllegalArgumentException e) {
        throw new IllegalStateException("rollcall.instance.restart-timeout: " + e.getMessage(), e);
      }
    }
    Integer managementPort = ownManagementPort(environment);
    var path =
        HealthPath.of(binder, managementPort != null, context.containsBean("servletContext"));
    boolean hasActuator = context.containsBean("healthEndpoint");
    if (hasActuator) {
      warnAboutCheck(path);
    }
    if (hasCheck(hasActuator)) {
      Check check = Check.http(path.resolve(instance.checkPath));
      if (managementPort != null) {
        check.port(managementPort);
      }
      boolean secure = usesTls(binder, "server.ssl", false);
      definition.check(usesTls(binder, "management.server.ssl", secure) ? check.tls() : check);
    }
    return definition;
  }

  /** Returns null for an application without a name. */
  String serviceName(Environment environment) {
    return instance.service != null
        ? instance.service
        : environment.getProperty("spring.application.name");
  }

  /** Returns null until a web server has started, unless the port is set. */
  Integer port(Environment environment) {
    return instance.port != null ? instance.port : localPort(environment, "server");
  }

  Map<String, String> metadata(Environment environment) {
    Map<String, String> metadata = new HashMap<>();
    if (usesTls(Binder.get(environment), "server.ssl", false)) {
      metadata.put("secure", "true");
    }
    Integer managementPort = ownManagementPort(environment);
    if (managementPort != null) {
      metadata.put("management.port", managementPort.toString());
    }
    if (EurekaProperties.isEnabled(environment)) {
      metadata.put(EurekaProperties.PROCESS_KEY, EurekaProperties.PROCESS);
    }
    metadata.putAll(instance.metadata);
    return metadata;
  }

  /** Returns null for a server that listens on all addresses. */
  static InetAddress boundAddress(Environment environment) {
    return Binder.get(environment).bind("server.address", InetAddress.class).orElse(null);
  }

  private static Integer ownManagementPort(Environment environment) {
    Integer port = localPort(environment, "management");
    return Objects.equals(port, localPort(environment, "server")) ? null : port;
  }

  private static Integer localPort(Environment environment, String server) {
    return environment.getProperty("local." + server + ".port", Integer.class);
  }

  private void warnAboutCheck(HealthPath path) {
    Log log = LogFactory.getLog(RollcallProperties.class);
    String remedy =
        "set rollcall.instance.check-path="
            + path.readiness()
            + " and management.endpoint.health.probes.enabled=true";
    if (instance.checkPath == null && instance.checkActuator == null) {
      log.warn(
          "the instance stays healthy while it cannot serve requests: "
              + remedy
              + ", or set rollcall.instance.check-actuator=false if that is intended");
    } else if (hasCheck(true) && path.isWhole(instance.checkPath)) {
      log.warn(
          "the check covers all of Actuator's health, so one shared health indicator can fail"
              + " every instance of the service: "
              + remedy);
    }
  }

  private boolean hasCheck(boolean hasActuator) {
    if (instance.checkPath != null) {
      return true;
    }
    boolean isWanted = Boolean.TRUE.equals(instance.checkActuator);
    if (isWanted && !hasActuator) {
      throw new IllegalStateException(
          "rollcall.instance.check-actuator needs the health endpoint:"
              + " add spring-boot-starter-actuator");
    }
    return isWanted;
  }

  private static boolean usesTls(Binder binder, String prefix, boolean fallback) {
    return binder
        .bind(prefix + ".enabled", Boolean.class)
        .orElseGet(() ->
            fallback
                || List.of(".bundle", ".key-store", ".certificate").stream()
                    .anyMatch(key -> binder.bind(prefix + key, String.class).isBound()));
  }

  /** Omits the token and the private key. */
  @Override
  public String toString() {
    return "RollcallProperties" + endpoints;
  }
}
