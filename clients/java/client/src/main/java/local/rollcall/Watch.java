package local.rollcall;

import io.grpc.Status.Code;
import java.lang.System.Logger.Level;
import java.time.Instant;
import java.util.Base64;
import java.util.HexFormat;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import rollcall.client.Wire;

/** A thread that feeds a service from one stream after another. */
final class Watch {
  private static final int PROGRESS_MS = 2000;
  private static final long STALE_MS = 3000;

  /** A progress message may be 1 s late. */
  private static final long IDLE_MS = 3500;

  /** The wait for a stream's first message, and for each further page of a large one. */
  private static final long PAGE_MS = 6500;

  /** A drain must learn of the new stream from one node before it loses the old one on another. */
  private static final long OVERLAP_MS = 500;

  /** Leaves time to rotate a token. */
  private static final long REJECTION_DELAY_MS = 5000;

  /** How long a registry may neither respond nor refuse before the cache file is used. */
  private static final long RESTORE_MS = 3000;

  /** Keeps the saved age accurate, and restores an entry that a concurrent write has lost. */
  static final long SAVE_MS = 30_000;

  /** Beyond this number, unused watches end. Names may come from untrusted input. */
  private static final int MAX_KEPT = 32;

  /** What the watches of one client share. */
  record Shared(Nodes nodes, Cache cache, AtomicInteger running) {}

  private final Service service;
  private final Shared shared;
  private final String key;
  private final Nodes nodes;
  private final Wire.Selector selector;
  private final String name;
  private final Thread thread;
  private WatchStream active;
  private long saveAtMs = Tasks.nowMs();
  private long moveAtMs = Tasks.nowMs();

  // Of the last complete state.
  private String token = "";
  private long revision;
  private long receivedMs = Tasks.nowMs();

  // Since the last message from a current node.
  private int failures;
  private int denials;
  private Code logged;

  Watch(Shared shared, Wire.Selector selector, String key, Service service) {
    this.shared = shared;
    this.key = key;
    this.service = service;
    nodes = shared.nodes;
    this.selector = selector;
    name = selector.getNamespace() + "/" + selector.getServices(0);
    thread = Tasks.daemon("watch-" + name, this::run);
  }

  /** An interrupt of the returned thread ends the watch. */
  Thread start() {
    thread.start();
    if (shared.cache.isEnabled()) {
      Tasks.later("cache", RESTORE_MS, this::restore);
    }
    return thread;
  }

  private void restore() {
    if (service.peek().isEmpty()) {
      shared.cache.load(key, Instance[].class).ifPresent(service::restore);
    }
  }

  private void run() {
    shared.running.incrementAndGet();
    try {
      while (!thread.isInterrupted()) {
        if (active == null) {
          Thread.sleep(Math.max(0, moveAtMs - Tasks.nowMs()));
        } else {
          read();
        }
        if (Tasks.nowMs() >= moveAtMs) {
          move();
        }
        if (shared.running.get() > MAX_KEPT) {
          service.suspendIfUnused();
        }
      }
    } catch (InterruptedException _) {
      // The client was closed.
    } finally {
      shared.running.decrementAndGet();
    }
  }

  private void read() throws InterruptedException {
    try {
      Wire.WatchResponse message = active.poll(moveAtMs - Tasks.nowMs());
      if (message != null) {
        receive(message);
      }
    } catch (RollcallException e) {
      fail(active.node, e);
      service.detach(active);
      active = null;
    }
  }

  /**
   * Tries the next node. The old stream stays open, so that drains keep waiting for this watcher.
   * It is not read meanwhile, so the new one continues exactly at the token.
   */
  private void move() throws InterruptedException {
    WatchStream old = active;
    WatchStream next = null;
    if (old != null) {
      nodes.failOver(old.node);
    }
    try {
      next = new WatchStream(nodes.acquire(Tasks.FOREVER_MS), request());
      service.attach(next, nodes.credentials.headers());
      Wire.WatchResponse first = next.poll(PAGE_MS);
      if (first == null || (old != null && ageMs(first) > STALE_MS)) {
        throw notCurrent(next);
      }
      if (ageMs(first) > STALE_MS) {
        fail(next.node, notCurrent(next));
      }
      if (old != null) {
        CompletableFuture.delayedExecutor(OVERLAP_MS, TimeUnit.MILLISECONDS, Runnable::run)
            .execute(() -> service.detach(old));
      }
      active = next;
      receive(first);
    } catch (RollcallException e) {
      service.detach(next);
      fail(next == null ? null : next.node, e);
    }
  }

