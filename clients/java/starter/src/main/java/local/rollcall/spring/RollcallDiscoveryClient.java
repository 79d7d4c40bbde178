package local.rollcall.spring;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import local.rollcall.Rollcall;
import local.rollcall.RollcallException;
import local.rollcall.Service;
import org.apache.commons.logging.Log;
import org.apache.commons.logging.LogFactory;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.context.ApplicationEventPublisher;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.scheduler.Schedulers;

/** Reads instances from the local lists of watches, which start at the first use of a name. */
final class RollcallDiscoveryClient implements DiscoveryClient, AutoCloseable {
  private static final Log LOG = LogFactory.getLog(RollcallDiscoveryClient.class);
  private static final Pattern NOT_IN_LABEL = Pattern.compile("[^a-z0-9-]");
  private static final Duration REFRESH = Duration.ofSeconds(5);

  private final Rollcall client;
  private final ApplicationEventPublisher events;
  private final Set<String> watched = ConcurrentHashMap.newKeySet();
  private volatile List<String> names = List.of();
  private volatile Disposable polling;

  RollcallDiscoveryClient(Rollcall client, ApplicationEventPublisher events) {
    this.client = client;
    this.events = events;
  }

  /** Service names are DNS labels, so Order_Api and ORDER-API both mean order-api. */
  static String toLabel(String name) {
    return NOT_IN_LABEL.matcher(name.toLowerCase(Locale.ROOT)).replaceAll("-");
  }

  @Override
  public String description() {
    return "Rollcall";
  }

  /**
   * Static instances from spring.cloud.discovery.client.simple come first, and need no registry.
   */
  @Override
  public int getOrder() {
    return DEFAULT_ORDER + 1;
  }

  @Override
  public List<ServiceInstance> getInstances(String serviceId) {
    String name = toLabel(serviceId);
    Service service = client.watch(name);
    List<ServiceInstance> instances = new ArrayList<>();
    service
        .instances()
        .forEach(one -> instances.add(new RollcallServiceInstance(serviceId, service, one)));
    watched.add(name);
    return instances;
  }

  /** Returns whether {@link #getInstances} responds without blocking. */
  boolean hasList(String serviceId) {
    return watched.contains(toLabel(serviceId));
  }

  /** The first call starts polling, so that a gateway gets routes for new services. */
  @Override
  public synchronized List<String> getServices() {
    if (polling == null) {
      names = readNames();
      polling =
          Flux.interval(REFRESH)
              .onBackpressureDrop()
              .publishOn(Schedulers.boundedElastic(), 1)
              .doOnNext(tick -> refresh())
              .doOnError(error -> LOG.warn("a listener of HeartbeatEvent has failed", error))
              .retry()
              .subscribe();
    }
    return names;
  }

  private void refresh() {
    names = readNames();
    events.publishEvent(new HeartbeatEvent(this, names));
  }

  private List<String> readNames() {
    try {
      List<String> all = new ArrayList<>(client.services(REFRESH));
      // A service whose instances are on probation keeps its route.
      watched.stream().filter(name -> !client.watch(name).instances().isEmpty()).forEach(all::add);
      return all.stream().distinct().sorted().toList();
    } catch (RollcallException e) {
      LOG.warn("cannot list the services, keeping the last list: " + e.getMessage());
      return names;
    }
  }

  @Override
  public void close() {
    if (polling != null) {
      polling.dispose();
    }
  }
}
