package local.rollcall.spring;

import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.concurrent.TimeoutException;
import org.springframework.http.client.ClientHttpRequest;

/**
 * Ends the requests of HTTP clients for which an interrupt is not enough. Spring has no API for
 * that, so this reads the fields of its requests.
 */
final class Aborts {
  private Aborts() {}

  /** Call it before the request is sent. Any thread may run the result, more than once. */
  static Runnable prepare(Object request, Duration timeout) {
    if (Reflect.field(request, "request") instanceof ClientHttpRequest wrapped) {
      return prepare(wrapped, timeout);
    }
    if (Reflect.field(request, "connection") instanceof HttpURLConnection connection) {
      int ownMs = connection.getConnectTimeout();
      connection.setConnectTimeout(
          (int) Math.min(timeout.toMillis(), ownMs > 0 ? ownMs : Integer.MAX_VALUE));
      return connection::disconnect;
    }
    return switch (request.getClass().getSimpleName()) {
      case "HttpComponentsClientHttpRequest" ->
          () -> Reflect.call(Reflect.field(request, "httpRequest"), "cancel");
      case "JettyClientHttpRequest" ->
          () -> Reflect.call(Reflect.field(request, "request"), "abort", new TimeoutException());
      default -> () -> {};
    };
  }
}
