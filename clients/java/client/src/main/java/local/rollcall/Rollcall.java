package local.rollcall;

import com.google.common.collect.MapMaker;
import com.google.common.collect.Maps;
import com.google.common.hash.Hashing;
import com.google.common.net.InetAddresses;
import com.google.common.util.concurrent.Uninterruptibles;
import java.lang.System.Logger;
import java.net.InetAddress;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.time.Duration;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509ExtendedTrustManager;
import javax.net.ssl.X509TrustManager;
import rollcall.client.Wire;

/**
 * A client of a Rollcall cluster. One is enough for a process. It fails over between nodes and
 * outlasts an outage. It is thread-safe, as are its registrations and services.
 */
public final class Rollcall implements AutoCloseable {
  static final Logger LOG = System.getLogger("local.rollcall");

  private final String namespace;
  private final Nodes nodes;
  private final Set<Registration> registrations = ConcurrentHashMap.newKeySet();
  private final Watch.Shared shared;

  /** A service stays for as long as its watch runs or the application refers to it. */
  private final Map<String, Service> watches = new MapMaker().weakValues().makeMap();

  private volatile Set<String> savedNames;
  private volatile long saveNamesAtMs;
  private boolean closing;
  private boolean closed;

  /** Takes all settings from the ROLLCALL_* environment variables. */
  public Rollcall() {
    this(new Config());
  }

  /** Connects on first use. An invalid setting is an {@link IllegalArgumentException}. */
  public Rollcall(Config config) {
    namespace = config.get("NAMESPACE", "default");
    nodes = new Nodes(config);
    shared = new Watch.Shared(nodes, new Cache(config.get("CACHE_FILE", "")), new AtomicInteger());
  }

  /** Registers an instance in the background. Call it once the port accepts connections. */
  public synchronized Registration register(Definition definition) {
    if (closing) {
      throw new IllegalStateException("the client is closed");
    }
    var registration =
        new Registration(new Lease(nodes, namespace, definition), registrations::remove);
    registrations.add(registration);
    registration.start();
    return registration;
  }

  /**
   * Returns the host that a registration would get. Waits for the registry for at most 5 s.
   *
   * @param host as for {@link Definition#host}, or empty
   * @param bound the address on which the server listens, or null for all
   * @throws RollcallException if that is loopback, and the registry is on another host
   */
  public String advertisedHost(String host, InetAddress bound) {
    return AdvertisedHost.predict(nodes, host, bound);
  }

  /** Returns whether a call has failed at every configured node, and none has succeeded since. */
  public boolean isUnavailable() {
    return nodes.isUnavailable;
  }

  /** Watches every instance of a service. */
  public Service watch(String service) {
    return watch(new Query(service));
  }

  /** Watches in the background. Equal queries share one watch. */
  public synchronized Service watch(Query query) {
    if (closed) {
      throw new IllegalStateException("the client is closed");
    }
    Wire.Selector selector = query.selector.setNamespace(namespace).build();
    String name = namespace + "/" + selector.getServices(0);
    Service service =
        watches.computeIfAbsent(
            query.key(namespace),
            key ->
                new Service(
                    name, query.port, own -> new Watch(shared, selector, key, own).start()));
    service.touch();
    return service;
  }

  /** Reads the names of the services, or throws a {@link RollcallException}. */
  public List<String> services(Duration timeout) {
    return List.copyOf(readCatalog(timeout).keySet());
  }

  /**
   * Like {@link #services}, with a value for each name that changes with its instances. Until the
   * registry has responded once, the names may come from the cache file.
   */
  public Map<String, Long> catalog(Duration timeout) {
    String key = "java-services " + namespace;
    try {
      Map<String, Long> catalog = readCatalog(timeout);
      if (!catalog.keySet().equals(savedNames) || Tasks.nowMs() >= saveNamesAtMs) {
        saveNamesAtMs = Tasks.nowMs() + Watch.SAVE_MS;
        savedNames = Set.copyOf(catalog.keySet());
        shared.cache().save(key, Instant.now(), List.copyOf(savedNames));
      }
      return catalog;
    } catch (RollcallException e) {
      if (e.isRejection() || savedNames != null) {
        throw e;
      }
      var saved = shared.cache().load(key, String[].class).orElseThrow(() -> e);
      return Maps.toMap(saved.list(), _ -> 0L);
    }
  }

  private Map<String, Long> readCatalog(Duration timeout) {
    long deadlineMs = Tasks.nowMs() + Tasks.toMs(timeout);
    Map<String, Long> catalog = new LinkedHashMap<>();
    var request = Wire.ListServicesRequest.newBuilder().setNamespace(namespace);
    do {
      var rpc =
          new Rpc<>(
              "Registry/ListServices",
              request.build(),
              Wire.ListServicesResponse.getDefaultInstance());
      var page = nodes.call(rpc, deadlineMs - Tasks.nowMs());
      for (Wire.ServiceSummary summary : page.getServicesList()) {
        // The bytes include the fields that wire.proto omits, such as the service's revision.
        long digest = Hashing.sha256().hashBytes(summary.toByteArray()).asLong();
        catalog.put(summary.getServiceName(), digest);
      }
      request.setPageToken(page.getNextPageToken());
    } while (!request.getPageToken().isEmpty());
    return catalog;
  }

  /**
   * Returns a trust manager for HTTPS calls to instances. It accepts a certificate for the called
   * address, or for the name of the service that has an open pick at that address.
   *
   * @param trusted the CAs, or null for those of the JVM
   */
  public X509TrustManager trustManager(KeyStore trusted) throws GeneralSecurityException {
    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(trusted);
    var standard = (X509ExtendedTrustManager) factory.getTrustManagers()[0];
    return new ServiceTrustManager(standard, this::calledAt);
  }

  private List<String> calledAt(String host, int port) {
    return watches.values().stream()
        .flatMap(service -> service.called().stream())
        .filter(one -> one.port() == port && canonical(one.host()).equals(canonical(host)))
        .map(Instance::service)
        .toList();
  }

  /** Libraries spell an IPv6 address in different ways. */
  private static Object canonical(String host) {
    String bare = host.replaceAll("[\\[\\]]|%.*", "").toLowerCase(Locale.ROOT);
    return InetAddresses.isInetAddress(bare) ? InetAddresses.forString(bare) : bare;
  }

  /** Deregisters and drains the remaining instances, for at most 15 s, and ends all watches. */
  @Override
  public void close() {
    synchronized (this) {
      closing = true;
    }
    List<Thread> drains =
        registrations.stream().map(one -> Tasks.daemon("drain", one::close)).toList();
    drains.forEach(Thread::start);
    drains.forEach(Uninterruptibles::joinUninterruptibly);
    // Watches end last, because the requests that are served during a drain may need them.
    synchronized (this) {
      closed = true;
      watches.values().forEach(Service::close);
    }
    shared.cache().flush();
    nodes.close();
  }
}
