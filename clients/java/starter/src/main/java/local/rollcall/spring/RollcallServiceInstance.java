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

  /** Spring puts the host into URIs as it is, so an IPv6 address has brackets. */
  @Override
  public String getHost() {
    return instance.host().contains(":") ? "[" + instance.host() + "]" : instance.host();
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

  /** Includes the zone, for Spring's zone preference. */
  @Override
  public Map<String, String> getMetadata() {
    Map<String, String> metadata = new HashMap<>(instance.metadata());
    if (!instance.zone().isEmpty()) {
      metadata.putIfAbsent("zone", instance.zone());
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
}
