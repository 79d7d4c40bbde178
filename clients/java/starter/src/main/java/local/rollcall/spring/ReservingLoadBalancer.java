package local.rollcall.spring;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Function;
import java.util.function.Supplier;
import local.rollcall.Call;
import local.rollcall.Service;
import org.apache.commons.logging.LogFactory;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.loadbalancer.DefaultResponse;
import org.springframework.cloud.client.loadbalancer.EmptyResponse;
import org.springframework.cloud.client.loadbalancer.Request;
import org.springframework.cloud.client.loadbalancer.Response;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * Steers a load balancer away from failing instances, and reserves the one that it chooses, so that
 * no drain ends before the request. While the last instance restarts, it waits for the successor.
 */
@SuppressWarnings("rawtypes") // Spring declares Request without its type.
final class ReservingLoadBalancer implements ReactorServiceInstanceLoadBalancer {
  /** An application's own supplier may keep offering an instance that has left. */
  private static final int MAX_CHOICES = 3;

  private static final long WARNING_INTERVAL_NS = TimeUnit.MINUTES.toNanos(1);

  private final ReactorServiceInstanceLoadBalancer delegate;
  private final Supplier<Service> watched;
  private final String name;
  private final Function<Service, Call> newCall;
  private final AtomicLong nextWarningNs = new AtomicLong(System.nanoTime());

  ReservingLoadBalancer(
      ReactorServiceInstanceLoadBalancer delegate,
      Supplier<Service> watched,
      String name,
      Function<Service, Call> newCall) {
    this.delegate = delegate;
    this.watched = watched;
    this.name = name;
    this.newCall = newCall;
  }

  @Override
  public Mono<Response<ServiceInstance>> choose(Request request) {
    CallScope blocking = CallScope.current().orElse(null);
    return Mono.deferContextual(
            context -> choose(request, context.getOrDefault(CallScope.class, blocking), 1))
        .doOnNext(this::warnIfEmpty);
  }

  private Mono<Response<ServiceInstance>> choose(Request request, CallScope outer, int round) {
    return delegate
        .choose(request)
        .flatMap(response -> {
          if (!response.hasServer() && outer != null && round < MAX_CHOICES) {
            return awaitSuccessor(outer)
                .flatMap(
                    isListed -> isListed ? choose(request, outer, round + 1) : Mono.just(response));
          }
          if (!(response.getServer() instanceof RollcallServiceInstance first)) {
            return Mono.just(response);
          }
          var scope = outer != null && outer.owns(first.service) ? outer : new CallScope();
          Call call = scope.callOf(first.service, newCall);
          if (call.needsSuccessor()) {
            return scope
                .awaitSuccessor(call)
                .flatMap(isListed ->
                    isListed ? choose(request, outer, round) : Mono.just(new EmptyResponse()));
          }
          return Flux.fromIterable(call.alternatives(first.instance))
              .concatMap(group -> chooseAmong(request, Candidates.of(first.service, group)))
              .next()
              .defaultIfEmpty(first)
              .flatMap(chosen -> reserve(request, scope, chosen, round));
        });
  }

  /** Starts like the warning of Spring's own load balancer, which alerts may match. */
  private void warnIfEmpty(Response<ServiceInstance> response) {
    long dueNs = nextWarningNs.get();
    if (!response.hasServer()
        && System.nanoTime() - dueNs >= 0
        && nextWarningNs.compareAndSet(dueNs, System.nanoTime() + WARNING_INTERVAL_NS)) {
      LogFactory.getLog(ReservingLoadBalancer.class)
          .warn(
              "No servers available for service: %s. See rollcall explain --service %s"
                  .formatted(name, RollcallDiscoveryClient.toLabel(name)));
    }
  }

  private Mono<Boolean> awaitSuccessor(CallScope scope) {
    Service service = watched.get();
    return service != null && service.peek().isPresent() && scope.owns(service)
        ? scope.awaitSuccessor(scope.callOf(service, newCall))
        : Mono.just(false);
  }

  /** The future subscribes at once, and keeps what follows the choice out of the restriction. */
  private Mono<RollcallServiceInstance> chooseAmong(Request request, Candidates group) {
    return Mono.deferContextual(context ->
            Mono.fromFuture(
                group.during(() -> delegate.choose(request).contextWrite(context).toFuture())))
        .mapNotNull(Response::getServer)
        .ofType(RollcallServiceInstance.class)
        .filter(group::include)
        // An application's own load balancer may reject all of these instances.
        .onErrorComplete();
  }

  private Mono<Response<ServiceInstance>> reserve(
      Request request, CallScope scope, RollcallServiceInstance chosen, int round) {
    Call call = scope.callOf(chosen.service, newCall);
    CompletableFuture<Boolean> selected = call.select(chosen.instance);
    // Suppliers and later filters may read the state of the caller's thread.
    boolean blocks = !Schedulers.isInNonBlockingThread();
    return (blocks ? Mono.just(selected.join()) : Mono.fromFuture(selected, true))
        .flatMap(isReachable -> {
          if (!isReachable) {
            return choose(request, scope, round);
          }
          Choice choice = new Choice(chosen, call);
          if (!choice.reserve() && round < MAX_CHOICES) {
            choice.cancel();
            return choose(request, scope, round + 1);
          }
          scope.add(choice);
          return Mono.just(new DefaultResponse(choice));
        });
  }
}
