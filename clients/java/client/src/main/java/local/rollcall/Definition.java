package local.rollcall;

import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import rollcall.client.Wire;

/** An instance to register. The registry validates its fields. */
public final class Definition {
  final Wire.Instance.Builder record = Wire.Instance.newBuilder();
  final InetAddress bound;
  final boolean describesSocket;

  /** Describes a server that listens on all addresses. */
  public Definition(String service, int port) {
    this(service, new InetSocketAddress(port), false);
  }

  /** Describes a server by its socket. Loopback is rejected if the registry is on another host. */
  public Definition(String service, InetSocketAddress address) {
    this(service, address, !address.isUnresolved());
  }

  private Definition(String service, InetSocketAddress address, boolean describesSocket) {
    this.describesSocket = describesSocket;
    bound = address.getAddress();
    record
        .setServiceName(service)
        .setPort(address.getPort())
        .setTtlMs(30_000)
        .setLifecycle(Wire.Instance.Lifecycle.SERVING);
  }

  /** Sets an id that is unique in the namespace. Default: service-host-port- and 8 hex digits. */
  public Definition id(String id) {
    record.setInstanceId(id);
    return this;
  }

  /** Sets the host. Default, also for a wildcard: the address on the route to the registry. */
  public Definition host(String host) {
    record.setHost(host);
    return this;
  }

  /** Adds named ports. */
  public Definition ports(Map<String, Integer> ports) {
    record.putAllPorts(ports);
    return this;
  }

  /**
   * Sets the relative share of traffic. Default: 100.
   *
   * @throws IllegalArgumentException for 0, which would not stop traffic
   */
  public Definition weight(int weight) {
    if (weight == 0) {
      throw new IllegalArgumentException(
          "weight: 0 is not allowed: omit it for the default of 100;"
              + " to stop traffic, set the status to DRAINING or STARTING");
    }
    record.setWeight(weight);
    return this;
  }

  /** Sets the version, by which traffic can be split. */
  public Definition version(String version) {
    record.setVersion(version);
    return this;
  }

  /** Sets the region. */
  public Definition region(String region) {
    record.setRegion(region);
    return this;
  }

  /** Sets the zone. */
  public Definition zone(String zone) {
    record.setZone(zone);
    return this;
  }

  /** Adds tags. */
  public Definition tags(List<String> tags) {
    record.addAllTags(tags);
    return this;
  }

  /** Adds metadata. */
  public Definition metadata(Map<String, String> metadata) {
    record.putAllMetadata(metadata);
    return this;
  }

  /** Sets the time without a heartbeat after which the instance expires. Default: 30 s. */
  public Definition ttl(Duration ttl) {
    record.setTtlMs(millis(ttl));
    return this;
  }

  /**
   * Sets how long callers hold their requests for a successor, if this is the last instance when it
   * drains, deregisters or crashes. A crash gets at most 10 s of it. With 0, they fail at once.
   * Default: 30 s.
   *
   * @throws IllegalArgumentException unless it is from 0 to 1 h
   */
  public Definition restartTimeout(Duration timeout) {
    long ms = Tasks.toMs(timeout);
    if (timeout.isNegative() || ms > RestartWait.MAX_TIMEOUT_MS) {
      throw new IllegalArgumentException("invalid restart timeout of " + ms + " ms: use 0 to 1 h");
    }
    record.putMetadata(RestartWait.TIMEOUT_KEY, Long.toString(ms));
    return this;
  }

  /** Sets the initial status. Default: SERVING. */
  public Definition status(Lifecycle status) {
    record.setLifecycle(status.toWire());
    return this;
  }

  /** Adds a health check. */
  public Definition check(Check check) {
    record.addChecks(check.record);
    return this;
  }

  /** Maps a duration that is out of range to one that the registry rejects; 0 would mean unset. */
  static int millis(Duration duration) {
    return (int) Math.clamp(Tasks.toMs(duration), 1, 0xffffffffL);
  }
}
