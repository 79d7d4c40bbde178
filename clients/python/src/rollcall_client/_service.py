"""Service discovery and load balancing."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import suppress

from . import _wire_pb2 as wire
from ._errors import ClosedError, NoInstanceError, RejectedError, UnavailableError
from ._nodes import ATTEMPT_TIMEOUT, Nodes
from ._view import Instance, View
from ._watch import Watch


class Service:
    """A local list of healthy instances, from ``Client.watch``.

    The watch starts on first use. Until the first list has arrived, methods wait for it, and raise
    UnavailableError after their timeout or RejectedError if the registry rejects the watch.
    Afterwards, the last list stays in use through any outage.
    """

    def __init__(
        self,
        nodes: Nodes,
        selector: wire.Selector,
        port_name: str | None,
        on_close: Callable[[Service], None],
    ) -> None:
        self.name: str = selector.services[0]
        self._nodes = nodes
        self._view = View(port_name)
        self._watch = Watch(nodes, self._view, selector)
        self._thread: threading.Thread | None = None
        self._on_close = on_close

    @property
    def age(self) -> float:
        """How long ago the list was known to be current; infinite before the first list."""
        return time.monotonic() - self._start().confirmed_at

    def instances(self, timeout: float | None = 10) -> tuple[Instance, ...]:
        """Returns the list, sorted by id."""
        self._start().monitor.until(self._is_after(0), timeout)
        return self._snapshot()[1]

    async def ainstances(self, timeout: float | None = 10) -> tuple[Instance, ...]:
        await self._start().monitor.auntil(self._is_after(0), timeout)
        return self._snapshot()[1]

    def ready(self, timeout: float | None = None) -> None:
        """Waits until the service has an instance, or raises NoInstanceError."""
        self._start().monitor.until(self._is_ready, timeout)
        self._require_instance()

    async def aready(self, timeout: float | None = None) -> None:
        await self._start().monitor.auntil(self._is_ready, timeout)
        self._require_instance()

    def updates(self) -> Iterator[tuple[Instance, ...]]:
        """Yields the list, and the latest list after each change, until the service is closed."""
        version = 0
        with suppress(ClosedError):
            while self._start().monitor.until(self._is_after(version), None):
                version, instances = self._snapshot()
                yield instances

    async def aupdates(self) -> AsyncIterator[tuple[Instance, ...]]:
        version = 0
        with suppress(ClosedError):
            while await self._start().monitor.auntil(self._is_after(version), None):
                version, instances = self._snapshot()
                yield instances

    def pick(self, timeout: float | None = 10) -> Pick:
        """Returns a context manager that draws an instance by weight, or raises NoInstanceError.

        Finish the request inside the block: a drain of the instance waits until it is left.
        """
        return Pick(self, timeout)

    def close(self) -> None:
        """Ends the watch. Drains no longer wait for its requests."""
        if self._nodes.inherited:
            return
        with self._view.monitor:
            self._view.closed = True
            self._view.monitor.notify_all()
        if self._thread:
            self._thread.join(ATTEMPT_TIMEOUT)
        self._on_close(self)

    async def aclose(self) -> None:
        await asyncio.to_thread(self.close)

    def _start(self) -> View:
        self._nodes.claim()
        with self._view.monitor:
            if not self._thread:
                name = f"rollcall-watch-{self.name}"
                self._thread = threading.Thread(target=self._watch.run, name=name, daemon=True)
                self._thread.start()
        return self._view

    def _has_failed(self) -> bool:
        view = self._view
        return view.closed or (not view.version and isinstance(view.error, RejectedError))

    def _is_after(self, version: int) -> Callable[[], bool]:
        return lambda: self._view.version > version or self._has_failed()

    def _is_ready(self) -> bool:
        return bool(self._view.instances) or self._has_failed()

    def _snapshot(self) -> tuple[int, tuple[Instance, ...]]:
        view = self._view
        with view.monitor:
            if view.closed:
                raise ClosedError(f"the watch of {self.name} is closed")
            if not view.version:
                error = view.error or UnavailableError("the registry has not responded yet")
                raise type(error)(f"watch of {self.name}: {error}", error.code)
            return view.version, view.instances

    def _require_instance(self) -> None:
        if not self._snapshot()[1]:
            raise NoInstanceError(f"no healthy instance of {self.name}")


class Pick:
    """One request to an instance. See ``Service.pick``."""

    def __init__(self, service: Service, timeout: float | None) -> None:
        self._service = service
        self._view = service._view
        self._timeout = timeout
        self._instance: Instance | None = None

    def __enter__(self) -> Instance:
        self._service.instances(self._timeout)
        with self._view.monitor:
            if self._instance:
                raise RuntimeError("this pick is in use: call pick() for each request")
            self._service._require_instance()
            self._instance = self._view.pick()
            return self._instance

    def __exit__(self, *raised: object) -> None:
        with self._view.monitor:
            if self._instance:
                self._view.release(self._instance)
                if any(isinstance(one, Exception) for one in raised):
                    self._view.drop_if_lost(self._instance.id)
            self._instance = None

    async def __aenter__(self) -> Instance:
        await self._service.ainstances(self._timeout)
        return self.__enter__()

    async def __aexit__(self, *raised: object) -> None:
        self.__exit__(*raised)
