package local.rollcall.spring;

import java.net.URI;
import java.util.Map;
import java.util.function.Supplier;
import local.rollcall.Rollcall;
import org.springframework.cloud.client.serviceregistry.Registration;
import org.springframework.core.env.Environment;
import org.springframework.util.function.SingletonSupplier;

/** The application's own instance. Other beans may read it before the instance is registered. */
final class RollcallRegistration implements Registration {
  private final RollcallProperties properties;
  private final Environment environment;
  private final RegistrationLifecycle lifecycle;
  private final Supplier<String> expectedHost;

  RollcallRegistration(
      Rollcall client,
      RollcallProperties properties,
      Environment environment,
      RegistrationLifecycle lifecycle) {
    this.properties = properties;
    this.environment = environment;
    this.lifecycle = lifecycle;
    expectedHost =
        SingletonSupplier.of(() ->
            client.advertisedHost(
                properties.instance().host(), RollcallProperties.boundAddress(environment)));
  }

  /** The fallback is Spring's own, for an application that has neither a name nor a port. */
  @Override
  public String getServiceId() {
    String name = properties.serviceName(environment);
    return name == null ? "application" : RollcallDiscoveryClient.toLabel(name);
  }

  @Override
  public String getInstanceId() {
    String id = lifecycle.registered().map(one -> one.id()).orElse(properties.instance().id());
    return id.isEmpty() ? null : id;
  }

  @Override
  public String getHost() {
    return RollcallServiceInstance.inUri(
        lifecycle.registered().map(one -> one.host()).orElseGet(expectedHost));
  }

  @Override
  public int getPort() {
    Integer port = properties.port(environment);
    return port != null ? port : environment.getProperty("server.port", Integer.class, 8080);
  }

  @Override
  public boolean isSecure() {
    return Boolean.parseBoolean(getMetadata().get("secure"));
  }

  @Override
  public URI getUri() {
    return URI.create((isSecure() ? "https://" : "http://") + getHost() + ":" + getPort());
  }

  @Override
  public Map<String, String> getMetadata() {
    return RollcallServiceInstance.withZone(
        properties.metadata(environment), properties.instance().zone());
  }
}
