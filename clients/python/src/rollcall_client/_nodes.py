"""Connections to the nodes, and unary calls with failover."""

import itertools
import logging
import math
import os
import socket
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address
from typing import ClassVar, TypeVar

import grpc
from google.protobuf.message import Message

from . import _wire_pb2 as wire
from ._config import TLS, Token, join_address, load_tls, rng, split_address
from ._errors import (
    DENIALS,
    OutcomeUnknownError,
    RejectedError,
    RollcallError,
    UnavailableError,
    depends_on_node,
    from_grpc,
    was_never_sent,
)

log = logging.getLogger("rollcall_client")

# A node reports a missing quorum within 2 s, so one that takes longer than this is stuck.
ATTEMPT_TIMEOUT = 3.0
_CHANNEL_OPTIONS: list[tuple[str, int | str]] = [
    ("grpc.enable_http_proxy", 0),
    # Otherwise a new channel would share the connection that it is meant to replace.
    ("grpc.use_local_subchannel_pool", 1),
    # Despite its name, this is the connect timeout.
    ("grpc.min_reconnect_backoff_ms", 2000),
]

Response = TypeVar("Response", bound=Message)


def retry_delay(failures: int, limit: float) -> float:
    """Exponential backoff with full jitter."""
    return rng.uniform(0, min(limit, 0.025 * 2 ** min(failures, 10)))


@dataclass
class Connection:
    """Closes when its last user has released it."""

    channel: grpc.Channel
    address: str
    users: int = 1


