package local.rollcall.spring;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import local.rollcall.Check;
import local.rollcall.Config;
import local.rollcall.Definition;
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
    Integer serverPort = environment.getProperty("local.server.port", Integer.class);
    Integer port = instance.port != null ? instance.port : serverPort;
    if (port == null || port < 0) {
      return null;
    }
    String name =
        instance.service != null
            ? instance.service
            : environment.getProperty("spring.application.name");
    if (name == null) {
      throw new IllegalStateException(
          "the service has no name: set spring.application.name, or rollcall.register=false");
    }
    Binder binder = Binder.get(environment);
    InetAddress bound = binder.bind("server.address", InetAddress.class).orElse(null);
    boolean secure = usesTls(binder, "server.ssl", false);
    Integer managementPort = environment.getProperty("local.management.port", Integer.class);
    boolean hasOwnPort = managementPort != null && !managementPort.equals(serverPort);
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
            .metadata(secure ? Map.of("secure", "true") : Map.of())
            .metadata(hasOwnPort ? Map.of("management.port", "" + managementPort) : Map.of())
            .metadata(instance.metadata);
    if (instance.restartTimeout != null) {
      try {
        definition.restartTimeout(instance.restartTimeout);
      } catch (IllegalArgumentException e) {
        throw new IllegalStateException("rollcall.instance.restart-timeout: " + e.getMessage(), e);
      }
    }
    if (hasCheck(context.containsBean("healthEndpoint"))) {
      var path = HealthPath.of(binder, hasOwnPort, context.containsBean("servletContext"));
      Check check = Check.http(path.resolve(instance.checkPath));
      if (hasOwnPort) {
        check.port(managementPort);
      }
      definition.check(usesTls(binder, "management.server.ssl", secure) ? check.tls() : check);
    }
    return definition;
  }

  private boolean hasCheck(boolean hasActuator) {
    if (instance.checkPath != null) {
      return true;
    }
    if (instance.checkActuator == null && hasActuator) {
      LogFactory.getLog(RollcallProperties.class)
          .warn(
              "the instance stays healthy while Actuator reports DOWN: set"
                  + " rollcall.instance.check-actuator to true, or to false if that is intended");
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
        .orElseGet(
            () ->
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
