package local.rollcall.spring;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.Function;
import local.rollcall.Call;
import local.rollcall.Service;
import reactor.core.publisher.Mono;
import reactor.core.scheduler.Schedulers;

/**
 * One request of the application, which is repeated for as long as its {@link Call} allows. The
 * load balancer finds it in the thread or in the Reactor context.
 */
final class CallScope {
  private static final ScopedValue<CallScope> CURRENT = ScopedValue.newInstance();
  static final String TIMED_OUT = "the call has exceeded the timeout of its call policy";

  interface Attempt<T> {
    T send(CallScope scope) throws IOException;
  }

  /** Stays incomplete for instances from another source than Rollcall. */
  private final CompletableFuture<Call> call = new CompletableFuture<>();

  private final List<Choice> choices = new ArrayList<>();
  private boolean closed;
  private volatile boolean isFinal;
  private boolean isBlocking;
  private volatile long holdLimitMs = Long.MAX_VALUE;
  private volatile long heldMs;

  /** Returns the blocking request that this thread is sending. */
  static Optional<CallScope> current() {
    return CURRENT.isBound() ? Optional.of(CURRENT.get()) : Optional.empty();
  }

  static <T extends Closeable> T blocking(boolean repeatable, Attempt<T> attempt)
      throws IOException {
    CallScope scope = new CallScope();
    scope.isBlocking = true;
    try {
      while (true) {
        T response;
        try {
          response = ScopedValue.where(CURRENT, scope).call(() -> attempt.send(scope));
        } catch (IOException | RuntimeException e) {
          if (Thread.currentThread().isInterrupted() || !scope.shouldRetry(repeatable).join()) {
            throw e;
          }
          continue;
        }
        if (!scope.shouldRetry(repeatable).join()) {
          return response;
        }
        // Some clients first read the rest of the body, which may never arrive.
        Background.run(() -> discard(response));
      }
    } finally {
      scope.close();
    }
  }

  private static void discard(Closeable response) {
    try {
      response.close();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Spring reports no completion after a cancellation, so the subscription ends the choices. */
  static <T> Mono<T> reactive(Function<CallScope, Mono<T>> request) {
    return Mono.using(
        CallScope::new,
        scope -> request.apply(scope).contextWrite(context -> context.put(CallScope.class, scope)),
        CallScope::close);
  }

  /** Subscribes for each attempt. A retried one is discarded with its response, or with null. */
  <T> Mono<T> retrying(boolean repeatable, Mono<T> attempt, Consumer<T> discard) {
    return attempt
        .materialize()
        .flatMap(signal ->
            Mono.fromFuture(shouldRetry(repeatable), true)
                .flatMap(retries -> {
                  if (!retries) {
                    return signal.isOnError()
                        ? Mono.error(signal.getThrowable())
                        : Mono.justOrEmpty(signal.get());
                  }
                  discard.accept(signal.get());
                  return retrying(repeatable, attempt, discard);
                }));
  }

  /** Applies the timeout of the call policy, which is known once an instance is chosen. */
  <T> Mono<T> limit(Mono<T> request, Function<TimeoutException, Throwable> toError) {
    Mono<Long> expiry =
        Mono.fromFuture(call, true)
            .flatMap(known -> known.remaining().map(Mono::delay).orElse(Mono.never()));
    return request.timeout(
        expiry,
        Mono.error(() -> {
          TimeoutException error = new TimeoutException(TIMED_OUT);
          call.join().fail(error);
          return toError.apply(error);
        }));
  }

  /** Emits whether the service has an instance, after a wait if its last one is restarting. */
  Mono<Boolean> awaitSuccessor(Call own) {
    CompletableFuture<Boolean> successor = own.successor();
    if (successor.isDone()) {
      return Mono.just(successor.join());
    }
    // A cancellation of the subscription ends the wait.
    Mono<Boolean> held =
        Mono.fromFuture(successor.completeOnTimeout(false, holdLimitMs - heldMs, MILLISECONDS))
            .elapsed()
            .map(timed -> {
              heldMs += timed.getT1();
              return timed.getT2();
            });
    // Suppliers may read the state of a blocking caller's thread.
    return isBlocking && !Schedulers.isInNonBlockingThread()
        ? Mono.just(held.block())
        : held.publishOn(Schedulers.boundedElastic());
  }

  /** Makes the time for which the request is held count against a timeout of the application. */
  void limitHold(long timeoutMs) {
    holdLimitMs = timeoutMs;
  }

  long heldMs() {
    return heldMs;
  }

  void forbidRetries() {
    isFinal = true;
  }

  Optional<Duration> remaining() {
    return Optional.ofNullable(call.getNow(null)).flatMap(Call::remaining);
  }

  /** Returns whether a choice is for this request, and not for a later interceptor's own use. */
  synchronized boolean owns(Service service) {
    return choices.stream().allMatch(one -> one.service == service && !one.isInFlight());
  }

  Call callOf(Service service, Function<Service, Call> newCall) {
    if (!call.isDone()) {
      call.complete(newCall.apply(service));
    }
    return call.join();
  }

  synchronized void add(Choice choice) {
    if (closed) {
      choice.cancel();
    } else {
      choices.add(choice);
    }
  }

  private CompletableFuture<Boolean> shouldRetry(boolean repeatable) {
    return call.isDone() && !isFinal
        ? call.join().shouldRetry(repeatable)
        : CompletableFuture.completedFuture(false);
  }

  private synchronized void close() {
    closed = true;
    choices.forEach(Choice::cancel);
    if (call.isDone()) {
      // Frees the turn of a request that was released and not sent.
      call.join().cancel();
    }
  }
}
