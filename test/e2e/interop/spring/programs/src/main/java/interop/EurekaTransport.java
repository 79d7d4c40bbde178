package interop;

import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Primary;
import org.springframework.web.client.RestClient;

/** Eureka's client would otherwise use the load-balanced builder to reach its server. */
@Configuration(proxyBeanMethods = false)
class EurekaTransport {
  @Bean
  @Primary
  RestClient.Builder plainBuilder() {
    return RestClient.builder();
  }
}
