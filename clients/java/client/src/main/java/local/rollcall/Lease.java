package local.rollcall;

import io.grpc.Status.Code;
import java.lang.System.Logger.Level;
import java.net.InetAddress;
import java.util.UUID;
import rollcall.client.Wire;

/** The calls that create, renew and remove one instance. One thread at a time may make them. */
final class Lease {
  /** An unavailable registry must not use up the time that a supervisor allows for a shutdown. */
  private static final long REMOVAL_MS = 5000;

  private static final int MAX_ID_LENGTH = 128;

  volatile Wire.Instance record;
  volatile long generation;
  volatile boolean fenced;
  long intervalMs = 5000;
  final HeartbeatConnection connection = new HeartbeatConnection();
  private final Nodes nodes;
  private final InetAddress bound;
  private final boolean describesSocket;
  private long lifecycleRevision;

  /** The instance lives and dies with this process. */
  private boolean isSelf;

  /** A Register call has not succeeded, but may have been applied. */
  private boolean unconfirmed;

  Lease(Nodes nodes, String namespace, Definition definition) {
    this.nodes = nodes;
    record = definition.record.build().toBuilder().setNamespace(namespace).build();
    bound = definition.bound;
    describesSocket = definition.describesSocket;
    ClientName.noteRegistration(record.getServiceName());
  }

  /** Sends a heartbeat, and registers the instance if the registry does not have it. */
  void renew() {
    if (generation == 0) {
      register();
      return;
    }
    confirm(Tasks.FOREVER_MS);
    var beat =
        Wire.Beat.newBuilder()
            .setNamespace(record.getNamespace())
            .setInstanceId(record.getInstanceId())
            .setGeneration(generation)
            .setSelfRegistered(isSelf);
    var rpc =
        new Rpc<>(
            "Registry/Heartbeat",
            Wire.HeartbeatRequest.newBuilder().addBeats(beat).build(),
            Wire.HeartbeatResponse.getDefaultInstance());
    // Allows for WAN latency, but leaves a frozen node within a short TTL.
    long attemptMs = Math.clamp(intervalMs, 1000, Nodes.ATTEMPT_MS);
    var response = nodes.call(rpc, Tasks.FOREVER_MS, attemptMs, connection::keep);
    for (var failure : response.getFailuresList()) {
      fenced = failure.getReason() == Wire.BeatFailure.Reason.FENCED;
      if (!fenced) {
        recallLifecycle();
        register();
        Rollcall.LOG.log(
            Level.WARNING,
            "registered " + record.getInstanceId() + " again, because the registry had lost it");
      }
    }
  }

  private void register() {
    String host = AdvertisedHost.choose(nodes, record.getHost(), bound);
    String id = record.getInstanceId().isEmpty() ? generateId(host) : record.getInstanceId();
    Wire.Instance instance;
    synchronized (this) {
      instance = record = record.toBuilder().setHost(host).setInstanceId(id).build();
    }
    isSelf = (describesSocket && AdvertisedHost.isOwn(bound)) || AdvertisedHost.isOwn(host);
    var request =
        Wire.RegisterRequest.newBuilder()
            .setInstance(instance)
            .setRequestId(requestId())
            .setSelfRegistered(isSelf);
    unconfirmed = true;
    var response =
        nodes.call(
            new Rpc<>(
                "Registry/Register", request.build(), Wire.RegisterResponse.getDefaultInstance()),
            Tasks.FOREVER_MS,
            Nodes.ATTEMPT_MS,
            connection::keep);
    unconfirmed = false;
    generation = response.getGeneration();
    intervalMs = Math.max(100, response.getHeartbeatIntervalMs());
  }

  private String generateId(String host) {
    String prefix = record.getServiceName() + "-" + host;
    String suffix = "-" + record.getPort() + "-" + requestId().substring(0, 8);
    return prefix.substring(0, Math.min(prefix.length(), MAX_ID_LENGTH - suffix.length())) + suffix;
  }

  /** Sets the status of later registrations. Any thread may call this. */
  synchronized void prepareStatus(Lifecycle status) {
    record = record.toBuilder().setLifecycle(status.toWire()).build();
    // Until the write is applied, no record from the journal may override it.
    lifecycleRevision = Long.MAX_VALUE;
  }

  void sendStatus(Lifecycle status) {
    var request =
        Wire.SetStatusRequest.newBuilder()
            .setNamespace(record.getNamespace())
            .setInstanceId(record.getInstanceId())
            .setGeneration(generation)
            .setStatus(status.status)
            .setRequestId(requestId());
    var rpc =
        new Rpc<>(
            "Registry/SetStatus", request.build(), Wire.SetStatusResponse.getDefaultInstance());
    // A write that cannot commit must not hold up the heartbeats.
    long revision = nodes.call(rpc, Math.max(1000, intervalMs)).getRevision();
    synchronized (this) {
      lifecycleRevision = revision;
    }
  }

