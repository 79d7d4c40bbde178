package local.rollcall.spring;

import java.util.List;
import java.util.Set;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import local.rollcall.Instance;
import local.rollcall.Service;
import org.springframework.cloud.client.ServiceInstance;

/**
 * Hides the other instances of a service during one choice. List suppliers and load balancers then
 * act as if those had left the registry: zone preference, for example, moves to another zone.
 */
record Candidates(Service service, Set<String> ids) {
  private static final ScopedValue<Candidates> CURRENT = ScopedValue.newInstance();

  static Candidates of(Service service, List<Instance> group) {
    return new Candidates(service, group.stream().map(Instance::id).collect(Collectors.toSet()));
  }

  static boolean areRestricted() {
    return CURRENT.isBound();
  }

  static List<ServiceInstance> among(List<ServiceInstance> all) {
    return areRestricted()
        ? all.stream().filter(CURRENT.get()::include).collect(Collectors.toList())
        : all;
  }

  boolean include(ServiceInstance one) {
    return !(one instanceof RollcallServiceInstance own && own.service == service)
        || ids.contains(one.getInstanceId());
  }

  <T> T during(Supplier<T> choice) {
    return ScopedValue.where(CURRENT, this).call(choice::get);
  }
}
