"""The local list of a service's instances, and the requests in flight to them."""

from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from itertools import accumulate
from operator import attrgetter
from typing import NamedTuple

from . import _wire_pb2 as wire
from ._breaker import Breaker, RetryBudget
from ._config import join_address
from ._errors import RollcallError
from ._monitor import Monitor
from ._restart import (
    BRIDGE_TIMEOUT,
    DEFAULT_TIMEOUT,
    MAX_CRASH_TIMEOUT,
    is_draining,
    restart_timeout_of,
)
from ._wait import RestartWait

_MAX_IN_USE = 256
# Each change moves the rest of the list, so it is faster to sort again after this many.
_MAX_EDITS = 256
_ID = attrgetter("id")
# Long enough for an instance to register again.
_PROBATION = 30.0
_FAILURE_REASONS = ("ttl_expired", "checks_failed", "silent", "address_reused", "demoted")


@dataclass(frozen=True, slots=True)
class Instance:
    """An instance that may receive traffic. Its ``weight`` reflects traffic splits.

    ``probation`` marks one that is missing from a registry that has lost its state.
    """

    service: str
    id: str
    host: str
    port: int
    weight: int
    version: str
    region: str
    zone: str
    tags: tuple[str, ...]
    metadata: Mapping[str, str] = field(hash=False)
    ports: Mapping[str, int] = field(hash=False)
    probation: bool = field(default=False, compare=False)

    @property
    def address(self) -> str:
        """``host:port``, with brackets for IPv6."""
        return join_address(self.host, self.port)

    def url(self, path: str = "", scheme: str = "http") -> str:
        return f"{scheme}://{self.address}/{path.removeprefix('/')}"


class Update(NamedTuple):
    """What a change says about one id. ``instance`` is None unless it may receive traffic."""

    instance: Instance | None
    is_last_resort: bool = False
    generation: int = 0
    subset: str = ""
    is_departure: bool = False  # A drain or a deregistration.
    is_crash: bool = False


@dataclass
class _Probation:
    instance: Instance
    left: float = _PROBATION


