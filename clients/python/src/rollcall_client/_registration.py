"""The application's handle on a registration, and the thread that renews it."""

import asyncio
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Literal, Self

from . import _wire_pb2 as wire
from ._checks import CheckStatus
from ._errors import (
    ClosedError,
    FencedError,
    OutcomeUnknownError,
    RollcallError,
    UnavailableError,
    log,
)
from ._lease import DRAIN_TIMEOUT, Lease
from ._monitor import Monitor
from ._nodes import ATTEMPT_TIMEOUT, Nodes
from ._process import has_uwsgi_fork_hooks, is_uwsgi_master
from ._threads import background_thread

Status = Literal["starting", "healthy", "draining"]

_STATUSES = {
    "starting": (wire.STARTING, wire.Instance.STARTING),
    "healthy": (wire.HEALTHY, wire.Instance.SERVING),
    "draining": (wire.DRAINING, wire.Instance.DRAINING),
}
# How long an unavailable registry may delay the start or the shutdown of a service.
_OUTAGE_TIMEOUT = 5.0
_HEALTH_POLL_INTERVAL = 0.1


def parse_status(status: Status) -> tuple[wire.Status, wire.Instance.Lifecycle]:
    if status not in _STATUSES:
        raise ValueError(f"status: invalid value {status!r}: use starting, healthy or draining")
    return _STATUSES[status]


