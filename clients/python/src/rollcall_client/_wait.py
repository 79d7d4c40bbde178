"""Holds requests until the successor of a service's last instance takes them, a few at a time.

There is no timer: the request that is next in line sleeps until the first turn ends.
"""

import math
import time
from collections import OrderedDict

from ._monitor import Monitor

_MAX_HELD = 10_000
# Fewer than the shortest common accept queue, which is 5 in Python.
_MAX_TURNS = 4
# A full accept queue drops a SYN, which the kernel repeats after 1 s.
_CONNECTING_TURN = 2.0
# A slow response does not mean that the instance accepts no more.
_CONNECTED_TURN = 0.02
_RETRY_PAUSE = 0.1


class Turn:
    """Few requests have one at a time, so that a successor's accept queue does not overflow."""

    def __init__(self, wait: RestartWait) -> None:
        self.ends_at = wait.clock() + _CONNECTING_TURN
        self.is_connected = False
        self._has_failed = False
        self._wait = wait

    def connected(self) -> None:
        if not self.is_connected and not self._has_failed:
            self.is_connected = True
            self._end_after(_CONNECTED_TURN)

    def failed(self) -> None:
        if self.is_connected:
            self.end()
        elif not self._has_failed:
            self._has_failed = True
            self._end_after(_RETRY_PAUSE)

    def end(self) -> None:
        """The response has begun, or the request has ended. This does not shorten a pause."""
        if not self._has_failed and self in self._wait.turns:
            self._wait.turns.discard(self)
            self._wait.advance()

    def _end_after(self, delay: float) -> None:
        self.ends_at = self._wait.clock() + delay
        self._wait.advance()


class Held:
    """A held request. It has its own condition variable, so that a turn does not wake thousands."""

    def __init__(self, monitor: Monitor) -> None:
        self.monitor = Monitor(monitor.lock)
        self.is_woken = False
        self.is_released = False
        self.turn: Turn | None = None

    def is_awake(self) -> bool:
        return self.is_woken

    def wake(self) -> None:
        self.is_woken = True
        self.monitor.notify_all()


class RestartWait:
    """Every access, also to a turn, requires the monitor of the view."""

    def __init__(self, monitor: Monitor) -> None:
        self.clock = time.monotonic
        self.until = -math.inf
        self.epoch = 0  # Counts the waits.
        self.limit = _MAX_HELD
        self.turns: set[Turn] = set()
        self._monitor = monitor
        self._has_instance = False
        # In the order of arrival. Those that have been tried before go first.
        self._tried: OrderedDict[Held, None] = OrderedDict()
        self._untried: OrderedDict[Held, None] = OrderedDict()

    @property
    def is_on(self) -> bool:
        return self.clock() < self.until

    @property
    def held(self) -> int:
        return len(self._tried) + len(self._untried)

    def start(self, timeout: float) -> None:
        """Replaces the deadline of a wait that is on."""
        self.until = self.clock() + timeout
        if timeout:
            self.epoch += 1

    def listed(self, has_healthy: bool) -> None:
        self._has_instance = has_healthy
        if not has_healthy:
            self.turns.clear()
        self.advance()

    def reached(self, epoch: int) -> None:
        """A request has reached an instance. That ends the wait unless others are left."""
        if self.is_on and epoch == self.epoch and self._has_instance:
            self.advance()
            if not self.held and not self.turns:
                self.until = -math.inf

    def hold(self, was_tried: bool) -> Held:
        held = Held(self._monitor)
        (self._tried if was_tried else self._untried)[held] = None
        return held

    def leave(self, held: Held) -> None:
        """Frees the place of a request, and its turn unless it has taken that."""
        self._tried.pop(held, None)
        self._untried.pop(held, None)
        if held.turn:
            held.turn.end()
        self.advance()

    def sleep_time(self, held: Held) -> float:
        """Returns how long the request may sleep unless it is woken."""
        self.advance(awake=held)
        held.is_woken, now = held.is_released, self.clock()
        until = self.until if now < self.until else now + _CONNECTING_TURN
        if held is self._next():
            until = min([until, *(turn.ends_at for turn in self.turns)])
        return until - now

    def advance(self, awake: Held | None = None) -> None:
        """Ends the turns that are over, and releases the requests that may go."""
        now = self.clock()
        ended = {turn for turn in self.turns if turn.ends_at <= now}
        self.turns -= ended
        # Past the deadline, only a successor that keeps taking requests is waited for.
        is_taking = self._has_instance and all(turn.is_connected for turn in ended)
        is_paced = now < self.until or is_taking
        has_changed = bool(ended) or not awake
        while held := self._next():
            if is_paced and not (self._has_instance and len(self.turns) < _MAX_TURNS):
                if has_changed and held is not awake:
                    held.wake()
                return
            del (self._tried or self._untried)[held]
            if is_paced:
                held.turn = Turn(self)
                self.turns.add(held.turn)
            held.is_released = has_changed = True
            held.wake()

    def wake_all(self) -> None:
        for held in [*self._tried, *self._untried]:
            held.wake()

    def _next(self) -> Held | None:
        return next(iter(self._tried or self._untried), None)