class View:
    """Every access requires ``monitor``, so that no pick slips past an acknowledgement."""

    def __init__(self, port_name: str | None, on_unused: Callable[[], None]) -> None:
        self.monitor = Monitor()
        self.version = 0  # Counts the lists received.
        self.confirmed_at = -float("inf")
        self.error: RollcallError | None = None
        self.is_readable = True
        self.has_probation = True
        self.is_retired = False  # Its watch ended for lack of use.
        self.policy = wire.CallPolicy()
        self.budget = RetryBudget()
        self.healthy: dict[str, Update] = {}
        self.breakers: dict[str, Breaker] = {}  # Only of healthy instances that have failed.
        # The requests that an instance has lost because of its load; negative for those gained.
        self.credits: Counter[str] = Counter()
        self.cumulative_weights: list[int] = []
        self.wait = RestartWait(self.monitor)
        self.default_wait = DEFAULT_TIMEOUT
        self.refusing: set[str] = set()  # The ids that were last refusing or unreachable.
        self._port_name = port_name
        self._on_unused = on_unused
        self._probations: dict[str, _Probation] = {}
        self._sorted: tuple[Instance, ...] = ()
        self._weights: list[int] = []
        self._changed_ids: set[str] = set()  # Since _sorted was built. Stops above _MAX_EDITS.
        self._in_flight: Counter[tuple[str, str]] = Counter()  # By id and address.

    @property
    def instances(self) -> tuple[Instance, ...]:
        # Built on demand, so that a burst of changes costs one pass.
        if self._changed_ids:
            self._sort() if len(self._changed_ids) > _MAX_EDITS else self._merge_changes()
            self.cumulative_weights = list(accumulate(self._weights))
            self._changed_ids.clear()
        return self._sorted

    @property
    def has_list(self) -> bool:
        return self.confirmed_at > -float("inf")

    @property
    def has_requests(self) -> bool:
        return bool(self._in_flight)

    def record_of(self, instance: Instance) -> Update:
        return self.healthy.get(instance.id) or Update(None)

    def decode(self, changes: Iterable[wire.Change]) -> list[tuple[str, Update]]:
        """Needs no lock, so that a large state does not delay picks."""
        return [(change.instance.instance_id, self._decode(change)) for change in changes]

    def apply(self, reset: bool, changes: list[tuple[str, Update]], is_lost: bool = False) -> None:
        """``is_lost``: the registry has lost its state, so what the reset lacks may still run."""
        gone = self.healthy.keys() - dict(changes).keys() if reset else set()
        is_changed, had_healthy, timeout = reset, bool(self.healthy), 0.0
        missing = Update(None, is_departure=not is_lost)
        for key, update in [*changes, *((key, missing) for key in gone)]:
            before = self.healthy.pop(key, Update(None))
            timeout = max(timeout, self._wait_after(before, update))
            if before.instance or update.instance or key in self._probations:
                is_changed = True
                self._mark_changed(key)
            if update.instance:
                self.healthy[key] = update
            if not update.instance or update.generation != before.generation:
                self.breakers.pop(key, None)
                self.credits.pop(key, None)
                self.refusing.discard(key)
            self._probations.pop(key, None)
            if is_lost and self.has_probation and key in gone and before.instance:
                self._probations[key] = _Probation(replace(before.instance, probation=True))
        if had_healthy and not self.healthy:
            self.wait.start(timeout)
            self.wait.wake_all()  # The deadline may be earlier than that of a previous wait.
        self.wait.listed(bool(self.healthy))
        if is_changed:
            self._publish()

    def bridge(self, refusing: Instance) -> None:
        """Starts a short wait, because the instance may have crashed just now."""
        is_first = refusing.id in self.healthy and refusing.id not in self.refusing
        if is_first and not self.wait.is_on:
            self.wait.start(min(self._restart_timeout(refusing), BRIDGE_TIMEOUT))

    def wake_all(self) -> None:
        with self.monitor:
            self.monitor.notify_all()
            self.wait.wake_all()

    def age_probations(self, elapsed: float) -> None:
        for key, probation in list(self._probations.items()):
            probation.left -= elapsed
            if probation.left <= 0:
                self.end_probation(key)

    def end_probation(self, key: str) -> None:
        if self._probations.pop(key, None):
            self._mark_changed(key)
            self._publish()
            self._on_unused()

    def load_of(self, instance: Instance) -> int:
        return self._in_flight[instance.id, instance.address]

    def hold(self, instance: Instance) -> None:
        self._in_flight[instance.id, instance.address] += 1

    def release(self, instance: Instance) -> None:
        key = instance.id, instance.address
        self._in_flight[key] -= 1
        if not self._in_flight[key]:
            del self._in_flight[key]
            if not self._is_healthy(*key):
                self._on_unused()

    def acknowledgement(self, revision: int) -> wire.WatchRequest:
        """Covers the revision, except for removed instances that are still in use."""
        busy = {key[0] for key in list(self._in_flight) if not self._is_healthy(*key)}
        ids = sorted(busy | self._probations.keys())
        if not ids:
            return wire.WatchRequest(acknowledge=revision)
        in_use = ids if len(ids) <= _MAX_IN_USE else ["*"]
        return wire.WatchRequest(
            partial=wire.PartialAcknowledgement(revision=revision, in_use=in_use)
        )

    def _wait_after(self, before: Update, update: Update) -> float:
        # An instance from the cache file has no generation.
        if not before.instance or not before.generation:
            return 0
        if update.is_crash:
            return min(self._restart_timeout(before.instance), MAX_CRASH_TIMEOUT)
        is_planned = update.is_departure and not before.is_last_resort
        return self._restart_timeout(before.instance) if is_planned else 0

    def _restart_timeout(self, instance: Instance) -> float:
        return restart_timeout_of(instance.metadata, self.default_wait)

    def _mark_changed(self, key: str) -> None:
        if len(self._changed_ids) <= _MAX_EDITS:
            self._changed_ids.add(key)

    def _sort(self) -> None:
        healthy = [one.instance for one in self.healthy.values() if one.instance]
        lost = [one.instance for one in self._probations.values()]
        self._sorted = tuple(sorted(healthy + lost, key=_ID))
        self._weights = [one.weight for one in self._sorted]

    def _merge_changes(self) -> None:
        # On copies, because a signal handler may raise in the caller's thread.
        listed, weights = list(self._sorted), self._weights.copy()
        for key in self._changed_ids:
            start = bisect_left(listed, key, key=_ID)
            end = start + (start < len(listed) and listed[start].id == key)
            record = self.healthy.get(key) or self._probations.get(key)
            current = [record.instance] if record and record.instance else []
            listed[start:end] = current
            weights[start:end] = [one.weight for one in current]
        self._sorted, self._weights = tuple(listed), weights

    def _publish(self) -> None:
        self.version += 1
        self.monitor.notify_all()

    def _is_healthy(self, key: str, address: str) -> bool:
        # An id may move to another address while requests to it are in flight.
        listed = self.healthy.get(key, Update(None)).instance
        return listed is not None and listed.address == address

    def _decode(self, change: wire.Change) -> Update:
        record = change.instance
        port = record.ports.get(self._port_name) if self._port_name else record.port
        is_removal = change.kind != wire.Change.PUT
        code = change.reason.partition(": ")[0] if is_removal else record.condition
        if code == "crashed":
            return Update(None, is_crash=True)
        if is_removal:
            return Update(None, is_departure=change.reason not in _FAILURE_REASONS)
        if record.status != wire.HEALTHY or not port:
            return Update(None, is_departure=is_draining(record))
        instance = Instance(
            service=record.service_name,
            id=record.instance_id,
            host=record.host,
            port=port,
            weight=record.weight,
            version=record.version,
            region=record.region,
            zone=record.zone,
            tags=tuple(record.tags),
            metadata=dict(record.metadata),
            ports=dict(record.ports),
        )
        is_last_resort = record.condition == "last_resort"
        return Update(instance, is_last_resort, record.generation, record.subset)
