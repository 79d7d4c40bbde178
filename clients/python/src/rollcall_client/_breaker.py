"""The circuit breaker of one instance, and the retry budget of one service."""

import time
from collections import Counter

_MAX_FAILURES_IN_A_ROW = 3
_MAX_FAILURE_RATE = 0.2
_MIN_SAMPLES = 10
_WINDOW_SECONDS = 10
_FIRST_COOLDOWN = 10.0
_MAX_COOLDOWN = 300.0

_RETRY_RATIO = 0.2
_MAX_TOKENS = 100.0
_REFILL_PER_SECOND = 10.0


class Breaker:
    def __init__(self) -> None:
        self.opened_at: float | None = None
        self.probed_at: float | None = None
        self.cancellations = 0  # Since the last response.
        self._cooldown = 0.0
        self._in_a_row = 0
        self._outcomes: Counter[tuple[int, bool]] = Counter()  # By second and failure.

    def allows(self, now: float) -> bool:
        """One probe at a time, but a probe that never ends must not block the next."""
        return self.opened_at is None or now >= (self.probed_at or self.opened_at) + self._cooldown

    def record(self, failed: bool, now: float) -> None:
        self._in_a_row = self._in_a_row + 1 if failed else 0
        self._outcomes[int(now), failed] += 1
        while (oldest := next(iter(self._outcomes)))[0] <= now - _WINDOW_SECONDS:
            del self._outcomes[oldest]

    def is_over(self, max_in_a_row: int) -> bool:
        """0 selects the default thresholds."""
        if max_in_a_row:
            return self._in_a_row >= max_in_a_row
        total = self._outcomes.total()
        failures = sum(count for (_, failed), count in self._outcomes.items() if failed)
        is_frequent = total >= _MIN_SAMPLES and failures > total * _MAX_FAILURE_RATE
        return is_frequent or self._in_a_row >= _MAX_FAILURES_IN_A_ROW

    def open(self, now: float, first_cooldown: float) -> None:
        doubled = min(self._cooldown * 2, _MAX_COOLDOWN)
        self._cooldown = max(doubled, first_cooldown or _FIRST_COOLDOWN)
        self.opened_at, self.probed_at = now, None


class RetryBudget:
    """A token bucket that keeps retries from doubling the load on a failing service."""

    def __init__(self) -> None:
        self._tokens = _REFILL_PER_SECOND
        self._refilled_at = time.monotonic()

    def record_request(self) -> None:
        self._tokens = min(_MAX_TOKENS, self._tokens + _RETRY_RATIO)

    def take(self) -> bool:
        now = time.monotonic()
        refilled = self._tokens + (now - self._refilled_at) * _REFILL_PER_SECOND
        self._tokens = max(self._tokens, min(_REFILL_PER_SECOND, refilled))
        self._refilled_at = now
        if self._tokens < 1:
            return False
        self._tokens -= 1
        return True
