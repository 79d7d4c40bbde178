package local.rollcall;

import com.google.common.net.HostAndPort;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;

/** The settings of a client. One that is null or empty is read from its environment variable. */
public final class Config {
  private final Map<String, String> values = new HashMap<>();

  /** Sets the nodes, as host:port. Default: ROLLCALL_ENDPOINTS, or those of `rollcall dev`. */
  public Config endpoints(List<String> endpoints) {
    return set("ENDPOINTS", endpoints == null ? null : String.join(",", endpoints));
  }

  /** Sets "random" or "listed". Default: ROLLCALL_ENDPOINT_ORDER, or "random". */
  public Config endpointOrder(String order) {
    return set("ENDPOINT_ORDER", order);
  }

  /** Sets the namespace. Default: ROLLCALL_NAMESPACE, or "default". */
  public Config namespace(String namespace) {
    return set("NAMESPACE", namespace);
  }

  /**
   * Sets a token, or a file that is read for every call. Default: ROLLCALL_TOKEN, or
   * ROLLCALL_TOKEN_FILE.
   */
  public Config token(String tokenOrPath) {
    return set("TOKEN", tokenOrPath);
  }

  /**
   * Enables TLS, or mTLS with a certificate and its PKCS #8 key. Each is PEM text, or a file that
   * is read for every new connection. Default: ROLLCALL_TLS_CA, ROLLCALL_TLS_CERT and
   * ROLLCALL_TLS_KEY.
   */
  public Config tls(String ca, String cert, String key) {
    return set("TLS_CA", ca).set("TLS_CERT", cert).set("TLS_KEY", key);
  }

  /** Sets a file that keeps the lists for a start in an outage. Default: ROLLCALL_CACHE_FILE. */
  public Config cacheFile(String path) {
    return set("CACHE_FILE", path);
  }

  private Config set(String name, String value) {
    values.put(name, value);
    return this;
  }

  String get(String name, String fallback) {
    for (String value : Arrays.asList(values.get(name), System.getenv("ROLLCALL_" + name))) {
      // The env files of containers leave quotes in place.
      String bare = value == null ? "" : value.replaceAll("^[\"'\\s]+|[\"'\\s]+$", "");
      if (!bare.isEmpty()) {
        return bare;
      }
    }
    return fallback;
  }

  List<String> orderedEndpoints() {
    String text = get("ENDPOINTS", "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420");
    List<String> endpoints = Arrays.asList(text.replace(',', ' ').strip().split("\\s+"));
    for (String endpoint : endpoints) {
      if (!isAddress(endpoint)) {
        throw invalid(
            "ENDPOINTS",
            "invalid address \"" + endpoint + "\": use host:port, or [address]:port for IPv6");
      }
    }
    String order = get("ENDPOINT_ORDER", "random");
    if (order.equalsIgnoreCase("random")) {
      Collections.shuffle(endpoints);
    } else if (!order.equalsIgnoreCase("listed")) {
      throw invalid("ENDPOINT_ORDER", "invalid order \"" + order + "\": use random or listed");
    }
    return endpoints;
  }

  static boolean isAddress(String text) {
    try {
      HostAndPort address = HostAndPort.fromString(text);
      return address.getHost().matches("[\\w.:%-]+") && address.getPortOrDefault(0) > 0;
    } catch (IllegalArgumentException _) {
      return false;
    }
  }

  static IllegalArgumentException invalid(String name, String problem) {
    String setting = name.toLowerCase(Locale.ROOT).replace('_', '-');
    return new IllegalArgumentException(setting + " (ROLLCALL_" + name + "): " + problem);
  }
}
