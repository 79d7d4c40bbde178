"""Chooses an instance by weight, load and circuit breaker, and records the request's outcome."""

import errno
import os
import socket
import time
from collections.abc import Callable, Collection, Iterator

from ._breaker import Breaker
from ._config import rng
from ._view import Instance, View
from ._wait import Turn

_UNREACHABLE = (errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ENETUNREACH)
_MAX_CAUSES = 32
_MAX_CANCELLATIONS = 3
_MAX_CREDIT = 256
_MAX_DRAWS = 32

_Test = Callable[[Instance], bool]


def causes(error: BaseException | None) -> Iterator[BaseException]:
    """HTTP libraries wrap the socket's error in several layers."""
    for _ in range(_MAX_CAUSES):
        if error is None:
            return
        yield error
        error = error.__cause__ or error.__context__


def is_unreachable(error: BaseException | None) -> bool:
    for one in causes(error):
        if isinstance(one, OSError) and one.errno:
            return one.errno in _UNREACHABLE or isinstance(one, socket.gaierror)
    return False


def is_refused(error: BaseException) -> bool:
    return any(isinstance(one, ConnectionRefusedError) for one in causes(error))


def is_cancellation(error: BaseException) -> bool:
    """As by asyncio or gevent, whose deadlines look the same."""
    return not isinstance(error, Exception | GeneratorExit | KeyboardInterrupt | SystemExit)


class Picked:
    """A request in flight. Releasing it records no outcome."""

    def __init__(self, view: View, instance: Instance) -> None:
        self.instance = instance
        self.view = view
        self.epoch = view.wait.epoch
        self.turn: Turn | None = None  # Set if the request was held.
        self._owner = os.getpid()
        self._began = time.monotonic()
        self._generation = view.record_of(instance).generation
        self._is_in_flight = True
        self._has_failed = False
        self._probed: Breaker | None = None
        breaker = view.breakers.get(instance.id)
        if breaker and breaker.opened_at and breaker.allows(self._began):
            self._probed, breaker.probed_at = breaker, self._began
        view.hold(instance)

    def connected(self, has_response: bool = False) -> None:
        view = self.view
        with view.monitor:
            if self.turn:
                self.turn.end() if has_response else self.turn.connected()
            if self._is_listed():
                view.refusing.discard(self.instance.id)
            view.wait.reached(self.epoch)

    def note_refusal(self, error: BaseException) -> None:
        if is_unreachable(error) and self._is_listed():
            self.view.refusing.add(self.instance.id)

    def succeed(self) -> None:
        view = self.view
        with view.monitor:
            breaker = view.breakers.get(self.instance.id)
            if breaker and not self._has_failed:
                breaker.cancellations = 0
                breaker.record(False, time.monotonic())
                if breaker.opened_at and self._began > breaker.opened_at:
                    del view.breakers[self.instance.id]

    def cancel(self) -> None:
        """Several cancellations without a response in between all count as failures."""
        with self.view.monitor:
            if self._has_failed or not (breaker := self._breaker()):
                return
            breaker.cancellations += 1
            if breaker.cancellations == _MAX_CANCELLATIONS:
                for _ in range(_MAX_CANCELLATIONS - 1):
                    breaker.record(True, time.monotonic())
            if breaker.cancellations >= _MAX_CANCELLATIONS:
                self.fail(TimeoutError())

    def fail(self, error: BaseException | None = None) -> None:
        """Without an error, the instance has responded."""
        view, key, now = self.view, self.instance.id, time.monotonic()
        with view.monitor:
            if self._has_failed:
                return
            self._has_failed = True
            if self.turn:
                self.turn.failed()
            if self.instance.probation:
                view.end_probation(key)
            if not (breaker := self._breaker()):
                return
            if error is None:
                breaker.cancellations = 0
            breaker.record(True, now)
            # Other failures eject at most half, because a shared dependency may be at fault.
            ejected = sum(bool(one.opened_at) for one in view.breakers.values())
            is_outlier = is_unreachable(error) or (
                breaker.is_over(view.policy.ejection_failures)
                and ejected + 1 <= len(view.instances) / 2
            )
            if self._probed if breaker.opened_at else is_outlier:
                breaker.open(now, view.policy.ejection_ms / 1000)

    def release(self) -> None:
        if self._owner != os.getpid():  # A finalizer in a forked child, where the lock may be held.
            return
        with self.view.monitor:
            if self._is_in_flight:
                self._is_in_flight = False
                if self.turn:
                    self.turn.end()
                if self._probed:
                    self._probed.probed_at = None
                self.view.release(self.instance)

    def _is_listed(self) -> bool:
        record = self.view.record_of(self.instance)
        return bool(record.instance) and record.generation == self._generation

    def _breaker(self) -> Breaker | None:
        if not self._is_listed():
            return None
        return self.view.breakers.setdefault(self.instance.id, Breaker())


def pick(view: View, tried: Collection[str] = ()) -> Picked | None:
    """Skips the addresses in ``tried``. Uses an open breaker's instance only as a last resort."""
    with view.monitor:
        now, instances = time.monotonic(), view.instances

        def is_untried(one: Instance) -> bool:
            return not tried or one.address not in tried

        def is_usable(one: Instance) -> bool:
            breaker = view.breakers.get(one.id)
            return is_untried(one) and (not breaker or breaker.allows(now))

        if not instances:
            return None
        [first] = rng.choices(instances, cum_weights=view.cumulative_weights)
        drawn = (
            first
            if is_usable(first)
            else _draw_near(view, first, is_usable) or _draw_near(view, first, is_untried)
        )
        return Picked(view, _balance(view, drawn, is_untried)) if drawn else None


def _draw(view: View, is_eligible: _Test) -> Instance | None:
    """Rejection sampling, with a scan only if few instances are eligible."""
    instances = view.instances
    for _ in range(min(_MAX_DRAWS, len(instances))):
        [drawn] = rng.choices(instances, cum_weights=view.cumulative_weights)
        if is_eligible(drawn):
            return drawn
    eligible = [one for one in instances if is_eligible(one)]
    return rng.choices(eligible, [one.weight for one in eligible])[0] if eligible else None


def _draw_near(view: View, first: Instance, is_eligible: _Test) -> Instance | None:
    """A failing instance's share stays in its subset, so that a canary gets no more."""
    subset = view.record_of(first).subset
    near = _draw(view, lambda one: view.record_of(one).subset == subset and is_eligible(one))
    return near or _draw(view, is_eligible)


def _balance(view: View, drawn: Instance, is_untried: _Test) -> Instance:
    """Avoids an instance whose requests accumulate. It gets them back later, so weights hold."""

    def is_ejected(one: Instance) -> bool:
        return one.id in view.breakers and bool(view.breakers[one.id].opened_at)

    def is_overloaded(one: Instance, other: Instance) -> bool:
        load, other_load = view.load_of(one), view.load_of(other)
        return load > 1 and (load + 1) * other.weight > 2 * (other_load + 1) * one.weight

    def is_other(one: Instance) -> bool:
        return one is not drawn and is_untried(one) and not is_ejected(one)

    credit = view.credits[drawn.id]
    if is_ejected(drawn) or (credit >= 0 and view.load_of(drawn) < 2):
        return drawn
    if not (other := _draw_near(view, drawn, is_other)):
        return drawn
    if not is_overloaded(drawn, other):
        other = _draw(view, is_other) or other
        if credit >= 0 or view.credits[other.id] <= 0 or is_overloaded(other, drawn):
            return drawn
    if credit < _MAX_CREDIT:
        view.credits.update({drawn.id: 1, other.id: -1})
    return other
