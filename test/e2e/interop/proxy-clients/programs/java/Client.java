// A client on the JDK's HttpClient or on Apache HttpClient. Argument: jdk or apache. See clients.ts
// for the protocol.
import module java.base;
import module java.net.http;

import com.google.gson.Gson;
import org.apache.hc.client5.http.classic.methods.HttpUriRequestBase;
import org.apache.hc.client5.http.config.RequestConfig;
import org.apache.hc.client5.http.impl.classic.CloseableHttpClient;
import org.apache.hc.client5.http.impl.classic.HttpClients;
import org.apache.hc.core5.http.io.entity.ByteArrayEntity;

public class Client {
  record Request(
      URI url, String method, String[][] headers, String upload,
      boolean chunked, boolean expect, boolean websocket, int take) {
    byte[] read(InputStream body) throws IOException {
      return take > 0 ? body.readNBytes(take) : body.readAllBytes();
    }
  }

  record Result(int status, List<List<String>> headers, String body) {
    Result(int status, List<List<String>> headers, byte[] body) {
      this(status, headers, Base64.getEncoder().encodeToString(body));
    }
  }

  final Supplier<HttpClient> jdk = once(HttpClient::newHttpClient);
  final Supplier<CloseableHttpClient> apache = once(HttpClients::createSystem);

  static <T> Supplier<T> once(Supplier<T> create) {
    var cache = new HashMap<String, T>();
    return () -> cache.computeIfAbsent("", _ -> create.get());
  }

  Result echo(URI url, String text) {
    var echoed = new CompletableFuture<String>();
    var listener = new WebSocket.Listener() {
      final StringBuilder parts = new StringBuilder();

      public CompletionStage<?> onText(WebSocket socket, CharSequence part, boolean isLast) {
        parts.append(part);
        if (isLast) echoed.complete(parts.toString());
        socket.request(1);
        return null;
      }

      public void onError(WebSocket socket, Throwable error) {
        echoed.completeExceptionally(error);
      }
    };
    var address = URI.create(url.toString().replaceFirst("http", "ws"));
    var socket = jdk.get().newWebSocketBuilder().buildAsync(address, listener).join();
    socket.sendText(text, true).join();
    var body = echoed.join().getBytes();
    socket.sendClose(WebSocket.NORMAL_CLOSURE, "").join();
    return new Result(101, List.of(), body);
  }

  Result withJdk(Request request, byte[] data) throws Exception {
    if (request.websocket) return echo(request.url, new String(data));
    var body = data == null ? HttpRequest.BodyPublishers.noBody()
        : request.chunked ? HttpRequest.BodyPublishers.ofInputStream(() -> new ByteArrayInputStream(data))
        : HttpRequest.BodyPublishers.ofByteArray(data);
    var sent = HttpRequest.newBuilder(request.url).method(request.method, body);
    for (var header : request.headers) sent.header(header[0], header[1]);
    sent.expectContinue(request.expect);
    var response = jdk.get().send(sent.build(), HttpResponse.BodyHandlers.ofInputStream());
    var headers = new ArrayList<List<String>>();
    response.headers().map().forEach((name, all) -> all.forEach(one -> headers.add(List.of(name, one))));
    try (var stream = response.body()) {
      return new Result(response.statusCode(), headers, request.read(stream));
    }
  }

  Result withApache(Request request, byte[] data) throws Exception {
    var sent = new HttpUriRequestBase(request.method, request.url);
    for (var header : request.headers) sent.addHeader(header[0], header[1]);
    if (request.method.equals("GET")) {
      // Version 5.4 adds these by default, and the current one does not.
      sent.addHeader("Upgrade", "TLS/1.2");
      sent.addHeader("Connection", "Upgrade");
    }
    if (data != null) sent.setEntity(new ByteArrayEntity(data, null, request.chunked));
    var config = RequestConfig.custom().setRedirectsEnabled(false);
    sent.setConfig(config.setExpectContinueEnabled(request.expect).build());
    var response = apache.get().executeOpen(null, sent, null);
    var headers = Stream.of(response.getHeaders()).map(one -> List.of(one.getName(), one.getValue()));
    var entity = response.getEntity();
    var body = entity == null ? new byte[0] : request.read(entity.getContent());
    // Closing would read an endless stream to its end.
    if (request.take > 0) sent.cancel();
    else response.close();
    return new Result(response.getCode(), headers.toList(), body);
  }

  void main(String[] args) {
    var gson = new Gson();
    for (String line; (line = IO.readln()) != null; ) {
      var request = gson.fromJson(line, Request.class);
      Object result;
      try {
        var data = request.upload == null ? null : Files.readAllBytes(Path.of(request.upload));
        result = args[0].equals("jdk") ? withJdk(request, data) : withApache(request, data);
      } catch (Exception error) {
        result = Map.of("error", error.toString());
      }
      IO.println(gson.toJson(result));
    }
  }
}
