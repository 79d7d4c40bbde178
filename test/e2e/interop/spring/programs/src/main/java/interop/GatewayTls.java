package interop;

import org.springframework.cloud.gateway.config.HttpClientCustomizer;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Profile;
import org.springframework.stereotype.Component;

/** Applies the guide's ServiceTls to the gateway. */
@Component
@Profile("tls")
class GatewayTls {
  @Bean
  HttpClientCustomizer serviceNames(ServiceTls tls) {
    return tls::secure;
  }
}
