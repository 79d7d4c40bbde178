package local.rollcall;

import com.google.common.net.HostAndPort;
import com.google.protobuf.MessageLite;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status.Code;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.ChannelOption;
import io.grpc.netty.shaded.io.netty.handler.ssl.SslContext;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import rollcall.client.Wire;

/**
 * Keeps one connection for new calls, and replaces it with one to the next node when a call fails.
 * The balancing of gRPC would stay with a frozen or partitioned node, which remains connected.
 */
final class Nodes {
  /** A node reports a missing quorum within 2 s, so one that takes longer than this is stuck. */
  static final long ATTEMPT_MS = 3000;

  private static final int CONNECT_MS = 2000;

  final Credentials credentials;
  final List<String> configured;
  volatile boolean isUnavailable;
  private final AtomicReference<Members> members = new AtomicReference<>(Members.UNKNOWN);
  private final Set<ManagedChannel> channels = ConcurrentHashMap.newKeySet();
  private volatile int addressesPerName = 1;
  private CompletableFuture<Connection> current;
  private boolean closed;

  // Only one dial runs at a time, and it owns these.
  private final List<InetAddress> untried = new ArrayList<>();
  private int position = -1;
  private String endpoint;

  Nodes(Config config) {
    configured = config.orderedEndpoints();
    credentials = new Credentials(config);
  }

  /** Returns the number of attempts that reach every node. */
  int count() {
    return endpoints().size() * addressesPerName;
  }

  private List<String> endpoints() {
    List<String> all = new ArrayList<>(configured);
    members.get().addresses().stream().filter(one -> !configured.contains(one)).forEach(all::add);
    return all;
  }

  <R extends MessageLite> R call(Rpc<R> rpc, long timeoutMs) {
    // Leaves time for a second node.
    return call(rpc, timeoutMs, Math.clamp(timeoutMs / 2, 1000, ATTEMPT_MS));
  }

  <R extends MessageLite> R call(Rpc<R> rpc, long timeoutMs, long attemptMs) {
    return call(rpc, timeoutMs, attemptMs, _ -> {});
  }

  /** Retries on one node after another, until one accepts or rejects the call. */
  <R extends MessageLite> R call(
      Rpc<R> rpc, long timeoutMs, long attemptMs, Consumer<Connection> onSuccess) {
    long deadlineMs = Tasks.nowMs() + timeoutMs;
    int denials = 0;
    for (int failures = 0; ; failures++) {
      Connection node = null;
      try {
        node = acquire(deadlineMs - Tasks.nowMs());
        R response =
            rpc.attempt(
                node.channel,
                credentials.headers(),
                Math.min(attemptMs, deadlineMs - Tasks.nowMs()));
        onSuccess.accept(node);
        if (response instanceof Wire.HeartbeatResponse heartbeat) {
          learnMembers(node, heartbeat.getMembershipIndex());
        }
        isUnavailable = false;
        if (failures > configured.size()) {
          Rollcall.LOG.log(Level.INFO, "the registry is available again");
        }
        return response;
      } catch (RollcallException e) {
        if (Thread.currentThread().isInterrupted()) {
          throw e;
        }
        // New connections would add to the load of a cluster that is at a limit.
        if (e.dependsOnNode() && e.code != Code.RESOURCE_EXHAUSTED) {
          failOver(node);
        }
        // A node with a wrong clock rejects valid tokens.
        if (e.isRejection() && (e.code != Code.UNAUTHENTICATED || ++denials >= count())) {
          throw e;
        }
        if (failures == configured.size() && denials == 0) {
          isUnavailable = true;
          Rollcall.LOG.log(
              Level.WARNING, "the registry is unavailable, retrying: " + e.getMessage());
        }
        Tasks.sleep(Math.min(Tasks.backoffMs(failures, 1000), deadlineMs - Tasks.nowMs()));
        if (Tasks.nowMs() >= deadlineMs) {
          throw e;
        }
      }
    }
  }

