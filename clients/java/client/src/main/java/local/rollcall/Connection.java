package local.rollcall;

import io.grpc.ConnectivityState;
import io.grpc.ManagedChannel;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicLong;

/** A channel to one node. It shuts down once it is retired and no registration holds it. */
final class Connection {
  final String endpoint;
  final ManagedChannel channel;
  final AtomicLong membershipIndex = new AtomicLong();

  private final Set<Runnable> holders = new HashSet<>();
  private boolean isObserved;
  private boolean isRetired;

  Connection(String endpoint, ManagedChannel channel) {
    this.endpoint = endpoint;
    this.channel = channel;
  }

  /** The hold ends, and the holder runs, when the TCP connection closes. */
  synchronized void hold(Runnable holder) {
    holders.add(holder);
    // gRPC cannot remove a callback, so the holders share one.
    if (!isObserved) {
      isObserved = true;
      channel.notifyWhenStateChanged(
          ConnectivityState.READY, () -> Tasks.daemon("closed", this::notifyHolders).start());
    }
  }

  synchronized boolean isHeldBy(Runnable holder) {
    return holders.contains(holder);
  }

  synchronized void release(Runnable holder) {
    holders.remove(holder);
    shutDownIfUnused();
  }

  /** Open calls continue. */
  synchronized void retire() {
    isRetired = true;
    shutDownIfUnused();
  }

  private void notifyHolders() {
    List<Runnable> ended;
    synchronized (this) {
      isObserved = false;
      ended = List.copyOf(holders);
      ended.forEach(this::release);
    }
    ended.forEach(Runnable::run);
  }

  private void shutDownIfUnused() {
    if (isRetired && holders.isEmpty()) {
      channel.shutdown();
    }
  }
}
