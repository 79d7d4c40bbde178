"""The routing and retry rules that the adapters for HTTP libraries share."""

import math
import re
import time
from collections.abc import Collection, Container, Iterator
from contextlib import contextmanager

from ._balancer import Picked, is_refused, pick
from ._client import Client
from ._service import Service
from ._wait import Held

# Servers close idle connections without notice, gunicorn after 2 s, and a POST is not retried.
IDLE_TIMEOUT = 1.0
CONNECT_TIMEOUT = 5.0

_FAILOVER_CONNECT_TIMEOUT = 0.5
_DEFAULT_ATTEMPTS = 3
_IDEMPOTENT_METHODS = ("GET", "HEAD", "OPTIONS", "PUT", "DELETE")
_UNAVAILABLE_STATUSES = (502, 503, 504)
_SERVICE_NAME = re.compile(r"(?!localhost$)[a-z\d-]+")


class Router:
    def __init__(self, client: Client, services: Collection[Service]) -> None:
        if not isinstance(client, Client):
            raise TypeError("client: must be a Client, such as Client()")
        if not all(isinstance(service, Service) for service in services):
            raise TypeError("services: must be results of client.watch(name)")
        self._client = client
        self._services = {service.name: service for service in services}

    @contextmanager
    def service(self, name: str) -> Iterator[Service]:
        """After the block, only a picked instance is certain to keep the watch open."""
        if name in self._services:
            yield self._services[name]
            return
        service = self._client._watch(name)
        try:
            service._watch.outlives_users = True
            yield service
        finally:
            service._release()


def is_service(host: str, port: int | None) -> bool:
    return port in (None, 80, 443) and bool(_SERVICE_NAME.fullmatch(host))


def shortest(*timeouts: float | None) -> float | None:
    return min((one for one in timeouts if one is not None), default=None)


def is_idempotent(method: str, headers: Container[str]) -> bool:
    return method in _IDEMPOTENT_METHODS or "idempotency-key" in headers


