"""A condition variable on which both threads and coroutines can wait."""

import asyncio
import threading
from collections.abc import Callable
from contextlib import suppress


class Monitor(threading.Condition):
    def __init__(self, lock: threading.RLock | None = None) -> None:
        self.lock = lock or threading.RLock()
        super().__init__(self.lock)
        self._events: dict[asyncio.Event, asyncio.AbstractEventLoop] = {}

    def notify_all(self) -> None:
        with self:
            super().notify_all()
            for event, loop in list(self._events.items()):
                with suppress(RuntimeError):  # The loop is closed.
                    loop.call_soon_threadsafe(event.set)

    def until(self, predicate: Callable[[], bool], timeout: float | None) -> bool:
        with self:
            return self.wait_for(predicate, timeout)

    async def auntil(self, predicate: Callable[[], bool], timeout: float | None) -> bool:
        """Occupies no executor thread, so any number of tasks can wait and be cancelled."""
        loop = asyncio.get_running_loop()
        deadline = None if timeout is None else loop.time() + timeout
        while True:
            with self:
                if predicate():
                    return True
                if deadline is not None and loop.time() >= deadline:
                    return False
                event = asyncio.Event()
                self._events[event] = loop
            timer = None if deadline is None else loop.call_at(deadline, event.set)
            try:
                await event.wait()
            finally:
                if timer:
                    timer.cancel()
                with self:
                    del self._events[event]
