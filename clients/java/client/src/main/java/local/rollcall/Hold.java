package local.rollcall;

/** The part of one call in the wait for a successor. The lock of the service guards it. */
final class Hold {
  /** The call was not sent, and must be held before its next attempt. */
  boolean isDue;

  /** Null unless the call was released at a pace. */
  Turn turn;

  void sent() {
    if (turn != null) {
      turn.sent();
    }
  }

  void endTurn(boolean hasFailed) {
    if (turn != null && hasFailed) {
      turn.failed();
    } else if (turn != null) {
      turn.end();
    }
    turn = null;
  }
}
