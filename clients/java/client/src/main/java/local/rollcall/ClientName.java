package local.rollcall;

import io.grpc.Metadata;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.atomic.AtomicReference;

/** The name that this process declares to the registry, for {@code rollcall callers}. */
final class ClientName {
  private static final String VERSION = "0.8.0-dev";
  private static final int MAX_LENGTH = 128;
  private static final Metadata.Key<String> HEADER =
      Metadata.Key.of("rollcall-client", Metadata.ASCII_STRING_MARSHALLER);
  private static final AtomicReference<String> REGISTERED = new AtomicReference<>("");

  private final String configured;

  ClientName(Config config) {
    configured = config.get("CLIENT_NAME", "");
  }

  /** The first service that the process registers becomes its default name. */
  static void noteRegistration(String service) {
    REGISTERED.updateAndGet(first -> first.isEmpty() ? service : first);
  }

  void addTo(Metadata headers) {
    String name = configured.isEmpty() ? REGISTERED.get() : configured;
    String cut = name.substring(0, Math.min(name.length(), MAX_LENGTH));
    String encoded = URLEncoder.encode(cut, StandardCharsets.UTF_8).replace("+", "%20");
    headers.put(HEADER, encoded + "; java/" + VERSION);
  }
}