class Registration:
    """An instance that this process keeps registered, from ``Client.register``.

    As a context manager, it calls ``ready(5)`` on entry and ``deregister()`` on exit. A rejected
    registration therefore raises, whereas an unavailable registry does not prevent the start.
    """

    def __init__(
        self,
        nodes: Nodes,
        lease: Lease,
        on_fenced: Callable[[], object] | None,
        on_close: Callable[[Registration], None],
    ) -> None:
        self._nodes = nodes
        self._lease = lease
        self._on_fenced = on_fenced
        self._on_close = on_close
        self._monitor = Monitor()
        self._error: RollcallError | None = None  # Why the registration has ended.
        self._leaving = threading.RLock()
        self._removed: bool | None = None
        self._drained: bool | None = None
        self._is_idle = threading.Event()
        self._thread = background_thread("rollcall-heartbeat", self._run)
        self._thread.start()
        if is_uwsgi_master() and not has_uwsgi_fork_hooks():
            log.warning(
                "a worker that uWSGI forks during a heartbeat hangs: "
                "start uWSGI with --py-call-uwsgi-fork-hooks, or register it with `rollcall run`"
            )
            # The first workers are forked next, and the thread must be asleep by then.
            self._is_idle.wait(_OUTAGE_TIMEOUT)
            time.sleep(0.1)

    @property
    def id(self) -> str:
        """The instance's id. A default id may be empty until ``ready`` returns True."""
        return self._lease.id

    @property
    def generation(self) -> int:
        """The fencing token of the latest registration; 0 before the first."""
        return self._lease.generation

    @property
    def fenced(self) -> bool:
        """Whether another process has registered the id. Heartbeats have then stopped."""
        return isinstance(self._error, FencedError)

    def ready(self, timeout: float | None = None) -> bool:
        """Waits for the first registration. Returns False if it is still being retried.

        Raises RejectedError, FencedError or ClosedError if the registration has ended. In a forked
        child, it returns the state at the time of the fork. An instance with checks receives
        traffic only once they pass: see ``wait_healthy``.
        """
        if self._nodes.inherited:
            return self._is_registered()
        return self._monitor.until(self._is_registered, timeout)

    async def aready(self, timeout: float | None = None) -> bool:
        if self._nodes.inherited:
            return self._is_registered()
        return await self._monitor.auntil(self._is_registered, timeout)

    def wait_healthy(self, timeout: float = 30) -> bool:
        """Waits until the registry lists the instance as healthy, so that callers can use it.

        Report readiness to a deployment only then. Returns False after the timeout, and at once for
        an instance that is draining, in maintenance mode or at 0 % of a traffic split. Raises as
        ``ready`` does.
        """
        self._require_owner()
        deadline, lease = time.monotonic() + timeout, self._lease
        while self.ready(max(0, deadline - time.monotonic())) and time.monotonic() < deadline:
            with suppress(UnavailableError):
                found = lease.read(deadline, lease.stop)
                if found.status == wire.HEALTHY and found.generation == self.generation:
                    return True
                is_excluded = found.condition in ("maintenance", "zero_share")
                if is_excluded or found.maintenance or found.status == wire.DRAINING:
                    return False
            lease.stop.wait(_HEALTH_POLL_INTERVAL)
        return False

    async def await_healthy(self, timeout: float = 30) -> bool:
        return await asyncio.to_thread(self.wait_healthy, timeout)

    def set_status(self, status: Status, timeout: float = 30) -> None:
        """Changes the status, also for later re-registrations.

        Raises OutcomeUnknownError after the timeout; call it again then.
        """
        self._require_owner()
        parsed = parse_status(status)
        self._retry(lambda until: self._lease.set_status(*parsed, until), status, timeout)

    async def aset_status(self, status: Status, timeout: float = 30) -> None:
        await asyncio.to_thread(self.set_status, status, timeout)

    def report(
        self,
        status: CheckStatus,
        output: str = "",
        *,
        check: str | None = None,
        timeout: float = 30,
    ) -> None:
        """Sets the result of a ReportedCheck, and restarts its TTL. ``check`` selects one by name.

        Raises OutcomeUnknownError after the timeout, and then retries after each heartbeat.
        """
        self._require_owner()
        self._lease.queue_report(status, output, check)
        self._retry(lambda _: self._lease.send_reports(), status, timeout)

    async def areport(
        self,
        status: CheckStatus,
        output: str = "",
        *,
        check: str | None = None,
        timeout: float = 30,
    ) -> None:
        await asyncio.to_thread(self.report, status, output, check=check, timeout=timeout)

    def deregister(self, timeout: float = DRAIN_TIMEOUT) -> bool:
        """Removes the instance, and waits until every watcher has stopped using it.

        Keep serving until it returns. A shutdown must go on, so it logs a failure or timeout and
        returns False. A fenced instance is left alone. Later calls return the first result.
        """
        return not self._nodes.inherited and deregister_all([self], timeout)

    async def aderegister(self, timeout: float = DRAIN_TIMEOUT) -> bool:
        return await asyncio.to_thread(self.deregister, timeout)

    def __enter__(self) -> Self:
        try:
            self.ready(_OUTAGE_TIMEOUT)
        except BaseException:
            self.deregister()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.deregister()

    async def __aenter__(self) -> Self:
        try:
            await self.aready(_OUTAGE_TIMEOUT)
        except BaseException:
            await self.aderegister()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aderegister()

    def _require_owner(self) -> None:
        if self._nodes.inherited:
            raise RuntimeError("the instance was registered before fork(): change it in the parent")

    def _retry(self, write: Callable[[float], bool], status: str, timeout: float) -> None:
        deadline = time.monotonic() + timeout
        while not self._error:
            if write(deadline):
                return
            if time.monotonic() >= deadline:
                reason = "the instance is not registered yet, or the registry is unavailable"
                raise OutcomeUnknownError(f"status {status}: {reason}")
            self._lease.stop.wait(0.25)
        raise self._error

    def _is_registered(self) -> bool:
        if self._error:
            raise self._error
        return self.generation > 0

    def _end(self, error: RollcallError) -> None:
        with self._monitor:
            self._error = self._error or error
            self._lease.connection.interrupt()
            self._monitor.notify_all()

    def _run(self) -> Callable[[], object] | None:
        try:
            return self._keep_registered()
        finally:
            self._lease.connection.release()

    def _keep_registered(self) -> Callable[[], object] | None:
        lease = self._lease
        began = time.monotonic()
        try:
            lease.register()
            self._nodes.learn_members(None)
        except RollcallError as error:
            if not lease.stop.is_set():
                log.error("registration of %s was rejected: %s", self.id or "an instance", error)
            self._end(error)
        self._monitor.notify_all()
        self._is_idle.set()
        logged = None
        # Each interval counts from the start of the previous call. After an outage, a response may
        # be the stored result of an early attempt, and the immediate heartbeat detects an expiry.
        while lease.connection.sleep_until(began + lease.interval):
            began = time.monotonic()
            try:
                lease.renew()
                lease.send_reports()
                logged = None
            except FencedError as error:
                log.warning("%s", error)
                self._end(error)
                return self._on_fenced
            except RollcallError as error:
                if error.code is not logged and not lease.stop.is_set():
                    log.warning("renewal of %s was rejected, retrying: %s", self.id, error)
                logged = error.code
        return None

    def _remove(self, deadline: float) -> None:
        with self._leaving:
            if self._removed is not None:
                return
            try:
                if not self.fenced:
                    # A Register call in flight must not overtake the removal.
                    self._thread.join(ATTEMPT_TIMEOUT + 1)
                    self._lease.remove(deadline)
                self._removed = True
            except RollcallError as error:
                log.warning("%s may stay registered until its TTL expires: %s", self.id, error)
                self._removed = False

    def _drain(self, deadline: float) -> bool:
        with self._leaving:
            if self._drained is None:
                self._drained = bool(self._removed) and self._lease.drain(deadline)
        self._on_close(self)
        return self._drained


def deregister_all(registrations: Sequence[Registration], timeout: float) -> bool:
    """Overlaps the drains without a thread for each."""
    began = time.monotonic()
    for registration in registrations:
        registration._end(ClosedError("the instance was deregistered"))
    for registration in registrations:
        registration._remove(began + _OUTAGE_TIMEOUT)
    drained = [registration._drain(began + timeout) for registration in registrations]
    return all(drained)
