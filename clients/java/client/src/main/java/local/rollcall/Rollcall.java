package local.rollcall;

import com.google.common.util.concurrent.Uninterruptibles;
import java.lang.System.Logger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import rollcall.client.Wire;

/**
 * A client of a Rollcall cluster. One is enough for a process. It fails over between nodes and
 * outlasts an outage. It is thread-safe, as are its registrations and services.
 */
public final class Rollcall implements AutoCloseable {
  static final Logger LOG = System.getLogger("local.rollcall");

  private record WatchKey(Wire.Selector selector, String port) {}

  private final String namespace;
  private final Nodes nodes;
  private final Set<Registration> registrations = ConcurrentHashMap.newKeySet();
  private final Map<WatchKey, Watch> watches = new HashMap<>();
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

  /** Watches every instance of a service. */
  public Service watch(String service) {
    return watch(new Query(service));
  }

  /** Watches in the background until the client is closed. Equal queries share one watch. */
  public synchronized Service watch(Query query) {
    if (closed) {
      throw new IllegalStateException("the client is closed");
    }
    return watches.computeIfAbsent(
            new WatchKey(query.selector.setNamespace(namespace).build(), query.port),
            key -> new Watch(nodes, key.selector, key.port).start())
        .service;
  }

  /** Reads the names of the services, or throws a {@link RollcallException}. */
  public List<String> services(Duration timeout) {
    long deadlineMs = Tasks.nowMs() + Tasks.toMs(timeout);
    List<String> names = new ArrayList<>();
    var request = Wire.ListServicesRequest.newBuilder().setNamespace(namespace);
    do {
      var rpc =
          new Rpc<>(
              "Registry/ListServices",
              request.build(),
              Wire.ListServicesResponse.getDefaultInstance());
      var page = nodes.call(rpc, deadlineMs - Tasks.nowMs());
      page.getServicesList().forEach(service -> names.add(service.getServiceName()));
      request.setPageToken(page.getNextPageToken());
    } while (!request.getPageToken().isEmpty());
    return List.copyOf(names);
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
      watches.values().forEach(Watch::close);
    }
    nodes.close();
  }
}
