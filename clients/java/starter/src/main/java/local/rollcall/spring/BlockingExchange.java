package local.rollcall.spring;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.scheduling.concurrent.CustomizableThreadFactory;
import org.springframework.util.ReflectionUtils;

/** One request through the application's request factory, up to the response headers. */
record BlockingExchange(ClientHttpRequestExecution network, HttpRequest request, byte[] body) {
  /** Beyond this, callers wait themselves, so that a hung service cannot use up all threads. */
  private static final int MAX_THREADS = 1024;

  private static final ExecutorService SENDERS = createSenders();

  private static ExecutorService createSenders() {
    var threads = new CustomizableThreadFactory("rollcall-request-");
    threads.setDaemon(true);
    var overflow = new ThreadPoolExecutor.CallerRunsPolicy();
    return new ThreadPoolExecutor(
        0, MAX_THREADS, 10, TimeUnit.SECONDS, new SynchronousQueue<>(), threads, overflow);
  }

  ClientHttpResponse send() throws IOException {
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

  /** Needs a thread: factories have no timeout for one request, and some ignore interrupts. */
  ClientHttpResponse sendWithin(Duration timeout) throws IOException {
    var result = new CompletableFuture<ClientHttpResponse>();
    Future<?> task = SENDERS.submit(() -> sendTo(result));
    try {
      return result.get(timeout.toMillis(), TimeUnit.MILLISECONDS);
    } catch (ExecutionException e) {
      if (!(e.getCause() instanceof IOException)) {
        ReflectionUtils.rethrowRuntimeException(e.getCause());
      }
      throw (IOException) e.getCause();
    } catch (TimeoutException | InterruptedException e) {
      task.cancel(true);
      result.thenAccept(ClientHttpResponse::close);
      if (e instanceof TimeoutException) {
        throw new SocketTimeoutException(CallScope.TIMED_OUT);
      }
      Thread.currentThread().interrupt();
      throw new IOException("the request was interrupted", e);
    }
  }

  private void sendTo(CompletableFuture<ClientHttpResponse> result) {
    try {
      result.complete(send());
    } catch (Throwable e) {
      result.completeExceptionally(e);
    }
  }
}
