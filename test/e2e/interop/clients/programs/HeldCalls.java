import java.net.ConnectException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import local.rollcall.Call;
import local.rollcall.Definition;
import local.rollcall.Pick;
import local.rollcall.Registration;
import local.rollcall.Rollcall;
import local.rollcall.RollcallException;
import local.rollcall.Service;

/** Tests what the driver cannot show of the Java client's wait. It fails with an exception. */
final class HeldCalls {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);

  private final Rollcall client = new Rollcall();
  private final Service pay = client.watch("pay");

  public static void main(String[] args) throws Exception {
    HeldCalls test = new HeldCalls();
    test.refusedCallMovesToSuccessorAtTheSameAddress();
    test.callsAreReleasedOnceTheSuccessorListens();
    test.callsAreLimitedAndEndWithTheClient();
  }

  private Registration provide(int port) {
    var definition = new Definition("pay", port).id("pay").host("127.0.0.1");
    return client.register(definition.restartTimeout(Duration.ofHours(1))).ready(TIMEOUT);
  }

  private void refusedCallMovesToSuccessorAtTheSameAddress() throws Exception {
    Registration old = provide(1);
    Call call = pay.ready(TIMEOUT).call();
    try (Pick pick = call.pick()) {
      require(!old.deregister(Duration.ofMillis(1)), "the drain waits for " + pick.instance());
      await(pay::isRestarting);
      call.fail(new ConnectException());
    }
    require(call.shouldRetry(true).join(), "the call is repeated");
    var next = CompletableFuture.supplyAsync(call::pick);
    await(() -> pay.held() == 1);
    Registration successor;
    try (ServerSocket server = new ServerSocket(0, 50, InetAddress.getLoopbackAddress())) {
      successor = provide(server.getLocalPort());
      next.join().close();
    }
    call.fail(new ConnectException());
    require(call.shouldRetry(true).join(), "the call is repeated while the wait is on");
    require(codeOf(() -> call.pick(Duration.ZERO)).equals("UNAVAILABLE"), "it keeps its limit");
    successor.close();
  }

  private void callsAreReleasedOnceTheSuccessorListens() throws Exception {
    await(() -> pay.instances().isEmpty());
    List<Call> calls = Stream.generate(pay::call).limit(9).toList();
    var held = calls.stream().map(Call::successor).toList();
    held.get(4).cancel(false);
    try (Socket reserved = new Socket();
        ServerSocket server = new ServerSocket()) {
      reserved.setReuseAddress(true);
      reserved.bind(new InetSocketAddress("127.0.0.1", 0));
      Registration successor = provide(reserved.getLocalPort());
      pay.ready(TIMEOUT);
      require(pay.held() == 8, "calls are held until the successor listens");
      server.setReuseAddress(true);
      server.bind(reserved.getLocalSocketAddress());
      for (int number : new int[] {0, 1, 2, 3, 5, 6, 7, 8}) {
        require(held.get(number).join(), "a call without a response does not stall the next");
        calls.get(number).pick().close();
      }
      successor.close();
    }
    await(() -> pay.instances().isEmpty());
  }

  private void callsAreLimitedAndEndWithTheClient() throws Exception {
    await(pay::isRestarting);
    List<CompletableFuture<Boolean>> held =
        Stream.generate(() -> pay.call().successor()).limit(10_000).toList();
    require(pay.held() == 10_000 && !pay.call().successor().getNow(true), "the limit applies");
    held.getFirst().cancel(false);
    require(pay.held() == 9_999, "a cancelled call leaves");
    Thread.currentThread().interrupt();
    require(codeOf(pay.call()::pick).equals("CANCELLED") && Thread.interrupted(), "interrupt");
    require(codeOf(pay::pick).equals("UNAVAILABLE"), "a plain pick does not wait");
    client.close();
    require(held.stream().skip(1).noneMatch(CompletableFuture::join), "closing ends the wait");
  }

  private static String codeOf(Runnable call) {
    try {
      call.run();
      return "OK";
    } catch (RollcallException e) {
      return e.code();
    }
  }

  /** The suite limits the time. */
  private static void await(BooleanSupplier condition) throws Exception {
    while (!condition.getAsBoolean()) {
      Thread.sleep(5);
    }
  }

  private static void require(boolean holds, String what) {
    if (!holds) {
      throw new AssertionError(what);
    }
  }
}
