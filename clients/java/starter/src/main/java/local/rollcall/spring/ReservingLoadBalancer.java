package local.rollcall.spring;

import java.util.Optional;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.DefaultResponse;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import reactor.core.publisher.Mono;

/** Reserves the instance that a load balancer chooses, so that no drain ends before the request. */
@SuppressWarnings("rawtypes") // Spring declares Request without its type.
final class ReservingLoadBalancer implements ReactorServiceInstanceLoadBalancer {
  /** An application's own supplier may keep offering an instance that has left. */
  private static final int MAX_CHOICES = 3;

  private final ReactorServiceInstanceLoadBalancer delegate;

  ReservingLoadBalancer(ReactorServiceInstanceLoadBalancer delegate) {
    this.delegate = delegate;
  }

  @Override
  public Mono<Response<ServiceInstance>> choose(Request request) {
    return Mono.deferContextual(
        context -> choose(request, context.getOrEmpty(CancellationScope.class), 1));
  }

  private Mono<Response<ServiceInstance>> choose(
      Request request, Optional<CancellationScope> scope, int attempt) {
    return delegate
        .choose(request)
        .flatMap(
            response -> {
              if (!(response.getServer() instanceof RollcallServiceInstance instance)) {
                return Mono.just(response);
              }
              Choice choice = new Choice(instance);
              if (!choice.reserve() && attempt < MAX_CHOICES) {
                choice.cancel();
                return choose(request, scope, attempt + 1);
              }
              scope.ifPresent(one -> one.add(choice));
              return Mono.just(new DefaultResponse(choice));
            });
  }
}
