package local.rollcall;

import java.util.concurrent.Future;

/**
 * The turn of a call that was held. Only a few have one at a time, so that a successor's accept
 * queue does not overflow. The lock of the service guards it.
 */
final class Turn {
  /** The pause after a failed connection attempt. */
  static final long RETRY_MS = 100;

  /** For a call that never begins its attempt. */
  private static final long UNUSED_MS = 2000;

  /** The library cannot see the connection, and a slow response must not stall the release. */
  private static final long RESPONSE_MS = 100;

  private enum State {
    GIVEN,
    SENT,
    FAILED,
    ENDED
  }

  private final Service service;
  private State state = State.GIVEN;
  private Future<?> timer;

  Turn(Service service) {
    this.service = service;
    endAfter(UNUSED_MS);
  }

  void sent() {
    if (state == State.GIVEN) {
      state = State.SENT;
      endAfter(RESPONSE_MS);
    }
  }

  void failed() {
    if (state.compareTo(State.FAILED) < 0) {
      state = State.FAILED;
      endAfter(RETRY_MS);
    }
  }

  /** The response has begun, or the call has ended. This does not shorten a pause. */
  void end() {
    if (state != State.FAILED) {
      finish();
    }
  }

  /** Ends the turn without passing it on. */
  void discard() {
    state = State.ENDED;
    timer.cancel(false);
  }

  private void endAfter(long delayMs) {
    if (timer != null) {
      timer.cancel(false);
    }
    State timed = state;
    timer =
        Tasks.later(
            "restart",
            delayMs,
            () -> {
              synchronized (service) {
                if (state == timed) {
                  finish();
                }
              }
            });
  }

  private void finish() {
    if (state != State.ENDED) {
      boolean hasFailed = state == State.FAILED;
      discard();
      service.restart.onTurnEnd(this, hasFailed);
    }
  }
}
