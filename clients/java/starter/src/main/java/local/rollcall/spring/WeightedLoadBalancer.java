package local.rollcall.spring;

import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import local.rollcall.Instance;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.DefaultResponse;
import org.springframework.cloud.client.loadbalancer.EmptyResponse;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import org.springframework.cloud.loadbalancer.core.SelectedInstanceCallback;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import reactor.core.publisher.Mono;

/** Chooses by weight among the instances that Spring's suppliers offer, so that splits apply. */
@SuppressWarnings("rawtypes") // Spring declares Request without its type.
final class WeightedLoadBalancer implements ReactorServiceInstanceLoadBalancer {
  /** Steps of the golden ratio spread requests evenly, without state for each instance. */
  private static final long STEP = 0x9e3779b97f4a7c15L;

  private final AtomicLong position = new AtomicLong(ThreadLocalRandom.current().nextLong());
  private final Supplier<ServiceInstanceListSupplier> source;

  WeightedLoadBalancer(Supplier<ServiceInstanceListSupplier> source) {
    this.source = source;
  }

  @Override
  public Mono<Response<ServiceInstance>> choose(Request request) {
    return source.get().get(request).next().map(Candidates::among).map(this::select);
  }

  private Response<ServiceInstance> select(List<ServiceInstance> instances) {
    // A second choice takes no step, which would skew the first ones.
    double fraction =
        Candidates.areRestricted()
            ? ThreadLocalRandom.current().nextDouble()
            : (position.addAndGet(STEP) >>> 11) * 0x1p-53;
    double point = fraction * instances.stream().mapToLong(WeightedLoadBalancer::weightOf).sum();
    for (ServiceInstance instance : instances) {
      point -= weightOf(instance);
      if (point <= 0) {
        ServiceInstance chosen = balance(instance, instances);
        if (source.get() instanceof SelectedInstanceCallback callback) {
          callback.selectedServiceInstance(chosen);
        }
        return new DefaultResponse(chosen);
      }
    }
    return new EmptyResponse();
  }

  /** Stays within the offered instances, so that load overrides no zone preference or hint. */
  private static ServiceInstance balance(ServiceInstance drawn, List<ServiceInstance> offered) {
    if (!(drawn instanceof RollcallServiceInstance first)) {
      return drawn;
    }
    List<RollcallServiceInstance> own =
        offered.stream()
            .filter(RollcallServiceInstance.class::isInstance)
            .map(RollcallServiceInstance.class::cast)
            .filter(one -> one.service == first.service)
            .toList();
    List<Instance> candidates = own.stream().map(one -> one.instance).toList();
    Instance chosen = first.service.balance(first.instance, candidates);
    return chosen == first.instance ? drawn : own.get(candidates.indexOf(chosen));
  }

  private static long weightOf(ServiceInstance instance) {
    return instance instanceof RollcallServiceInstance own ? own.instance.weight() : 100;
  }
}
