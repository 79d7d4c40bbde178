package local.rollcall.spring;

import java.io.IOException;
import java.net.SocketTimeoutException;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.springframework.http.HttpRequest;
import org.springframework.http.client.ClientHttpRequestExecution;
import org.springframework.http.client.ClientHttpResponse;
import org.springframework.util.ReflectionUtils;

/** One request through the application's request factory, up to the response headers. */
record BlockingExchange(ClientHttpRequestExecution network, HttpRequest request, byte[] body) {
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
    Future<?> task = Background.run(() -> sendTo(result));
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