  /** An instance that an operator has drained must not return to rotation. */
  private void recallLifecycle() {
    var request =
        Wire.HistoryRequest.newBuilder()
            .setNamespace(record.getNamespace())
            .setInstanceId(record.getInstanceId())
            .setPageSize(1);
    var rpc =
        new Rpc<>("Registry/History", request.build(), Wire.HistoryResponse.getDefaultInstance());
    try {
      for (var entry : nodes.call(rpc, Nodes.ATTEMPT_MS).getEntriesList()) {
        Wire.Instance lost = entry.getChange().getInstance();
        synchronized (this) {
          if (lost.getGeneration() == generation && lost.getRevision() > lifecycleRevision) {
            record = record.toBuilder().setLifecycleValue(lost.getLifecycleValue()).build();
          }
        }
      }
    } catch (RollcallException _) {
      // Without the journal, the last status that this process has set applies.
    }
  }

  /** Adopts the generation that a Register call with an unknown outcome has created. */
  private void confirm(long timeoutMs) {
    if (!unconfirmed) {
      return;
    }
    Wire.Instance found = read(timeoutMs);
    if (found.getServiceName().equals(record.getServiceName())
        && found.getHost().equals(record.getHost())
        && found.getPort() == record.getPort()) {
      generation = found.getGeneration();
    }
    unconfirmed = false;
  }

  /** Returns the record that has the instance's id, or an empty one. Any thread may call this. */
  Wire.Instance read(long timeoutMs) {
    var request =
        Wire.GetInstanceRequest.newBuilder()
            .setNamespace(record.getNamespace())
            .setInstanceId(record.getInstanceId());
    var rpc =
        new Rpc<>(
            "Registry/GetInstance", request.build(), Wire.GetInstanceResponse.getDefaultInstance());
    try {
      return nodes.call(rpc, timeoutMs).getInstance();
    } catch (RollcallException e) {
      if (e.code != Code.NOT_FOUND && e.code != Code.INVALID_ARGUMENT) {
        throw e;
      }
      return Wire.Instance.getDefaultInstance();
    }
  }

  /** Returns whether the drain has completed. */
  boolean remove(long timeoutMs) {
    long startMs = Tasks.nowMs();
    var request =
        Wire.DeregisterRequest.newBuilder()
            .setNamespace(record.getNamespace())
            .setInstanceId(record.getInstanceId())
            .setRequestId(requestId());
    try {
      confirm(REMOVAL_MS);
      // Generation 0 would match the instance of any process.
      if (generation == 0 || fenced) {
        return true;
      }
      // The removal is a call of its own, because a long wait would hide a frozen node.
      nodes.call(
          deregistration(request.setGeneration(generation)), startMs + REMOVAL_MS - Tasks.nowMs());
    } catch (RollcallException e) {
      if (e.isOtherGeneration()) {
        return true;
      }
      throw new RollcallException(
          e.code,
          "the deregistration of "
              + record.getInstanceId()
              + " is unconfirmed, so it may stay listed until its TTL ends: "
              + e.getMessage());
    }
    return drain(
        deregistration(request.setDrain(Wire.Drain.getDefaultInstance())), startMs + timeoutMs);
  }

  private boolean drain(Rpc<Wire.DeregisterResponse> rpc, long deadlineMs) {
    long attemptMs = Registration.DRAIN_TIMEOUT.toMillis() + Nodes.ATTEMPT_MS;
    String blockers = "";
    try {
      while (true) {
        var response = nodes.call(rpc, deadlineMs - Tasks.nowMs(), attemptMs);
        if (response.getWatchersPending() == 0) {
          return true;
        }
        blockers = String.join("; ", response.getBlockersList());
        // A node that shuts down responds early.
        Tasks.sleep(250);
      }
    } catch (RollcallException _) {
      if (!blockers.isEmpty()) {
        Rollcall.LOG.log(
            Level.WARNING, "the drain of " + record.getInstanceId() + " timed out: " + blockers);
      }
      return false;
    }
  }

  private static Rpc<Wire.DeregisterResponse> deregistration(
      Wire.DeregisterRequest.Builder request) {
    return new Rpc<>(
        "Registry/Deregister", request.build(), Wire.DeregisterResponse.getDefaultInstance());
  }

  private static String requestId() {
    return UUID.randomUUID().toString();
  }
}
