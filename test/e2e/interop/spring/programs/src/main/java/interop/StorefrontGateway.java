package interop;

import io.micrometer.tracing.Tracer;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.security.autoconfigure.actuate.web.reactive.EndpointRequest;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.security.config.Customizer;
import org.springframework.security.config.web.server.ServerHttpSecurity;
import org.springframework.security.web.server.SecurityWebFilterChain;
import org.springframework.web.server.WebFilter;

/** The storefront's gateway, which authenticates each request and routes it to orders. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.REACTIVE)
class StorefrontGateway {
  @Bean
  SecurityWebFilterChain security(ServerHttpSecurity http) {
    return http.authorizeExchange(
            rules -> {
              rules.matchers(EndpointRequest.to("health")).permitAll();
              rules.anyExchange().authenticated();
            })
        .oauth2ResourceServer(server -> server.jwt(Customizer.withDefaults()))
        .build();
  }

  /** Reports the user and the trace in a response header. */
  @Bean
  WebFilter caller(Tracer tracer) {
    return (exchange, chain) ->
        exchange
            .getPrincipal()
            .map(user -> user.getName() + " " + tracer.currentSpan().context().traceId())
            .doOnNext(caller -> exchange.getResponse().getHeaders().set("X-Caller", caller))
            .then(chain.filter(exchange));
  }
}