  private Wire.WatchRequest request() {
    var request =
        Wire.WatchRequest.newBuilder()
            .setSelector(selector)
            .setResumeToken(token)
            .setAcknowledges(true)
            .setRequireRead(true)
            .setProgressIntervalMs(PROGRESS_MS);
    if (failures >= nodes.configured.size()) {
      // Without a quorum, a node's local state is better than none.
      request.setRead(Wire.ReadOptions.newBuilder().setConsistency(Wire.Consistency.STALE));
    }
    return request.build();
  }

  private void receive(Wire.WatchResponse message) {
    nodes.learnMembers(active.node, message.getMembershipIndex());
    if (ageMs(message) <= STALE_MS) {
      if (logged != null) {
        Rollcall.LOG.log(Level.INFO, "the watch of " + name + " has resumed");
      }
      failures = 0;
      denials = 0;
      logged = null;
      moveAtMs =
          Tasks.nowMs() + (message.getMore() ? PAGE_MS : IDLE_MS);
    } else if (failures == 0) {
      fail(active.node, notCurrent(active));
    }
    if (message.getReset()) {
      active.inReset = true;
      active.buffer.clear();
    }
    active.buffer.addAll(message.getChangesList());
    if (message.getMore()) {
      return;
    }
    service.update(table -> apply(table, message));
  }

  private void apply(InstanceTable table, Wire.WatchResponse last) {
    service.dropCached();
    final boolean hadHealthy = table.hasHealthy();
    if (active.inReset || active.buffer.isEmpty()) {
      table.policy =
          last.getCallPoliciesCount() == 0
              ? Wire.CallPolicy.getDefaultInstance()
              : last.getCallPolicies(0).getPolicy();
    }
    if (ageMs(last) <= STALE_MS) {
      // A longer gap is an outage.
      table.advance(Math.min(Tasks.nowMs() - receivedMs, IDLE_MS));
    }
    if (active.inReset) {
      service.setMissingPermission(
          last.getUnreadableServicesCount() == 0
              ? ""
              : "the client's grant does not cover "
                  + selector.getServices(0)
                  + ": it needs read:"
                  + name);
      table.retain(
          active.buffer,
          last.getRevision() < revision
              || !clusterOf(last.getResumeToken()).equals(clusterOf(token)));
    }
    if (active.inReset || !active.buffer.isEmpty()) {
      active.buffer.forEach(table::apply);
      table.updateWait(service.restart, hadHealthy);
      active.buffer.clear();
      active.inReset = false;
      active.applied = last.getRevision();
      saveAtMs = Tasks.nowMs();
    }
    Instant confirmed = Instant.now().minusMillis(ageMs(last));
    service.confirm(confirmed);
    if (shared.cache.isEnabled() && Tasks.nowMs() >= saveAtMs) {
      saveAtMs = Tasks.nowMs() + SAVE_MS;
      shared.cache.save(key, confirmed, table.list());
    }
    token = last.getResumeToken();
    revision = last.getRevision();
    receivedMs = Tasks.nowMs();
  }

  /** Records an error, and schedules the next attempt. */
  private void fail(Connection node, RollcallException error) {
    if (error.dependsOnNode()) {
      nodes.failOver(node);
    }
    moveAtMs = Tasks.nowMs() + Tasks.backoffMs(failures++, STALE_MS);
    // This node's clock may be wrong.
    if (thread.isInterrupted()
        || (error.code == Code.UNAUTHENTICATED && ++denials < nodes.count())) {
      return;
    }
    // After a rotation, the first retry already has the new token.
    if (error.isRejection() && failures > 1) {
      moveAtMs = Tasks.nowMs() + REJECTION_DELAY_MS;
    }
    if (error.isRejection()
        ? error.code != logged
        : logged == null && failures > nodes.configured.size()) {
      logged = error.code;
      Rollcall.LOG.log(
          Level.WARNING,
          "the watch of " + name + " failed, keeping the last list: " + error.getMessage());
    }
    service.fail(error);
    if (error.code == Code.UNAUTHENTICATED || error.code == Code.PERMISSION_DENIED) {
      service.dropCached();
      shared.cache.save(key, Instant.now(), null);
    } else if (failures == nodes.count()) {
      restore();
    }
  }

  private static RollcallException notCurrent(WatchStream stream) {
    return new RollcallException(
        Code.UNAVAILABLE, stream.node.endpoint + " has sent no current list");
  }

  private static long ageMs(Wire.WatchResponse message) {
    return Integer.toUnsignedLong(message.getAgeMs());
  }

  /** Returns the cluster's UUID, which every release puts after the first byte of a token. */
  private static String clusterOf(String token) {
    try {
      return HexFormat.of().formatHex(Base64.getUrlDecoder().decode(token), 1, 17);
    } catch (IllegalArgumentException | IndexOutOfBoundsException _) {
      return "";
    }
  }
}
