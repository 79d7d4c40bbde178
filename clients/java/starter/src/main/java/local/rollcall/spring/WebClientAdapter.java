package local.rollcall.spring;

import java.time.Duration;
import org.springframework.web.reactive.function.BodyInserters;
import org.springframework.web.reactive.function.client.ClientRequest;
import org.springframework.web.reactive.function.client.ClientResponse;
import org.springframework.web.reactive.function.client.ExchangeFilterFunction;
import org.springframework.web.reactive.function.client.ExchangeFunction;
import org.springframework.web.reactive.function.client.WebClientRequestException;
import reactor.core.publisher.Mono;

/** Retries and the call policy for WebClient. */
record WebClientAdapter(ExchangeFilterFunction balancer, RetrySettings settings)
    implements ExchangeFilterFunction {
  /** Any other body may come from a publisher that yields its content only once. */
  private static final Class<?> VALUE_BODY = BodyInserters.fromValue("").getClass();

  static Object wrap(Object bean, RetrySettings settings) {
    var adapter = new WebClientAdapter((ExchangeFilterFunction) bean, settings);
    return ClientPostProcessor.redirect(bean, ExchangeFilterFunction.class, adapter);
  }

  @Override
  public Mono<ClientResponse> filter(ClientRequest request, ExchangeFunction next) {
    String key = request.headers().getFirst(RetrySettings.KEY_HEADER);
    boolean repeatable =
        settings.isRepeatable(request.url(), request.method().name(), key)
            && (request.body().equals(BodyInserters.empty())
                || VALUE_BODY.isInstance(request.body()));
    boolean repeatsValue = repeatable && VALUE_BODY.isInstance(request.body());
    return CallScope.reactive(scope -> {
      ClientRequest sent =
          repeatsValue ? StreamDetector.observe(request, scope::forbidRetries) : request;
      Mono<ClientResponse> attempt = Mono.defer(() -> balancer.filter(sent, next));
      return scope.limit(
          scope.retrying(repeatable, attempt, WebClientAdapter::discard),
          timeout ->
              new WebClientRequestException(
                  timeout, request.method(), request.url(), request.headers()));
    });
  }

  private static void discard(ClientResponse response) {
    if (response != null) {
      response.releaseBody().timeout(Duration.ofSeconds(1)).onErrorComplete().subscribe();
    }
  }
}
