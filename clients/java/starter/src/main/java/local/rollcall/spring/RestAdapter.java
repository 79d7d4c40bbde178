package local.rollcall.spring;

import java.io.IOException;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestInterceptor;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.http.client.support.HttpRequestWrapper;
import org.springframework.util.ClassUtils;

/** Retries and the call policy for RestTemplate and RestClient. */
record RestAdapter(ClientHttpRequestInterceptor balancer, RetrySettings settings)
    implements ClientHttpRequestInterceptor {
  /** Before Spring Framework 7, a second execution skips the interceptors that follow. */
  private static final boolean REPEATS_INTERCEPTORS =
      ClassUtils.hasAtLeastOneMethodWithName(ClientHttpRequestInterceptor.class, "andThen");

  static Object wrap(Object bean, RetrySettings settings) {
    var adapter = new RestAdapter((ClientHttpRequestInterceptor) bean, settings);
    return ClientPostProcessor.redirect(bean, ClientHttpRequestInterceptor.class, adapter);
  }

  @Override
  public ClientHttpResponse intercept(
      HttpRequest request, byte[] body, ClientHttpRequestExecution execution) throws IOException {
    ClientHttpRequestExecution next =
        InterceptorChain.endsWithBalancer(request) ? InterceptorChain.end(execution) : execution;
    if (!(next instanceof InterceptorChain || REPEATS_INTERCEPTORS)) {
      return CallScope.blocking(
          false,
          scope -> {
            scope.forbidRetries();
            return balancer.intercept(request, body, next);
          });
    }
    String key = request.getHeaders().getFirst(RetrySettings.KEY_HEADER);
    return CallScope.blocking(
        settings.isRepeatable(request.getURI(), request.getMethod().name(), key),
        scope -> balancer.intercept(copyOf(request), body, next));
  }

  /** Later interceptors and transformers add their headers in each attempt. */
  private static HttpRequest copyOf(HttpRequest request) {
    HttpHeaders headers = new HttpHeaders();
    request.getHeaders().forEach((name, values) -> values.forEach(one -> headers.add(name, one)));
    return new HttpRequestWrapper(request) {
      @Override
      public HttpHeaders getHeaders() {
        return headers;
      }
    };
  }
}
