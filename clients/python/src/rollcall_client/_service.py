"""Service discovery and load balancing."""

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Collection, Iterator
from contextlib import suppress

from . import _wire_pb2 as wire
from ._balancer import Picked, causes, is_cancellation, is_unreachable, pick
from ._errors import ClosedError, NoInstanceError, RejectedError, UnavailableError
from ._process import PerProcess
from ._runtime import Runtime
from ._view import Instance, View
from ._watch import User, Watch

LIST_TIMEOUT = 10


class Service:
    """A local list of healthy instances, from ``Client.watch``.

    The watch starts on first use. Until the first list has arrived, methods wait for it, and raise
    UnavailableError after their timeout or RejectedError if the registry rejects the watch.
    Afterwards, the last list stays in use through any outage.
    """

    def __init__(
        self, runtime: PerProcess[Runtime], selector: wire.Selector, port_name: str | None
    ) -> None:
        self.name: str = selector.services[0]
        self._namespace = selector.namespace
        self._port_name = port_name
        self._runtime = runtime
        self._user = user = User()
        self._watches = PerProcess(lambda: runtime.get().acquire(selector, port_name, user))
        self._closed = False

    @property
    def age(self) -> float:
        """How long ago the list was known to be current; infinite before the first list."""
        with suppress(ClosedError):
            self._until(lambda: True, 0)
        watch = self._watches.peek()
        return time.monotonic() - watch.view.confirmed_at if watch else float("inf")

    @property
    def held(self) -> int:
        """The requests of adapters that wait for the last instance's successor; at most 10,000."""
        return self._view.wait.held

    def instances(self, timeout: float | None = LIST_TIMEOUT) -> tuple[Instance, ...]:
        """Returns the list, sorted by id."""
        self._until(self._is_after(0), timeout)
        return self._snapshot()[1]

    async def ainstances(self, timeout: float | None = LIST_TIMEOUT) -> tuple[Instance, ...]:
        await self._auntil(self._is_after(0), timeout)
        return self._snapshot()[1]

    def ready(self, timeout: float | None = None) -> None:
        """Waits until the service has an instance, or raises NoInstanceError."""
        self._until(self._is_ready, timeout)
        self._require_instance()

    async def aready(self, timeout: float | None = None) -> None:
        await self._auntil(self._is_ready, timeout)
        self._require_instance()

    def updates(self) -> Iterator[tuple[Instance, ...]]:
        """Yields the list, and the latest list after each change, until the service is closed."""
        version = 0
        with suppress(ClosedError):
            while self._until(self._is_after(version), None):
                version, instances = self._snapshot()
                yield instances

    async def aupdates(self) -> AsyncIterator[tuple[Instance, ...]]:
        version = 0
        with suppress(ClosedError):
            while await self._auntil(self._is_after(version), None):
                version, instances = self._snapshot()
                yield instances

    def pick(self, timeout: float | None = LIST_TIMEOUT) -> Pick:
        """Returns a context manager that draws an instance by weight, or raises NoInstanceError.

        Finish the request inside the block: a drain of the instance waits until it is left. A
        connection error or timeout that leaves the block counts for its circuit breaker, as do
        repeated cancellations. Unlike the adapters, it does not wait for a successor.
        """
        return Pick(self, timeout)

    def close(self) -> None:
        """Ends the watch, unless an equal query shares it. Drains then no longer wait for it."""
        self._release()
        if watch := self._watches.peek():
            watch.view.wake_all()

    async def aclose(self) -> None:
        await asyncio.to_thread(self.close)

    def _release(self) -> None:
        """Closes a service on which nothing waits, without waking the held requests of its view."""
        runtime = self._runtime.get()
        with runtime.lock:
            was_closed, self._closed = self._closed, True
        if not was_closed and (watch := self._watches.peek()):
            runtime.release(watch, self._user)

    @property
    def _watch(self) -> Watch:
        if watch := self._watches.peek():
            return watch
        with self._runtime.get().lock:
            if self._closed:
                raise ClosedError(f"the watch of {self.name} is closed")
            return self._watches.get()

    @property
    def _view(self) -> View:
        return self._watch.view

    def _until(self, is_done: Callable[[], bool], timeout: float | None) -> bool:
        return self._view.monitor.until(is_done, self._watch.start(is_done, timeout))

    async def _auntil(self, is_done: Callable[[], bool], timeout: float | None) -> bool:
        return await self._view.monitor.auntil(is_done, self._watch.start(is_done, timeout))

    def _has_failed(self) -> bool:
        is_rejected = not self._view.has_list and isinstance(self._view.error, RejectedError)
        return self._closed or self._watch.closed or is_rejected

    def _is_after(self, version: int) -> Callable[[], bool]:
        view = self._view
        return lambda: (view.has_list and view.version > version) or self._has_failed()

    def _is_ready(self) -> bool:
        return bool(self._view.instances) or self._has_failed()

    def _snapshot(self) -> tuple[int, tuple[Instance, ...]]:
        view = self._view
        with view.monitor:
            if self._closed or self._watch.closed:
                raise ClosedError(f"the watch of {self.name} is closed")
            if not view.has_list:
                error = view.error or UnavailableError("the registry has not responded yet")
                raise type(error)(f"watch of {self.name}: {error}", error.code)
            return view.version, view.instances

    def _require_instance(self) -> None:
        if not self._snapshot()[1]:
            raise self._no_instance()

    def _no_instance(self) -> NoInstanceError:
        name, namespace = self.name, self._namespace
        denial = f": the grant does not cover {name}: it needs read:{namespace}/{name}"
        port = f" with a port named {self._port_name}" if self._port_name else ""
        detail = f" in namespace {namespace}{port}" if self._view.is_readable else denial
        return NoInstanceError(f"no healthy instance of {name}{detail}")

    def _pick(self, avoided: Collection[str] = ()) -> Picked:
        if picked := pick(self._view, avoided) or pick(self._view):
            return picked
        raise self._no_instance()


class Pick:
    """One request to an instance. See ``Service.pick``."""

    def __init__(self, service: Service, timeout: float | None) -> None:
        self._service = service
        self._timeout = timeout
        self._picked: Picked | None = None

    def fail(self) -> None:
        """Reports a failure that raises no connection error, such as the status 503."""
        if self._picked:
            self._picked.fail()

    def __enter__(self) -> Instance:
        self._service.instances(self._timeout)
        with self._service._view.monitor:
            if self._picked:
                raise RuntimeError("this pick is in use: call pick() for each request")
            self._picked = self._service._pick()
            return self._picked.instance

    def __exit__(self, *raised: object) -> None:
        picked, self._picked = self._picked, None
        if not picked:
            return
        error = next((one for one in raised if isinstance(one, BaseException)), None)
        is_broken = any(isinstance(one, ConnectionError | TimeoutError) for one in causes(error))
        if error is None:
            picked.succeed()
        elif is_broken or is_unreachable(error):
            picked.fail(error)
        elif isinstance(error, Exception):
            with picked.view.monitor:
                picked.view.end_probation(picked.instance.id)
        elif is_cancellation(error):
            picked.cancel()
        picked.release()

    async def __aenter__(self) -> Instance:
        await self._service.ainstances(self._timeout)
        return self.__enter__()

    async def __aexit__(self, *raised: object) -> None:
        self.__exit__(*raised)
