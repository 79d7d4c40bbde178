package local.rollcall.spring;

import static org.springframework.cloud.gateway.support.ServerWebExchangeUtils.CLIENT_RESPONSE_CONN_ATTR;
import static org.springframework.cloud.gateway.support.ServerWebExchangeUtils.GATEWAY_REQUEST_URL_ATTR;

import java.net.URI;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.springframework.cloud.gateway.filter.GatewayFilterChain;
import org.springframework.cloud.gateway.filter.GlobalFilter;
import org.springframework.cloud.gateway.support.ServerWebExchangeUtils;
import org.springframework.core.io.buffer.DataBuffer;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpStatus;
import org.springframework.http.server.reactive.ServerHttpRequest;
import org.springframework.http.server.reactive.ServerHttpRequestDecorator;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.server.ServerWebExchange;
import reactor.core.Disposable;
import reactor.core.publisher.Flux;
import reactor.core.publisher.Mono;

/** Retries and the call policy for Spring Cloud Gateway. */
record GatewayAdapter(GlobalFilter balancer, RetrySettings settings) implements GlobalFilter {
  /** In HTTP/2, no header announces a body, so other methods must state a length of 0. */
  private static final Set<String> WITHOUT_BODY = Set.of("GET", "HEAD", "OPTIONS", "DELETE");

  static Object wrap(Object bean, RetrySettings settings) {
    var adapter = new GatewayAdapter((GlobalFilter) bean, settings);
    return ClientPostProcessor.redirect(bean, GlobalFilter.class, adapter);
  }

  @Override
  public Mono<Void> filter(ServerWebExchange exchange, GatewayFilterChain chain) {
    URI url = exchange.getAttribute(GATEWAY_REQUEST_URL_ATTR);
    HttpHeaders headers = exchange.getRequest().getHeaders();
    if (url == null || "websocket".equalsIgnoreCase(headers.getUpgrade())) {
      return CallScope.reactive(_ -> balancer.filter(exchange, chain));
    }
    String method = exchange.getRequest().getMethod().name();
    boolean repeatable =
        settings.isRepeatable(url, method, headers.getFirst(RetrySettings.KEY_HEADER))
            && hasNoBody(exchange.getRequest());
    Map<String, List<String>> own = new HashMap<>();
    exchange.getResponse().getHeaders().forEach((name, all) -> own.put(name, new ArrayList<>(all)));
    return CallScope.reactive(scope ->
        scope.limit(
            scope.retrying(
                repeatable, attempt(scope, exchange, chain), _ -> reset(exchange, url, own)),
            timeout ->
                new ResponseStatusException(
                    HttpStatus.GATEWAY_TIMEOUT, timeout.getMessage(), timeout)));
  }

  /** A later filter may read the body or write a response. Neither can be done twice. */
  private Mono<Void> attempt(CallScope scope, ServerWebExchange exchange, GatewayFilterChain next) {
    ServerHttpRequest request =
        new ServerHttpRequestDecorator(exchange.getRequest()) {
          @Override
          public Flux<DataBuffer> getBody() {
            return super.getBody().doOnNext(_ -> scope.forbidRetries());
          }
        };
    return Mono.defer(() -> balancer.filter(exchange.mutate().request(request).build(), next))
        .doOnTerminate(() -> {
          if (exchange.getResponse().isCommitted()) {
            scope.forbidRetries();
          }
        });
  }

  private static boolean hasNoBody(ServerHttpRequest request) {
    long length = request.getHeaders().getContentLength();
    return request.getHeaders().getFirst(HttpHeaders.TRANSFER_ENCODING) == null
        && (length == 0 || (length < 0 && WITHOUT_BODY.contains(request.getMethod().name())));
  }

  private static void reset(ServerWebExchange exchange, URI url, Map<String, List<String>> own) {
    if (exchange.getAttributes().remove(CLIENT_RESPONSE_CONN_ATTR) instanceof Disposable open) {
      open.dispose();
    }
    ServerWebExchangeUtils.reset(exchange);
    // That also removes the gateway's own values of the headers that the instance has sent.
    own.forEach((name, all) -> exchange.getResponse().getHeaders().put(name, new ArrayList<>(all)));
    exchange.getAttributes().put(GATEWAY_REQUEST_URL_ATTR, url);
  }
}
