package interop;

import io.micrometer.tracing.Tracer;
import java.security.Principal;
import java.time.Duration;
import java.util.List;
import org.apache.hc.client5.http.impl.classic.HttpClients;
import org.apache.hc.core5.http.HttpRequestInterceptor;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.restclient.RestTemplateBuilder;
import org.springframework.boot.security.autoconfigure.actuate.web.servlet.EndpointRequest;
import org.springframework.cloud.client.loadbalancer.LoadBalanced;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.http.client.HttpComponentsClientHttpRequestFactory;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.core.context.SecurityContextHolder;
import org.springframework.security.oauth2.server.resource.authentication.JwtAuthenticationToken;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.client.RestTemplate;

/** The storefront's services: orders calls stock on behalf of the authenticated user. */
@Configuration(proxyBeanMethods = false)
class StorefrontService {
  @Bean
  SecurityFilterChain security(HttpSecurity http) {
    return http.authorizeHttpRequests(
            rules -> {
              rules.requestMatchers(EndpointRequest.to("health")).permitAll();
              rules.anyRequest().authenticated();
            })
        .oauth2ResourceServer(server -> server.jwt(Customizer.withDefaults()))
        .build();
  }

  /** The HTTP client itself reads the SecurityContext, so it must run on the caller's thread. */
  @Bean
  @LoadBalanced
  RestTemplate stock(RestTemplateBuilder builder) {
    HttpRequestInterceptor relay =
        (request, entity, context) -> {
          var user = SecurityContextHolder.getContext().getAuthentication();
          if (user instanceof JwtAuthenticationToken jwt) {
            request.setHeader("Authorization", "Bearer " + jwt.getToken().getTokenValue());
          }
        };
    var client = HttpClients.custom().addRequestInterceptorLast(relay).build();
    var factory = new HttpComponentsClientHttpRequestFactory(client);
    factory.setReadTimeout(Duration.ofSeconds(10));
    return builder.requestFactory(() -> factory).build();
  }

  record Hop(int port, String caller) {}

  @RestController
  static class Endpoints {
    private final RestTemplate stock;
    private final Tracer tracer;
    private final int port;

    Endpoints(RestTemplate stock, Tracer tracer, @Value("${server.port}") int port) {
      this.stock = stock;
      this.tracer = tracer;
      this.port = port;
    }

    @PostMapping("/orders")
    List<Hop> order(Principal user, @RequestParam long ms) {
      Hop reserved = stock.postForObject("http://stock/reservations?ms={ms}", "x", Hop.class, ms);
      return List.of(hopOf(user), reserved);
    }

    @PostMapping("/reservations")
    Hop reserve(Principal user, @RequestParam long ms) throws InterruptedException {
      Thread.sleep(ms);
      return hopOf(user);
    }

    private Hop hopOf(Principal user) {
      return new Hop(port, user.getName() + " " + tracer.currentSpan().context().traceId());
    }
  }
}
