package local.rollcall;

import com.google.common.net.HostAndPort;
import java.util.List;
import java.util.Map;
import rollcall.client.Wire;

/** One address of a service. Its weight reflects traffic splits. */
public record Instance(
    String service,
    String id,
    String host,
    int port,
    Map<String, Integer> ports,
    int weight,
    String version,
    String region,
    String zone,
    List<String> tags,
    Map<String, String> metadata) {
  static Instance of(Wire.Instance record, String portName) {
    return new Instance(
        record.getServiceName(),
        record.getInstanceId(),
        record.getHost(),
        portName.isEmpty() ? record.getPort() : record.getPortsOrDefault(portName, 0),
        record.getPortsMap(),
        record.getWeight(),
        record.getVersion(),
        record.getRegion(),
        record.getZone(),
        record.getTagsList(),
        record.getMetadataMap());
  }

  /** Returns host:port, with brackets around an IPv6 address. */
  public String address() {
    return HostAndPort.fromParts(host, port).toString();
  }
}
