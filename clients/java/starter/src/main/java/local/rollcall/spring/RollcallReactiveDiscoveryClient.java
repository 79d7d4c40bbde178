package local.rollcall.spring;

import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import reactor.core.publisher.Flux;
import reactor.core.scheduler.Schedulers;

/** The same lists for reactive callers. Only the wait for a first list needs another thread. */
final class RollcallReactiveDiscoveryClient implements ReactiveDiscoveryClient {
  private final RollcallDiscoveryClient delegate;

  RollcallReactiveDiscoveryClient(RollcallDiscoveryClient delegate) {
    this.delegate = delegate;
  }

  @Override
  public String description() {
    return delegate.description();
  }

  @Override
  public int getOrder() {
    return delegate.getOrder();
  }

  @Override
  public Flux<ServiceInstance> getInstances(String serviceId) {
    Flux<ServiceInstance> list =
        Flux.defer(() -> Flux.fromIterable(delegate.getInstances(serviceId)));
    return Flux.defer(
        () -> delegate.hasList(serviceId) ? list : list.subscribeOn(Schedulers.boundedElastic()));
  }

  @Override
  public Flux<String> getServices() {
    return Flux.defer(() -> Flux.fromIterable(delegate.getServices()))
        .subscribeOn(Schedulers.boundedElastic());
  }
}
