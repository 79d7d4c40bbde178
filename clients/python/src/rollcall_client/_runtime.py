"""The connection, watches and registrations that a client has in one process."""

import hashlib
import threading
import time

from . import _wire_pb2 as wire
from ._cache import CacheFile
from ._errors import ClosedError
from ._nodes import Nodes
from ._registration import Registration, deregister_all
from ._saved_list import SavedList
from ._watch import User, Watch

# Unused watches with instances stay for longer, because an outage would need their lists.
_MAX_UNUSED = 64
_UNUSED_TIMEOUT = 300.0
_UNUSED_EMPTY_TIMEOUT = 10.0
_SWEEP_INTERVAL = 1.0


class Runtime:
    def __init__(
        self, nodes: Nodes, file: CacheFile | None, parent: Runtime | None, probation: bool = True
    ) -> None:
        self.nodes = nodes
        self.lock = threading.RLock()
        self.registrations: set[Registration] = set()
        self.watches: dict[str, Watch] = {}
        self._is_closed: bool = bool(parent and parent._is_closed)
        self._file = file
        self._probation = probation
        self._swept_at = 0.0
        self._inherited: dict[str, Watch] = parent.watches if parent else {}

    def acquire(self, selector: wire.Selector, port_name: str | None, user: User) -> Watch:
        query = selector.SerializeToString(deterministic=True) + f" {port_name or ''}".encode()
        key = f"python {hashlib.sha256(query).hexdigest()}"
        with self.lock:
            if self._is_closed:
                raise ClosedError(f"the watch of {selector.services[0]} is closed")
            if key not in self.watches:
                self.end_unused(time.monotonic())
                parent = self._inherited.get(key)
                saved = SavedList(key, self._file, parent.view if parent else None)
                self.watches[key] = self._create_watch(selector, port_name, saved)
                self.watches[key].on_step = self._sweep
                self.watches[key].view.has_probation = self._probation
            watch = self.watches[key]
            watch.users.add(user)
            watch.used_at = time.monotonic()
            return watch

    def release(self, watch: Watch, user: User) -> None:
        with self.lock:
            watch.users.discard(user)
            watch.used_at = time.monotonic()
            if watch.users or watch.outlives_users:
                return
            self.watches = {key: one for key, one in self.watches.items() if one is not watch}
        watch.close()
        watch.join()

    def end_unused(self, now: float) -> None:
        """Names may come from untrusted input, and each watch has a thread."""
        with self.lock:
            counts = {True: 0, False: 0}
            for watch in sorted(self.watches.values(), key=lambda one: -one.used_at):
                view, idle = watch.view, now - watch.used_at
                with view.monitor:
                    if watch.users or view.has_requests or view.wait.is_on or view.wait.held:
                        continue
                    is_empty = not view.instances
                counts[is_empty] += 1
                is_surplus = counts[is_empty] > _MAX_UNUSED
                if is_empty:
                    view.is_retired = is_surplus or idle > _UNUSED_EMPTY_TIMEOUT
                else:
                    view.is_retired = is_surplus and idle > _UNUSED_TIMEOUT and not view.error
                if view.is_retired:
                    watch.close()
            self.watches = {
                key: one for key, one in self.watches.items() if not one.view.is_retired
            }

    def deregister(self, timeout: float) -> None:
        with self.lock:
            registrations = list(self.registrations)
        deregister_all(registrations, timeout)

    def close(self, timeout: float) -> None:
        self.deregister(timeout)
        # Watches end last, because the requests that are served during a drain may need them.
        with self.lock:
            self._is_closed = True
        for watch in self.watches.values():
            watch.close()
        for watch in self.watches.values():
            watch.join()
        self.nodes.close()

    def _sweep(self) -> None:
        if (now := time.monotonic()) >= self._swept_at + _SWEEP_INTERVAL:
            self._swept_at = now
            self.end_unused(now)

    def _create_watch(self, selector: wire.Selector, port: str | None, saved: SavedList) -> Watch:
        return Watch(self.nodes, selector, port, saved)
