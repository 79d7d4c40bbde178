"""The connection, watches and registrations that a client has in one process."""

from __future__ import annotations

import hashlib
import threading

from . import _wire_pb2 as wire
from ._cache import CacheFile
from ._errors import ClosedError
from ._nodes import Nodes
from ._registration import Registration, deregister_all
from ._saved_list import SavedList
from ._watch import Watch


class Runtime:
    def __init__(self, nodes: Nodes, file: CacheFile | None, parent: Runtime | None) -> None:
        self.nodes = nodes
        self.lock = threading.RLock()
        self.registrations: set[Registration] = set()
        self.watches: dict[str, Watch] = {}
        self._is_closed: bool = bool(parent and parent._is_closed)
        self._file = file
        self._inherited: dict[str, Watch] = parent.watches if parent else {}

    def acquire(self, selector: wire.Selector, port_name: str | None) -> Watch:
        query = selector.SerializeToString(deterministic=True) + f" {port_name or ''}".encode()
        key = f"python {hashlib.sha256(query).hexdigest()}"
        with self.lock:
            if self._is_closed:
                raise ClosedError(f"the watch of {selector.services[0]} is closed")
            if key not in self.watches:
                parent = self._inherited.get(key)
                saved = SavedList(key, self._file, parent.view if parent else None)
                self.watches[key] = self._create_watch(selector, port_name, saved)
            self.watches[key].users += 1
            return self.watches[key]

    def release(self, watch: Watch) -> None:
        with self.lock:
            watch.users -= 1
            if watch.users:
                return
            self.watches = {key: one for key, one in self.watches.items() if one is not watch}
        watch.close()
        watch.join()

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

    def _create_watch(self, selector: wire.Selector, port: str | None, saved: SavedList) -> Watch:
        return Watch(self.nodes, selector, port, saved)
