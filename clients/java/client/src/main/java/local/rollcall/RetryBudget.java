package local.rollcall;

/** A token bucket that allows retries for 20 % of requests, and 10 per second. Not thread-safe. */
final class RetryBudget {
  private static final double PER_SECOND = 10;

  private double tokens = PER_SECOND;
  private long refilledMs = Tasks.nowMs();

  void recordRequest() {
    tokens = Math.min(100, tokens + 0.2);
  }

  boolean take() {
    double refill = PER_SECOND * (Tasks.nowMs() - refilledMs) / 1000;
    refilledMs = Tasks.nowMs();
    tokens = Math.max(tokens, Math.min(PER_SECOND, tokens + refill));
    if (tokens < 1) {
      return false;
    }
    tokens--;
    return true;
  }
}
