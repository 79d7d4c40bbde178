"""The addresses at which a client may find a node: the configured ones, then the members'."""

import encodings.idna  # noqa: F401  # A fork during its import by a thread would copy a held lock.
import hashlib
import socket
from collections.abc import Iterator

from . import _wire_pb2 as wire
from ._config import join_address, rng, split_address


def _digest(uuid: str) -> str:
    return hashlib.sha256(f"rollcall cluster {uuid}".encode()).hexdigest()[:32]


class Endpoints:
    """Has no lock, so that a forked child can use what its parent has learned."""

    def __init__(self, configured: list[str], shuffle: bool) -> None:
        self.configured = configured
        self.learned: list[str] = []
        self.addresses = 1  # The most that one endpoint has resolved to.
        self._shuffle = shuffle
        self._cluster = ""
        self._index = 0

    def is_own_cluster(self, status: wire.StatusResponse) -> bool:
        """A node reports the cluster's UUID or its digest."""
        own, other = self._cluster, status.cluster_uuid
        return bool(own) and (own in (other, _digest(other)) or _digest(own) == other)

    def learn(self, status: wire.StatusResponse, endpoint: str) -> None:
        if self.is_own_cluster(status):
            if status.membership_index < self._index:
                return
        elif not status.cluster_uuid or endpoint not in self.configured:
            return
        self._cluster, self._index = status.cluster_uuid, status.membership_index
        if "members" not in status.withheld:
            addresses = (member.client_address for member in status.members)
            self.learned = [one for one in addresses if one and one not in self.configured]

    def in_turn(self) -> Iterator[tuple[str, str | None]]:
        """Endlessly yields each endpoint with each of its addresses, or with None."""
        configured = self._in_order(self.configured)
        while True:
            tried: set[str | None] = set()
            for endpoint in configured:
                for address in self._resolve(endpoint):
                    tried.add(address)
                    yield endpoint, address
            for endpoint in self._in_order(self.learned):
                yield from ((endpoint, one) for one in self._resolve(endpoint) if one not in tried)

    def _in_order(self, endpoints: list[str]) -> list[str]:
        return rng.sample(endpoints, len(endpoints)) if self._shuffle else endpoints

    def _resolve(self, endpoint: str) -> list[str | None]:
        try:
            host, port = split_address(endpoint)
            ips = list({str(address[0]) for *_, address in socket.getaddrinfo(host, port)})
        except OSError, ValueError:
            return [None]
        self.addresses = max(self.addresses, len(ips))
        return [join_address(ip, port) for ip in rng.sample(ips, len(ips))]