  Connection acquire(long timeoutMs) {
    try {
      return connection().get(timeoutMs, TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      throw new RollcallException(Code.UNAVAILABLE, e.getCause().getMessage());
    } catch (TimeoutException _) {
      throw new RollcallException(Code.DEADLINE_EXCEEDED, "no connection to " + configured);
    } catch (InterruptedException _) {
      throw RollcallException.interrupted();
    }
  }

  private synchronized CompletableFuture<Connection> connection() {
    requireOpen();
    if (current == null || current.isCompletedExceptionally()) {
      // A name lookup has no timeout and ignores interrupts, so it gets its own thread.
      current =
          CompletableFuture.supplyAsync(this::dialNext, task -> Tasks.daemon("dial", task).start());
    }
    return current;
  }

  private void requireOpen() {
    if (closed) {
      throw new RollcallException(Code.FAILED_PRECONDITION, "the client is closed");
    }
  }

  private Connection dialNext() {
    NettyChannelBuilder builder =
        NettyChannelBuilder.forAddress(nextAddress())
            // An authority may not contain the underscores of some container names.
            .overrideAuthority(endpoint.replace('_', '-'))
            .withOption(ChannelOption.CONNECT_TIMEOUT_MILLIS, CONNECT_MS)
            .maxInboundMessageSize(64 << 20)
            .disableRetry()
            // This turns the timeout off. See HeartbeatConnection.
            .idleTimeout(Long.MAX_VALUE, TimeUnit.DAYS)
            .directExecutor();
    SslContext tls = credentials.tls();
    ManagedChannel channel;
    synchronized (this) {
      requireOpen();
      channel = (tls == null ? builder.usePlaintext() : builder.sslContext(tls)).build();
      channels.removeIf(ManagedChannel::isTerminated);
      channels.add(channel);
    }
    try {
      // A learned address may lead anywhere from this host, so it gets no token before this check.
      if (!configured.contains(endpoint)
          && !members.get().isOwn(Rpc.STATUS.attempt(channel, new Metadata(), CONNECT_MS))) {
        throw new RollcallException(Code.UNAVAILABLE, endpoint + " belongs to another cluster");
      }
    } catch (RollcallException e) {
      channel.shutdownNow();
      throw e;
    }
    return new Connection(endpoint, channel);
  }

  private InetSocketAddress nextAddress() {
    if (untried.isEmpty()) {
      List<String> all = endpoints();
      position = (position + 1) % all.size();
      endpoint = all.get(position);
      try {
        Collections.addAll(
            untried, InetAddress.getAllByName(HostAndPort.fromString(endpoint).getHost()));
      } catch (UnknownHostException e) {
        throw new RollcallException(Code.UNAVAILABLE, "cannot resolve " + e.getMessage());
      }
      Collections.shuffle(untried);
      addressesPerName = Math.max(addressesPerName, untried.size());
    }
    return new InetSocketAddress(untried.removeFirst(), HostAndPort.fromString(endpoint).getPort());
  }

  /** Sends new calls to the next node, unless they have left this one. Open calls continue. */
  synchronized void failOver(Connection node) {
    if (node != null
        && current != null
        && current.isDone()
        && !current.isCompletedExceptionally()
        && current.join() == node) {
      current = null;
      node.retire();
    }
  }

  /** Reads the members in the background, if the node has reported a new membership index. */
  void learnMembers(Connection node, long index) {
    if (index != 0 && node.membershipIndex.getAndSet(index) != index) {
      Tasks.daemon("members", () -> readMembers(node)).start();
    }
  }

  private void readMembers(Connection reporter) {
    try {
      // A connection that only serves its open streams accepts no call.
      Connection node = reporter.channel.isShutdown() ? acquire(ATTEMPT_MS) : reporter;
      Wire.StatusResponse status =
          Rpc.STATUS.attempt(node.channel, credentials.headers(), ATTEMPT_MS);
      members.updateAndGet(known -> known.update(status, configured.contains(node.endpoint)));
    } catch (RollcallException _) {
      // The next message causes a retry.
      reporter.membershipIndex.set(0);
    }
  }

  /** Allows the cancellations of streams to be sent, because a broken connection delays drains. */
  void close() {
    synchronized (this) {
      closed = true;
    }
    channels.forEach(ManagedChannel::shutdown);
    long deadlineMs = Tasks.nowMs() + 500;
    try {
      for (ManagedChannel channel : channels) {
        channel.awaitTermination(deadlineMs - Tasks.nowMs(), TimeUnit.MILLISECONDS);
      }
    } catch (InterruptedException _) {
      Thread.currentThread().interrupt();
    }
    channels.forEach(ManagedChannel::shutdownNow);
  }
}