class Nodes:
    """Keeps one connection for new calls, and moves it to the next node when a call fails.

    gRPC's own balancing would stay with a frozen or partitioned node, which remains connected.
    """

    # Process-wide: even a new client in a forked child would share gRPC's poller with the parent,
    # and stall its heartbeats.
    _pid: ClassVar[int | None] = None

    def __init__(
        self, endpoints: list[str], shuffle: bool, tls: TLS | None, token: Token | None
    ) -> None:
        if tls:
            load_tls(tls)
        self.count = len(endpoints)
        self._addresses = 1  # The most that one endpoint has resolved to.
        self._tls = tls
        self._token = token
        self._candidates = _resolve_in_turn(endpoints, shuffle)
        self._address = ""
        self._dialing = threading.Lock()
        self._lock = threading.Lock()
        self._current: Connection | None = None

    @property
    def inherited(self) -> bool:
        """Whether a client was used before this process was forked."""
        return self._pid not in (None, os.getpid())

    @property
    def round(self) -> int:
        """The number of attempts that reach every node."""
        return self.count * self._addresses

    def claim(self) -> None:
        """Binds the library to this process. Call it before taking a lock, which a fork copies."""
        if self.inherited:
            raise RuntimeError(
                "a Rollcall client was used before fork(), which its threads and gRPC do not "
                "survive: first use it in the worker, or start workers with the method 'spawn'"
            )
        Nodes._pid = os.getpid()

    def metadata(self) -> tuple[tuple[str, str], ...]:
        return (("authorization", f"Bearer {self._token.current()}"),) if self._token else ()

    def acquire(self) -> Connection:
        """Returns the current connection, which the caller must release."""
        with self._dialing:
            with self._lock:
                if self._current:
                    self._current.users += 1
                    return self._current
            connection = self._dial_next()
            connection.users += 1
            self._current = connection
            return connection

    def release(self, connection: Connection) -> None:
        with self._lock:
            connection.users -= 1
            if connection.users:
                return
        connection.channel.close()

    def fail_over(self, connection: Connection | None) -> None:
        """Sends new calls to the next node, unless they have moved already. Open calls continue."""
        with self._lock:
            if connection is None or connection is not self._current:
                return
            self._current = None
        self.release(connection)

    def close(self) -> None:
        self.fail_over(self._current)

    def call(
        self,
        method: str,
        request: Message,
        response: type[Response],
        *,
        deadline: float = math.inf,
        stop: threading.Event | None = None,
        attempt_timeout: float | None = None,
    ) -> Response:
        """Retries the same request, and so the same request id, on one node after another.

        A node with a wrong clock rejects valid tokens, so that rejection counts once all had their
        turn.
        """
        stop = stop or threading.Event()
        failures = denials = 0
        maybe_applied = False
        while True:
            try:
                left = deadline - time.monotonic()
                timeout = min(attempt_timeout or ATTEMPT_TIMEOUT, left)
                if not (attempt_timeout or failures) and self.round > 1:
                    timeout = min(timeout, max(1, left / 2))  # Leaves time for a second node.
                result = response.FromString(self._attempt(method, request, timeout))
            except RollcallError as error:
                if error.code is grpc.StatusCode.UNAUTHENTICATED:
                    denials += 1
                    if denials < self.round and time.monotonic() < deadline and not stop.is_set():
                        continue
                delay = retry_delay(failures, 1)
                rejected = isinstance(error, RejectedError)
                maybe_applied |= not rejected and not was_never_sent(error)
                if rejected or time.monotonic() + delay >= deadline or stop.wait(delay):
                    # A denial does not show whether an earlier attempt was applied.
                    unknown = not rejected or (maybe_applied and error.code in DENIALS)
                    if unknown and hasattr(request, "request_id"):
                        message = f"{method} may have been applied: {error}"
                        raise OutcomeUnknownError(message, error.code) from error
                    raise
                if failures == self.count and not denials:
                    log.warning("the registry is unavailable, retrying %s: %s", method, error)
                failures += 1
            else:
                if failures > self.count:
                    log.info("the registry is available again")
                return result

    def advertised_host(self, stop: threading.Event) -> str:
        """The local address on the route to the registry.

        An endpoint on loopback may be one node of a larger cluster, so the members count too.
        """
        status = self.call("Cluster/Status", wire.StatusRequest(), wire.StatusResponse, stop=stop)
        for address in (self._address, *(member.client_address for member in status.members)):
            with suppress(OSError, ValueError):
                family, *_, remote = socket.getaddrinfo(*split_address(address))[0]
                # Connecting a UDP socket selects a route, and sends nothing.
                with socket.socket(family, socket.SOCK_DGRAM) as probe:
                    probe.connect(remote)
                    local: str = probe.getsockname()[0]
                if not ip_address(local).is_loopback:
                    return local
        return "127.0.0.1"

    def _attempt(self, method: str, request: Message, timeout: float) -> bytes:
        connection = self.acquire()
        try:
            send: grpc.UnaryUnaryMultiCallable[bytes, bytes]
            send = connection.channel.unary_unary(f"/rollcall.v1.{method}")
            return send(request.SerializeToString(), timeout, self.metadata())
        except grpc.RpcError as cause:
            error = from_grpc(cause, connection.address)
            # New connections would add to the load of a cluster that is at a limit.
            if depends_on_node(error) and error.code is not grpc.StatusCode.RESOURCE_EXHAUSTED:
                self.fail_over(connection)
            raise error from None
        finally:
            self.release(connection)

    def _dial_next(self) -> Connection:
        endpoint, address, addresses = next(self._candidates)
        self._addresses = max(self._addresses, addresses)
        if address is None:
            raise UnavailableError(f"{endpoint} cannot be resolved")
        self._address = address
        target = f"ipv6:{address}" if address.startswith("[") else f"ipv4:{address}"
        options = [*_CHANNEL_OPTIONS, ("grpc.default_authority", endpoint)]
        if not self._tls:
            return Connection(grpc.insecure_channel(target, options), address)
        try:
            credentials = load_tls(self._tls)
        except ValueError as error:  # The files may be in the middle of a rotation.
            raise UnavailableError(str(error)) from None
        return Connection(grpc.secure_channel(target, credentials, options), address)


def _resolve_in_turn(endpoints: list[str], shuffle: bool) -> Iterator[tuple[str, str | None, int]]:
    """Endlessly yields each endpoint with each of its addresses, or None, and their number."""
    if shuffle:
        rng.shuffle(endpoints)
    for endpoint in itertools.cycle(endpoints):
        host, port = split_address(endpoint)
        try:
            ips = list({str(address[0]) for *_, address in socket.getaddrinfo(host, port)})
        except (OSError, UnicodeError):
            yield endpoint, None, 0
        else:
            rng.shuffle(ips)
            yield from ((endpoint, join_address(ip, port), len(ips)) for ip in ips)
