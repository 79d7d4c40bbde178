"""The local list of a service's instances, and the requests in flight to them."""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import accumulate

from . import _wire_pb2 as wire
from ._config import join_address, rng
from ._errors import RollcallError
from ._monitor import Monitor

_MAX_IN_USE = 256
# Long enough for an instance to register again.
_LOST_TIMEOUT = 30.0


@dataclass(frozen=True, slots=True)
class Instance:
    """A healthy instance. Its ``weight`` reflects traffic splits."""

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

    @property
    def address(self) -> str:
        """``host:port``, with brackets for IPv6."""
        return join_address(self.host, self.port)

    def url(self, path: str = "", scheme: str = "http") -> str:
        return f"{scheme}://{self.address}/{path.removeprefix('/')}"


class View:
    """Every access requires ``monitor``, so that no pick slips past an acknowledgement."""

    def __init__(self, port_name: str | None) -> None:
        self.monitor = Monitor()
        self.version = 0  # Counts the lists received.
        self.confirmed_at = -float("inf")
        self.error: RollcallError | None = None
        self.closed = False
        self._port_name = port_name
        self._by_id: dict[str, Instance] = {}
        # How much longer to keep each instance that the registry has lost.
        self._lost: dict[str, float] = {}
        self._sorted: tuple[Instance, ...] | None = None
        self._cumulative_weights: list[int] = []
        self._in_flight: Counter[Instance] = Counter()

    @property
    def instances(self) -> tuple[Instance, ...]:
        # Built on demand, so that a burst of changes is sorted once.
        if self._sorted is None:
            self._sorted = tuple(self._by_id[key] for key in sorted(self._by_id))
            self._cumulative_weights = list(accumulate(one.weight for one in self._sorted))
        return self._sorted

    def decode(self, changes: Iterable[wire.Change]) -> dict[str, Instance | None]:
        """Maps removed ids to None. Needs no lock, so that a large state does not delay picks."""
        return {change.instance.instance_id: self._decode(change) for change in changes}

    def apply(self, reset: bool, changes: Mapping[str, Instance | None]) -> None:
        if reset:
            self._by_id = {key: self._by_id[key] for key in self._lost}
        for key, instance in changes.items():
            self._lost.pop(key, None)
            if instance:
                self._by_id[key] = instance
            else:
                self._by_id.pop(key, None)
        self._sorted = None
        self.version += 1
        self.monitor.notify_all()

    def mark_lost(self) -> None:
        """Keeps what the next complete state lacks, because the registry has lost its state."""
        self._lost = dict.fromkeys(self._by_id, _LOST_TIMEOUT)

    def age_lost(self, elapsed: float) -> None:
        self._lost = {key: left - elapsed for key, left in self._lost.items()}
        for key in [key for key, left in self._lost.items() if left <= 0]:
            self.drop_if_lost(key)

    def drop_if_lost(self, key: str) -> None:
        if key in self._lost:
            self.apply(False, {key: None})

    def pick(self) -> Instance:
        instances = self.instances
        [instance] = rng.choices(instances, cum_weights=self._cumulative_weights)
        self._in_flight[instance] += 1
        return instance

    def release(self, instance: Instance) -> None:
        self._in_flight[instance] -= 1
        if not self._in_flight[instance]:
            del self._in_flight[instance]
            if not self._is_listed(instance):
                self.monitor.notify_all()

    def acknowledgement(self, revision: int) -> wire.WatchRequest:
        """Covers the revision, except for removed instances with requests in flight."""
        ids = sorted({one.id for one in self._in_flight if not self._is_listed(one)})
        if not ids:
            return wire.WatchRequest(acknowledge=revision)
        in_use = ids if len(ids) <= _MAX_IN_USE else ["*"]
        return wire.WatchRequest(
            partial=wire.PartialAcknowledgement(revision=revision, in_use=in_use)
        )

    def _is_listed(self, instance: Instance) -> bool:
        # An id may move to another address while requests to it are in flight.
        listed = self._by_id.get(instance.id)
        return listed is not None and listed.address == instance.address

    def _decode(self, change: wire.Change) -> Instance | None:
        record = change.instance
        port = record.ports.get(self._port_name) if self._port_name else record.port
        if change.kind != wire.Change.PUT or not port:
            return None
        return Instance(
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
