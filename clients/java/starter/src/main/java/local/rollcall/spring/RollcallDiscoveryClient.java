package local.rollcall.spring;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.regex.Pattern;
import local.rollcall.Instance;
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
  private static final int MAX_SKIPPED = 12;

  /** A watch that moves to another node confirms its list again within this time. */
  private static final Duration OUTDATED = Duration.ofSeconds(10);

  private final Rollcall client;
  private final ApplicationEventPublisher events;
  private final boolean includeUnhealthy;

  /** Is null except during a migration. */
  private final OtherRegistry other;

  /** Omits names that are not registered, of which there may be any number. */
  private final Map<String, Service> watched = new ConcurrentHashMap<>();

  private volatile Map<String, Long> catalog = Map.of();
  private volatile boolean isFailing;
  private volatile Disposable polling;
  private int skipped;

  RollcallDiscoveryClient(
      Rollcall client,
      ApplicationEventPublisher events,
      boolean includeUnhealthy,
      OtherRegistry other) {
    this.other = other;
    this.client = client;
    this.events = events;
    this.includeUnhealthy = includeUnhealthy;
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
    if (other != null) {
      return union(serviceId, name, service);
    }
    if (includeUnhealthy) {
      return offer(name, service, wrap(serviceId, service, service.registered()));
    }
    List<ServiceInstance> instances = new ArrayList<>();
    service
        .instances()
        .forEach(one -> instances.add(new RollcallServiceInstance(serviceId, service, one)));
    return offer(name, service, instances);
  }

  private List<ServiceInstance> union(String serviceId, String name, Service service) {
    // A known outage does not delay a request that the other registry can serve.
    if (client.isUnavailable() && service.peek().isEmpty()) {
      List<ServiceInstance> others = other.compare(serviceId, List.of(), true).added();
      if (!others.isEmpty()) {
        return others;
      }
    }
    Map<Instance, Boolean> registered;
    try {
      registered = service.registered();
    } catch (RollcallException e) {
      List<ServiceInstance> others = other.compare(serviceId, List.of(), true).added();
      if (others.isEmpty()) {
        throw e;
      }
      return others;
    }
    Instant oldest = Instant.now().minus(OUTDATED);
    boolean isOutdated = service.confirmed().map(oldest::isAfter).orElse(true);
    var difference = other.compare(serviceId, registered.keySet(), isOutdated);
    Map<Instance, Boolean> remaining = new LinkedHashMap<>(registered);
    difference.departed().forEach(remaining::remove);
    // A registry that has restarted lists nothing for a while.
    boolean hasAny = remaining.containsValue(true) || !difference.added().isEmpty();
    String reported = other.reportedName(serviceId);
    List<ServiceInstance> all =
        offer(name, service, wrap(reported, service, hasAny ? remaining : registered));
    // A restricted choice looks for an alternative among Rollcall's instances.
    if (!Candidates.areRestricted()) {
      all.addAll(difference.added());
    }
    return all;
  }

  private List<ServiceInstance> wrap(
      String serviceId, Service service, Map<Instance, Boolean> registered) {
    List<ServiceInstance> instances = new ArrayList<>();
    registered.forEach((one, isListed) -> {
      if (isListed) {
        instances.add(new RollcallServiceInstance(serviceId, service, one));
      } else if (includeUnhealthy) {
        instances.add(new RollcallServiceInstance.Unlisted(serviceId, service, one));
      }
    });
    return instances;
  }

  private List<ServiceInstance> offer(String name, Service service, List<ServiceInstance> all) {
    watched.compute(name, (_, _) -> !all.isEmpty() || exists(name, service) ? service : null);
    return Candidates.among(all);
  }

  /** A restart that ends between the two reads has left an instance. */
  private boolean exists(String name, Service service) {
    return service.isRestarting()
        || !service.peek().orElse(List.of()).isEmpty()
        || catalog.containsKey(name);
  }

  /** Returns null for a name that was not looked up here, or that is not registered. */
  Service watched(String serviceId) {
    return watched.get(toLabel(serviceId));
  }

  /** Returns whether {@link #getInstances} responds without blocking. */
  boolean hasList(String serviceId) {
    return client.watch(toLabel(serviceId)).peek().isPresent();
  }

  /** The first call starts polling, so that a gateway gets routes for new services. */
  @Override
  public synchronized List<String> getServices() {
    if (polling == null) {
      readCatalog();
      polling =
          Flux.interval(REFRESH)
              .onBackpressureDrop()
              .publishOn(Schedulers.boundedElastic(), 1)
              .doOnNext(_ -> refresh())
              .doOnError(error -> LOG.warn("a listener of HeartbeatEvent has failed", error))
              .retry()
              .subscribe();
    }
    // A service that the registry has lost keeps its route.
    Set<String> names = new TreeSet<>(localLists().keySet());
    names.addAll(catalog.keySet());
    return List.copyOf(names);
  }

  /** The value includes the local lists, which may change later than the catalog. */
  private void refresh() {
    readCatalog();
    // A gateway would drop the route of a service without instances, instead of holding requests.
    if (watched.values().stream().anyMatch(Service::isRestarting) && ++skipped <= MAX_SKIPPED) {
      return;
    }
    skipped = 0;
    events.publishEvent(new HeartbeatEvent(this, List.of(catalog, localLists(), monitored())));
  }

  private List<Map<Instance, Boolean>> monitored() {
    return watched.values().stream()
        .filter(_ -> includeUnhealthy)
        .flatMap(service -> service.peekRegistered().stream())
        .toList();
  }

  private Map<String, List<Instance>> localLists() {
    Map<String, List<Instance>> lists = new HashMap<>();
    watched.forEach((name, service) -> lists.put(name, service.peek().orElse(List.of())));
    lists.values().removeIf(List::isEmpty);
    return lists;
  }

  private void readCatalog() {
    try {
      catalog = client.catalog(REFRESH);
      isFailing = false;
    } catch (RollcallException e) {
      if (!isFailing) {
        LOG.warn("cannot list the services, keeping the last list: " + e.getMessage());
      }
      isFailing = true;
    }
  }

  @Override
  public void close() {
    if (polling != null) {
      polling.dispose();
    }
  }
}
