package local.rollcall.spring;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.concurrent.Future;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpRequestFactory;
import org.springframework.http.client.ClientHttpResponse;
import reactor.core.Disposable;
import reactor.core.scheduler.Schedulers;

/**
 * One request through the application's request factory, up to the response headers. It stays on
 * the caller's thread, whose state the HTTP client and tracing agents read.
 */
final class BlockingExchange {
  /** HttpURLConnection ignores an abort while it connects, as it does again for a redirect. */
  private static final long ABORT_INTERVAL_MS = 100;

  private static final ThreadLocal<BlockingExchange> CURRENT = new ThreadLocal<>();

  private final Thread caller = Thread.currentThread();
  private final Duration timeout;
  private volatile Runnable abort = () -> {};
  private Future<?> aborting;
  private boolean hasEnded;
  private boolean hasInterrupted;

  private BlockingExchange(Duration timeout) {
    this.timeout = timeout;
  }

  /** Lets the timeout reach the HTTP client's request, which Spring hides from interceptors. */
  static void observe(ClientHttpRequest intercepted) {
    Reflect.replace(
        intercepted,
        "requestFactory",
        ClientHttpRequestFactory.class,
        factory ->
            (url, method) -> {
              BlockingExchange exchange = CURRENT.get();
              // The factory or its HTTP client may send further requests on this thread.
              CURRENT.remove();
              ClientHttpRequest created = factory.createRequest(url, method);
              if (exchange != null) {
                exchange.abort = Aborts.prepare(created, exchange.timeout);
              }
              return created;
            });
  }

  static ClientHttpResponse send(
      ClientHttpRequestExecution network, HttpRequest request, byte[] body) throws IOException {
    ClientHttpResponse response = network.execute(request, body);
    try {
      // HttpURLConnection only now waits for the response to a request with a body.
      response.getStatusCode();
      return response;
    } catch (IOException e) {
      response.close();
      throw e;
    }
  }

  static ClientHttpResponse sendWithin(
      Duration timeout, ClientHttpRequestExecution network, HttpRequest request, byte[] body)
      throws IOException {
    var exchange = new BlockingExchange(timeout);
    Disposable timer =
        Schedulers.parallel()
            .schedulePeriodically(
                exchange::expire, timeout.toMillis(), ABORT_INTERVAL_MS, MILLISECONDS);
    CURRENT.set(exchange);
    try {
      ClientHttpResponse response = send(network, request, body);
      if (exchange.end()) {
        return response;
      }
      Background.run(response::close);
    } catch (IOException | RuntimeException e) {
      if (exchange.end()) {
        throw e;
      }
    } finally {
      exchange.end();
      CURRENT.remove();
      timer.dispose();
    }
    throw new SocketTimeoutException(CallScope.TIMED_OUT);
  }

  private synchronized void expire() {
    if (hasEnded) {
      return;
    }
    if (aborting == null && !caller.isInterrupted()) {
      hasInterrupted = true;
      caller.interrupt();
    }
    if (aborting == null || aborting.isDone()) {
      // Closing a TLS socket may block.
      aborting = Background.run(abort);
    }
  }

  /** Returns whether the exchange has ended in time, and clears the timer's interrupt. */
  private synchronized boolean end() {
    hasEnded = true;
    if (hasInterrupted) {
      hasInterrupted = false;
      Thread.interrupted();
    }
    return aborting == null;
  }
}