class Attempts:
    """The attempts of one request. ``picked`` is the current one, which the adapter releases.

    The adapter calls ``prepare`` before each attempt. ``read_timeout`` is the application's, which
    limits the time that the request is held unless the call policy's timeout applies.
    """

    picked: Picked

    def __init__(
        self,
        service: Service,
        may_resend: bool,
        has_own_timeout: bool,
        read_timeout: float | None,
        avoided: Collection[str] = (),
    ) -> None:
        self.has_picked = False
        self.time_held = 0.0
        self._service = service
        self._view = view = service._view
        self._may_resend = may_resend
        self._avoided = avoided
        self._tried: set[str] = set()
        self._needs_successor = False
        self._timeout = 0 if has_own_timeout else view.policy.timeout_ms / 1000
        self._deadline = time.monotonic() + self._timeout
        self._hold_until = time.monotonic() + (self._timeout or read_timeout or math.inf)
        with view.monitor:
            view.budget.record_request()

    def prepare(self) -> None:
        """Holds the request while the last instance restarts. Raises a RollcallError."""
        while not self.has_picked and (held := self._pick_or_hold()):
            with self._holding(held):
                while (timeout := self._sleep_time(held)) is not None:
                    held.monitor.until(held.is_awake, timeout)

    async def aprepare(self) -> None:
        while not self.has_picked and (held := self._pick_or_hold()):
            with self._holding(held):
                while (timeout := self._sleep_time(held)) is not None:
                    await held.monitor.auntil(held.is_awake, timeout)

    def less_time_held(self, timeout: float | None) -> float | None:
        return timeout and max(0.001, timeout - self.time_held)

    @property
    def time_left(self) -> float | None:
        """Of the call policy's timeout. Never 0, which would make a socket non-blocking."""
        return max(0.001, self._deadline - time.monotonic()) if self._timeout else None

    @property
    def has_expired(self) -> bool:
        return bool(self._timeout) and time.monotonic() >= self._deadline

    @property
    def timeout_message(self) -> str:
        name = self.picked.instance.service
        return f"{name} timed out after {self._timeout:g} s, the timeout of its call policy"

    def connect_limit(self, time_left: float | None) -> float | None:
        """Leaves time for another instance. None if this is the last one to try."""
        view, tried = self.picked.view, {*self._tried, self.picked.instance.address}
        with view.monitor:
            has_other = any(one.address not in tried for one in view.instances)
        if not has_other or len(tried) >= self._max_attempts(was_sent=False):
            return None
        return shortest(_FAILOVER_CONNECT_TIMEOUT, time_left and time_left / 2)

    def retries_status(self, status: int) -> bool:
        self.picked.connected(has_response=True)
        if status >= 500 and status != 501:
            self.picked.fail()
        else:
            self.picked.succeed()
        return status in _UNAVAILABLE_STATUSES and self._advance(was_sent=True)

    def retries_error(self, error: Exception, *, was_sent: bool, is_timeout: bool) -> bool:
        self.picked.fail(error)
        if was_sent:
            return not is_timeout and self._advance(was_sent)
        failed = self.picked
        # One step, so that a concurrent request that finds the refusal noted also finds the bridge.
        with self._view.monitor:
            retries = self._advance(was_sent) or self._moves_to_successor(error)
            failed.note_refusal(error)
        return retries

    def _moves_to_successor(self, error: Exception) -> bool:
        """The successor may have the address that has failed."""
        wait = self._view.wait
        if wait.epoch == self.picked.epoch and is_refused(error):
            self._view.bridge(self.picked.instance)
        if not wait.is_on and wait.epoch == self.picked.epoch:
            return False
        self.picked.release()
        self._tried.clear()
        self.has_picked, self._needs_successor = False, True
        return True

    def _pick_or_hold(self) -> Held | None:
        service, wait = self._service, self._view.wait
        with self._view.monitor:
            _, instances = service._snapshot()
            is_held = wait.is_on and (self._needs_successor or not instances)
            is_late = time.monotonic() >= self._hold_until and (is_held or self._needs_successor)
            if is_late or (is_held and wait.held >= wait.limit):
                raise service._no_instance()
            if is_held:
                return wait.hold(was_tried=self._needs_successor)
            self.picked, self.has_picked = service._pick(self._avoided), True
            return None

    def _sleep_time(self, held: Held) -> float | None:
        """Returns None once the request is released, and picks an instance if there is one."""
        service, wait = self._service, self._view.wait
        with self._view.monitor:
            timeout = wait.sleep_time(held)
            _, instances = service._snapshot()
            if (left := self._hold_until - time.monotonic()) <= 0:
                raise service._no_instance()
            if held.is_released:
                self._needs_successor = True
                if instances:
                    self.picked, self.has_picked = service._pick(self._avoided), True
                    self.picked.turn, held.turn = held.turn, None
                return None
        return service._watch.start(held.is_awake, min(timeout, left))

    @contextmanager
    def _holding(self, held: Held) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
        finally:
            self.time_held += time.monotonic() - began
            with self._view.monitor:
                self._view.wait.leave(held)

    def _max_attempts(self, was_sent: bool) -> int:
        limit = self.picked.view.policy.max_attempts or _DEFAULT_ATTEMPTS
        return limit if was_sent else max(limit, _DEFAULT_ATTEMPTS)

    def _advance(self, was_sent: bool) -> bool:
        view = self.picked.view
        self._tried.add(self.picked.instance.address)
        limit = self._max_attempts(was_sent)
        if len(self._tried) >= limit or self.has_expired or (was_sent and not self._may_resend):
            return False
        with view.monitor:
            other = pick(view, self._tried)
            if not other:
                return False
            if was_sent and not view.budget.take():
                other.release()
                return False
            self.picked.release()
            self.picked = other
        return True
