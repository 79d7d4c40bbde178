package local.rollcall.spring;

import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import local.rollcall.Call;
import local.rollcall.Pick;
import reactor.core.Disposable;
import reactor.core.scheduler.Schedulers;

/**
 * An instance that was chosen for one request, and whose drain waits for that request. Spring's
 * clients pass this object to every callback, and some repeat or omit a callback.
 */
final class Choice extends RollcallServiceInstance {
  /** For code that calls LoadBalancerClient.choose itself, and reports no request. */
  private static final long UNREPORTED_MS = 1000;

  private final Call call;
  private Pick pick;
  private Disposable expiry;
  private boolean started;
  private boolean cancelled;

  Choice(RollcallServiceInstance chosen, Call call) {
    super(chosen.getServiceId(), chosen.service, chosen.instance);
    this.call = call;
  }

  /** Returns false if the instance has left since the list was read. */
  synchronized boolean reserve() {
    pick = service.use(instance);
    expiry = Schedulers.parallel().schedule(this::expire, UNREPORTED_MS, TimeUnit.MILLISECONDS);
    return service.contains(instance);
  }

  private synchronized void expire() {
    if (!started) {
      release();
    }
  }

  /** A retry on the same instance starts again. */
  synchronized void start() {
    started = true;
    expiry.dispose();
    if (pick == null && !cancelled) {
      pick = service.use(instance);
    }
    if (!cancelled) {
      call.begin();
    }
  }

  synchronized boolean isInFlight() {
    return started && pick != null;
  }

  synchronized void complete(Consumer<Call> report) {
    if (pick != null) {
      // The client may have reported no start.
      call.begin();
      report.accept(call);
    }
    release();
  }

  private void release() {
    if (pick != null) {
      pick.close();
      pick = null;
    }
  }

  synchronized void cancel() {
    cancelled = true;
    if (isInFlight()) {
      call.cancel();
    }
    release();
  }
}
