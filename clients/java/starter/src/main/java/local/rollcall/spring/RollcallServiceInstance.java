package local.rollcall.spring;

import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import local.rollcall.Instance;
import local.rollcall.Service;
import org.springframework.cloud.client.ServiceInstance;

/** An instance as Spring sees it. Equality ignores the weight, which retries must not depend on. */
class RollcallServiceInstance implements ServiceInstance {
  final Service service;
  final Instance instance;
  private final String serviceId;

  RollcallServiceInstance(String serviceId, Service service, Instance instance) {
    this.serviceId = serviceId;
    this.service = service;
    this.instance = instance;
  }

  @Override
  public String getServiceId() {
    return serviceId;
  }

  @Override
  public String getInstanceId() {
    return instance.id();
  }

  @Override
  public String getHost() {
    return inUri(instance.host());
  }

  /** Spring puts the host into URIs as it is, so an IPv6 address has brackets. */
  static String inUri(String host) {
    return host.contains(":") ? "[" + host + "]" : host;
  }

  @Override
  public int getPort() {
    return instance.port();
  }

  /** Uses the same metadata as Spring Cloud Consul. */
  @Override
  public boolean isSecure() {
    return Boolean.parseBoolean(instance.metadata().get("secure"));
  }

  @Override
  public URI getUri() {
    return URI.create((isSecure() ? "https://" : "http://") + instance.address());
  }

  @Override
  public Map<String, String> getMetadata() {
    return withZone(instance.metadata(), instance.zone());
  }

  /** Includes the zone, for Spring's zone preference. */
  static Map<String, String> withZone(Map<String, String> given, String zone) {
    Map<String, String> metadata = new HashMap<>(given);
    if (!zone.isEmpty()) {
      metadata.putIfAbsent("zone", zone);
    }
    return metadata;
  }

  @Override
  public final boolean equals(Object other) {
    return other instanceof RollcallServiceInstance that
        && getInstanceId().equals(that.getInstanceId())
        && instance.address().equals(that.instance.address());
  }

  @Override
  public final int hashCode() {
    return getInstanceId().hashCode();
  }

  @Override
  public String toString() {
    return getInstanceId() + " at " + instance.address();
  }

  /** An instance that a monitor sees, and that must receive no load-balanced request. */
  static final class Unlisted extends RollcallServiceInstance {
    Unlisted(String serviceId, Service service, Instance instance) {
      super(serviceId, service, instance);
    }
  }
}
