package local.rollcall;

import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;

/** What calls have learned about one generation of an instance. Its service's lock guards it. */
final class Endpoint {
  /** For this long, a response or a connection shows that the instance is reachable. */
  static final long REACHABLE_MS = 250;

  private static final Executor PROBES =
      Executors.newCachedThreadPool(task -> Tasks.daemon("probe", task));

  final Breaker breaker = new Breaker();
  final long generation;
  String subset = "";

  /** Numbers the attempts on this instance. */
  long selections;

  /** The highest number of an attempt that has passed its probe or received a response. */
  long lastAccepted;

  /** Whether the latest connection of a call was refused or unreachable. */
  boolean hasRefused;

  boolean hasCrashed;

  /** Whether the last probe was refused. */
  volatile boolean isRefusing;

  /** The requests that it has lost because of its load; negative for those that it has gained. */
  int credit;

  private final String host;
  private final int port;
  private volatile long reachableUntilMs = Long.MIN_VALUE;
  private CompletableFuture<Outcome> probe;

  Endpoint(Instance instance, long generation) {
    host = instance.host();
    port = instance.port();
    this.generation = generation;
  }

  boolean isReachable() {
    return Tasks.nowMs() < reachableUntilMs;
  }

  void setReachable(boolean reachable) {
    reachableUntilMs = reachable ? Tasks.nowMs() + REACHABLE_MS : Long.MIN_VALUE;
  }

  /** Tests whether the instance accepts a TCP connection. Concurrent calls share one. */
  CompletableFuture<Outcome> probe(long timeoutMs) {
    if (probe == null || probe.isDone()) {
      probe = CompletableFuture.supplyAsync(() -> connect(timeoutMs), PROBES);
    }
    return probe;
  }

  private Outcome connect(long timeoutMs) {
    try (Socket socket = new Socket()) {
      socket.connect(new InetSocketAddress(host, port), (int) Math.max(1, timeoutMs));
      setReachable(true);
      isRefusing = false;
      return Outcome.SUCCEEDED;
    } catch (IOException e) {
      isRefusing = e instanceof ConnectException;
      return e instanceof SocketTimeoutException ? Outcome.SLOW_TO_CONNECT : Outcome.UNREACHABLE;
    }
  }
}
