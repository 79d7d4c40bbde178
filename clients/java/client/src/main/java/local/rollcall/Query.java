package local.rollcall;

import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import rollcall.client.Wire;

/** Selects instances of a service. All conditions must match. */
public final class Query {
  final Wire.Selector.Builder selector = Wire.Selector.newBuilder();
  String port = "";

  /** Selects every instance. */
  public Query(String service) {
    selector.addServices(service);
  }

  /** Requires a version. */
  public Query version(String version) {
    selector.setVersion(version);
    return this;
  }

  /** Requires a region. */
  public Query region(String region) {
    selector.setRegion(region);
    return this;
  }

  /** Requires a zone. */
  public Query zone(String zone) {
    selector.setZone(zone);
    return this;
  }

  /** Requires tags. */
  public Query tags(List<String> tags) {
    selector.addAllTags(tags);
    return this;
  }

  /** Requires metadata. */
  public Query metadata(Map<String, String> metadata) {
    selector.putAllMetadata(metadata);
    return this;
  }

  /** Requires a named port, and makes it the port of each instance. */
  public Query port(String name) {
    port = Objects.requireNonNull(name, "port");
    return this;
  }

  /** Is the same for equal queries, and names their entry in the cache file. */
  String key(String namespace) {
    var sorted = selector.build().toBuilder().setNamespace(namespace).clearMetadata();
    sorted.putAllMetadata(new TreeMap<>(selector.getMetadataMap()));
    return "java " + Base64.getEncoder().encodeToString(sorted.build().toByteArray()) + " " + port;
  }
}
