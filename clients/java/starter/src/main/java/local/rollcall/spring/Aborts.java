package local.rollcall.spring;

import java.net.HttpURLConnection;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import okhttp3.Call;
import okhttp3.Interceptor;
import okhttp3.OkHttpClient;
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
      case "OkHttp3ClientHttpRequest" -> OkHttp.prepare(request);
      default -> () -> {};
    };
  }

  /** A class of its own, which is loaded only with that library. */
  private static final class OkHttp {
    /** Only an interceptor sees the call. The copy of the client shares its connection pool. */
    static Runnable prepare(Object request) {
      var call = new CompletableFuture<Call>();
      Interceptor reporter =
          chain -> {
            call.complete(chain.call());
            return chain.proceed(chain.request());
          };
      Reflect.replace(
          request,
          "client",
          OkHttpClient.class,
          client -> {
            OkHttpClient.Builder copy = client.newBuilder();
            copy.interceptors().add(0, reporter);
            return copy.build();
          });
      return () -> call.thenAccept(Call::cancel);
    }
  }
}
