import com.google.gson.Gson;
import com.sun.net.httpserver.HttpServer;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import local.rollcall.Call;
import local.rollcall.Check;
import local.rollcall.Definition;
import local.rollcall.Instance;
import local.rollcall.Lifecycle;
import local.rollcall.Pick;
import local.rollcall.Query;
import local.rollcall.Registration;
import local.rollcall.Rollcall;
import local.rollcall.RollcallException;
import local.rollcall.Service;

/** The conformance driver of the Java client; see ../driver.ts. */
final class Driver {
  record Command(
      String op,
      String service,
      String id,
      long ttlMs,
      List<String> tags,
      String port,
      String host,
      String method,
      String path,
      String checkHost,
      Long restartTimeoutMs,
      long timeoutMs) {}

  private static final Duration TIMEOUT = Duration.ofMinutes(2);

  private final Rollcall client = new Rollcall();
  private Registration me;
  private Service watched;
  private Pick held;

  public static void main(String[] args) throws IOException {
    Driver driver = new Driver();
    Gson json = new Gson().newBuilder().serializeNulls().create();
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      Map<String, Object> response = new HashMap<>();
      try {
        response.put("result", driver.run(json.fromJson(line, Command.class)));
      } catch (IOException | RuntimeException e) {
        response.put("error", e.toString());
      }
      System.out.println(json.toJson(response));
    }
    System.exit(0);
  }

  private Object run(Command command) throws IOException {
    switch (command.op) {
      case "register" -> register(command);
      case "setDraining" -> me.setStatus(Lifecycle.DRAINING).ready(TIMEOUT);
      case "watch" -> watch(command);
      case "ready" -> watch(command).ready(Duration.ofSeconds(5));
      case "hold" -> held = watched.pick();
      case "release" -> held.close();
      case "reportHeld" -> reportHeld(watched);
      case "start" -> new Thread(new FutureTask<>(() -> call(command))).start();
      case "close" -> client.close();
      case "call" -> {
        return call(command);
      }
      default -> {
        return query(command.op);
      }
    }
    return null;
  }

  private Object query(String op) throws IOException {
    return switch (op) {
      case "state" -> Map.of("id", me.id(), "generation", me.generation(), "fenced", me.isFenced());
      case "deregister" -> deregister();
      case "list" -> watched.instances().stream().map(Instance::id).toList();
      case "waitHealthy" -> me.awaitHealthy(TIMEOUT);
      case "sample" -> sample();
      case "get" -> get();
      default -> throw new UnsupportedOperationException(op);
    };
  }

  private void register(Command command) throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.setExecutor(CompletableFuture.delayedExecutor(20, TimeUnit.MILLISECONDS));
    server.createContext(
        "/",
        exchange -> {
          exchange.sendResponseHeaders(200, 4);
          exchange.getResponseBody().write("java".getBytes(StandardCharsets.UTF_8));
          exchange.close();
        });
    server.start();
    var definition =
        command.host == null
            ? new Definition(command.service, server.getAddress())
            : new Definition(command.service, server.getAddress().getPort()).host(command.host);
    definition.id(Objects.toString(command.id, "")).ttl(Duration.ofMillis(command.ttlMs));
    if (command.checkHost != null) {
      definition.check(Check.http("/healthz").header("Host", command.checkHost));
    }
    if (command.restartTimeoutMs != null) {
      definition.restartTimeout(Duration.ofMillis(command.restartTimeoutMs));
    }
    me = client.register(definition);
    try {
      me.ready(TIMEOUT);
    } catch (RollcallException e) {
      me.close();
      throw e;
    }
  }

  private static void reportHeld(Service service) {
    int[] last = {0};
    Runnable report =
        () -> {
          int held = service.held();
          if (held != last[0]) {
            last[0] = held;
            System.err.println("holding " + held);
          }
        };
    Executors.newScheduledThreadPool(1).scheduleWithFixedDelay(report, 0, 5, TimeUnit.MILLISECONDS);
  }

  private boolean deregister() {
    try {
      return me.deregister(Duration.ofSeconds(15));
    } catch (RollcallException e) {
      System.err.println(e);
      return false;
    }
  }

  private Service watch(Command command) {
    watched =
        client.watch(
            new Query(command.service)
                .port(Objects.toString(command.port, ""))
                .tags(Objects.requireNonNullElse(command.tags, List.of())));
    return watched;
  }

  private Map<Integer, Integer> sample() {
    Map<Integer, Integer> counts = new TreeMap<>();
    for (int i = 0; i < 4000; i++) {
      try (Pick pick = watched.pick()) {
        counts.merge(pick.instance().port(), 1, Integer::sum);
      }
    }
    return counts;
  }

  private Map<String, Object> call(Command command) throws IOException {
    Call call = client.watch(command.service).call();
    String[] response = null;
    IOException failure;
    do {
      try (Pick pick =
          command.timeoutMs > 0 ? call.pick(Duration.ofMillis(command.timeoutMs)) : call.pick()) {
        response = send(command, pick.instance(), call.remaining().orElse(TIMEOUT));
        call.respond(Integer.parseInt(response[0]));
        failure = null;
      } catch (IOException e) {
        call.fail(e);
        failure = e;
      }
    } while (call.shouldRetry(Call.isIdempotent(command.method, null)).join());
    if (failure != null) {
      throw failure;
    }
    return Map.of("status", Integer.parseInt(response[0]), "body", response[1]);
  }

  /** Returns the status and the body. The JDK's HTTP clients would add retries of their own. */
  private static String[] send(Command command, Instance to, Duration timeout) throws IOException {
    String body = command.method.equals("POST") ? "x" : "";
    String request =
        "%s %s HTTP/1.0\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s"
            .formatted(command.method, command.path, command.service, body.length(), body);
    try (Socket socket = new Socket(to.host(), to.port())) {
      socket.setSoTimeout((int) timeout.toMillis());
      socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
      String text = new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      if (text.isEmpty()) {
        throw new IOException("the connection was closed");
      }
      return new String[] {text.split(" ")[1], text.split("\r\n\r\n", 2)[1]};
    }
  }

  private String get() throws IOException {
    try (Pick pick = watched.pick();
        InputStream body = URI.create("http://" + pick.instance().address()).toURL().openStream()) {
      return new String(body.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
