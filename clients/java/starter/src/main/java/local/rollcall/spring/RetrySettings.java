package local.rollcall.spring;

import java.net.URI;
import java.util.List;
import java.util.Locale;
import local.rollcall.Call;
import org.springframework.core.env.Environment;

/** Where an application configures Spring's retries, those alone repeat a request that was sent. */
final class RetrySettings {
  static final String KEY_HEADER = "Idempotency-Key";

  private final List<String> configured;

  RetrySettings(Environment environment) {
    configured =
        OtherProperties.below(environment, "spring.cloud.loadbalancer").stream()
            .map(key -> key.toLowerCase(Locale.ROOT))
            .toList();
  }

  boolean isRepeatable(URI url, String method, String idempotencyKey) {
    String own = ("clients." + url.getHost() + ".retry.").toLowerCase(Locale.ROOT);
    return Call.isIdempotent(method, idempotencyKey)
        && configured.stream().noneMatch(key -> key.startsWith("retry.") || key.startsWith(own));
  }
}
