package local.rollcall.spring;

import feign.Client;
import feign.Request;
import feign.Response;
import java.io.IOException;
import java.net.URI;
import java.util.concurrent.TimeUnit;

/** Retries and the call policy for OpenFeign. */
record FeignAdapter(Client balancer, RetrySettings settings) implements Client {
  static Object wrap(Object bean, RetrySettings settings) {
    var adapter = new FeignAdapter((Client) bean, settings);
    return ClientPostProcessor.redirect(bean, Client.class, adapter);
  }

  @Override
  public Response execute(Request request, Request.Options options) throws IOException {
    boolean hasKey =
        request.headers().keySet().stream().anyMatch(RetrySettings.KEY_HEADER::equalsIgnoreCase);
    String method = request.httpMethod().name();
    return CallScope.blocking(
        settings.isRepeatable(URI.create(request.url()), method, hasKey ? "" : null),
        scope -> balancer.execute(request, new Limited(options, scope)));
  }

  /**
   * Shortens the read timeout when it is used, because the policy is known only after the choice.
   * The connect timeout stays, because some clients keep a connection pool for each value.
   */
  private static final class Limited extends Request.Options {
    private final CallScope scope;

    Limited(Request.Options own, CallScope scope) {
      super(
          own.connectTimeout(),
          own.connectTimeoutUnit(),
          own.readTimeoutMillis(),
          TimeUnit.MILLISECONDS,
          own.isFollowRedirects());
      this.scope = scope;
      if (own.readTimeoutMillis() > 0) {
        scope.limitHold(own.readTimeoutMillis());
      }
    }

    @Override
    public long readTimeout() {
      long ownMs = super.readTimeout() > 0 ? Math.max(1, super.readTimeout() - scope.heldMs()) : 0;
      return scope
          .remaining()
          .map(left -> ownMs > 0 ? Math.min(ownMs, left.toMillis()) : left.toMillis())
          .orElse(ownMs);
    }

    @Override
    public int readTimeoutMillis() {
      return (int) readTimeout();
    }
  }
}
