"""A client for application tests, which needs no cluster."""

import itertools
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from copy import copy
from typing import Any

from google.protobuf.message import Message

from . import _wire_pb2 as wire
from ._checks import reported_checks
from ._client import Client
from ._config import split_address
from ._endpoints import Endpoints
from ._nodes import Nodes
from ._process import PerProcess
from ._registration import Registration
from ._runtime import Runtime
from ._saved_list import SavedList
from ._watch import Watch

__all__ = ["FakeClient"]


class FakeClient(Client):
    """Keeps the registry in memory, and ignores the environment.

    Watches show a change when the call that made it returns. Reported checks follow ``report``,
    other checks pass, and nothing expires. Values are not checked against a cluster's limits.
    The default restart timeout is 0, so that no test waits unexpectedly.

    Args:
        services: The first instances, as in ``{"payment": ["127.0.0.1:8080"]}``.
    """

    def __init__(self, services: Mapping[str, str | Sequence[str]] | None = None) -> None:
        self._namespace = "default"
        self._runtime = PerProcess(lambda: _MemoryRuntime(self._runtime.inherited()))
        self._closed = False
        for service, addresses in (services or {}).items():
            for address in [addresses] if isinstance(addresses, str) else addresses:
                try:
                    host, port = split_address(address)
                except ValueError:
                    raise ValueError(
                        f"services: invalid address {address!r}: use host:port"
                    ) from None
                self.register(service, port, host=host)

    def register(self, *args: Any, **options: Any) -> Registration:
        registration = super().register(*args, **options)
        registration.ready()
        return registration


class _MemoryNodes(Nodes):
    def __init__(self, apply: Callable[[Message], dict[str, Any]]) -> None:
        super().__init__(Endpoints([], False), None, None)
        self._apply = apply

    def addresses(self, stop: threading.Event) -> list[str]:
        return []

    def call[Response: Message](
        self, method: str, request: Message, response: type[Response], **_: Any
    ) -> Response:
        return response(**self._apply(request))


class _MemoryWatch(Watch):
    def start(self, is_done: Callable[[], bool], timeout: float | None) -> float | None:
        self.view.confirmed_at = time.monotonic()
        return timeout

    def show(self, records: Iterable[wire.Instance]) -> None:
        view = self.view
        puts = [wire.Change(kind="PUT", instance=one) for one in records if self._matches(one)]
        updates = view.decode(puts)
        healthy = {key: one for key, one in updates if one.instance}
        with view.monitor:
            if not view.version or healthy != view.healthy:
                view.apply(True, updates)

    def _matches(self, record: wire.Instance) -> bool:
        wanted = self._selector
        exact = ("version", "region", "zone")
        return (
            record.service_name in wanted.services
            and all(getattr(wanted, name) in ("", getattr(record, name)) for name in exact)
            and set(wanted.tags) <= set(record.tags)
            and dict(wanted.metadata).items() <= dict(record.metadata).items()
        )


class _MemoryRuntime(Runtime):
    def __init__(self, parent: Any) -> None:
        super().__init__(_MemoryNodes(self._apply), None, parent)
        self._records: dict[str, wire.Instance] = parent._records if parent else {}
        self._results: dict[str, dict[str, int]] = parent._results if parent else {}
        self._generations = itertools.count(1)

    def _create_watch(self, selector: wire.Selector, port: str | None, saved: SavedList) -> Watch:
        watch = _MemoryWatch(self.nodes, selector, port, saved)
        watch.view.default_wait = 0
        watch.show(map(self._listed, self._records.values()))
        return watch

    def _listed(self, record: wire.Instance) -> wire.Instance:
        listed = copy(record)
        passes = {*self._results[record.instance_id].values()} <= {wire.PASSING, wire.WARNING}
        if record.status == wire.HEALTHY and not passes:
            listed.status = wire.STARTING
        return listed

    def _apply(self, request: Any) -> dict[str, Any]:
        response = {}
        with self.lock:
            record = self._records.get(getattr(request, "instance_id", ""))
            if isinstance(request, wire.RegisterRequest):
                response = self._register(request.instance)
            elif isinstance(request, wire.GetInstanceRequest):
                return {"instance": record and self._listed(record)}
            elif not record or record.generation != request.generation:
                pass
            elif isinstance(request, wire.SetStatusRequest):
                record.status = request.status
            elif isinstance(request, wire.ReportCheckRequest):
                self._results[record.instance_id][request.check] = request.status
            elif isinstance(request, wire.DeregisterRequest):
                del self._records[record.instance_id], self._results[record.instance_id]
            for watch in self.watches.values():
                assert isinstance(watch, _MemoryWatch)
                watch.show(map(self._listed, self._records.values()))
        return response

    def _register(self, record: wire.Instance) -> dict[str, Any]:
        record.generation, record.weight = next(self._generations), record.weight or 100
        record.status = wire.HEALTHY if record.lifecycle == wire.Instance.SERVING else wire.STARTING
        self._records[record.instance_id] = record
        reported = reported_checks(record.checks).items()
        self._results[record.instance_id] = {name: check.initial_status for name, check in reported}
        return {"generation": record.generation, "heartbeat_interval_ms": 3_600_000}
