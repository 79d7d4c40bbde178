package local.rollcall.spring;

import com.netflix.appinfo.InstanceInfo;
import com.netflix.discovery.EurekaClient;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import local.rollcall.Instance;
import org.springframework.cloud.client.ServiceInstance;
import org.springframework.cloud.netflix.eureka.EurekaServiceInstance;

/**
 * Reads Eureka's local list. That lags by a minute or more, so an entry is hidden once Rollcall has
 * listed the same process in any status, and while Rollcall has an instance at its address.
 */
final class EurekaRegistry implements OtherRegistry {
  /** Eureka may first list a short-lived process after it has left Rollcall. */
  private static final long RETENTION_NS = TimeUnit.MINUTES.toNanos(10);

  /** The time is the last at which either registry listed the process. */
  private record Sighting(long timeNs, boolean wasInEureka) {}

  private final EurekaClient eureka;

  /**
   * The processes that left Eureka while Rollcall's list was outdated, with the last time of that.
   * They could not deregister, so Rollcall lists them until their TTLs have passed.
   */
  private final Map<String, Long> departures = new ConcurrentHashMap<>();

  /** By service, the processes that Rollcall has listed. */
  private final Map<String, Map<String, Sighting>> processes = new ConcurrentHashMap<>();

  EurekaRegistry(EurekaClient eureka) {
    this.eureka = eureka;
  }

  @Override
  public String reportedName(String serviceId) {
    return serviceId.toUpperCase(Locale.ROOT);
  }

  @Override
  public Difference compare(String serviceId, Collection<Instance> registered, boolean isOutdated) {
    List<InstanceInfo> entries = eureka.getInstancesByVipAddress(serviceId, false);
    Set<String> listed = new HashSet<>();
    entries.forEach(entry -> listed.add(processOf(entry.getMetadata())));
    Map<String, Sighting> known = remember(serviceId, registered, listed);
    long nowNs = System.nanoTime();
    departures.values().removeIf(timeNs -> nowNs - timeNs > RETENTION_NS);
    listed.forEach(departures::remove);
    List<Instance> departed = new ArrayList<>();
    Set<String> addresses = new HashSet<>();
    for (Instance one : registered) {
      String process = processOf(one.metadata());
      Sighting sighting = known.get(process);
      if (isOutdated && sighting != null && sighting.wasInEureka && !listed.contains(process)) {
        departures.put(process, nowNs);
      }
      if (departures.containsKey(process)) {
        departed.add(one);
      } else {
        addresses.add(one.host() + " " + one.port());
      }
    }
    List<ServiceInstance> added = new ArrayList<>();
    for (InstanceInfo entry : entries) {
      var one = new EurekaServiceInstance(entry);
      if (!known.containsKey(processOf(entry.getMetadata()))
          && !addresses.contains(one.getHost() + " " + one.getPort())
          && !addresses.contains(entry.getIPAddr() + " " + one.getPort())) {
        added.add(one);
      }
    }
    return new Difference(added, departed);
  }

  /** Stores no empty map, because any number of names may be looked up. */
  private Map<String, Sighting> remember(
      String serviceId, Collection<Instance> registered, Set<String> listed) {
    long nowNs = System.nanoTime();
    Map<String, Sighting> stored =
        processes.compute(
            RollcallDiscoveryClient.toLabel(serviceId),
            (_, before) -> {
              Map<String, Sighting> known = new HashMap<>(before == null ? Map.of() : before);
              for (Instance one : registered) {
                known.compute(
                    processOf(one.metadata()),
                    (_, last) -> new Sighting(nowNs, last != null && last.wasInEureka));
              }
              known.remove("");
              listed.forEach(process -> known.replace(process, new Sighting(nowNs, true)));
              known.values().removeIf(last -> nowNs - last.timeNs > RETENTION_NS);
              return known.isEmpty() ? null : known;
            });
    return stored == null ? Map.of() : stored;
  }

  /** Is empty for an application that uses only one registry. */
  private static String processOf(Map<String, String> metadata) {
    return metadata.getOrDefault(EurekaProperties.PROCESS_KEY, "");
  }
}
