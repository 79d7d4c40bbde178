package local.rollcall.spring;

import org.springframework.boot.context.properties.bind.Binder;

/** Where Actuator is served: below the prefix of its server, and then below its own base path. */
record HealthPath(String prefix, String base, String health) {
  static HealthPath of(Binder binder, boolean hasOwnPort, boolean isServlet) {
    String application =
        isServlet
            ? segment(binder, "server.servlet.context-path", "")
                + segment(binder, "spring.mvc.servlet.path", "")
            : segment(binder, "spring.webflux.base-path", "");
    return new HealthPath(
        hasOwnPort ? segment(binder, "management.server.base-path", "") : application,
        segment(binder, "management.endpoints.web.base-path", "actuator"),
        segment(binder, "management.endpoints.web.path-mapping.health", "health"));
  }

  /** Adds the prefix to a path of the health endpoint that lacks it. Null means that endpoint. */
  String resolve(String path) {
    if (path == null) {
      return prefix + base + health;
    }
    boolean isHealth = (path + "/").startsWith(base + health + "/");
    return isHealth && !path.startsWith(prefix + "/") ? prefix + path : path;
  }

  /** Returns the path of the readiness group, as a value for check-path. */
  String readiness() {
    return base + health + "/readiness";
  }

  /** Returns whether a check of this path includes every health indicator. */
  boolean isWhole(String path) {
    return resolve(path).replaceAll("/*(\\?.*)?$", "").equals(resolve(null));
  }

  private static String segment(Binder binder, String name, String fallback) {
    String bare = binder.bind(name, String.class).orElse(fallback).replaceAll("^/+|/+$", "");
    return bare.isEmpty() ? "" : "/" + bare;
  }
}
