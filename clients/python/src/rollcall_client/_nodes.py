"""Connections to the nodes, and unary calls with failover."""

import math
import os
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from google.protobuf.message import Message

from . import _wire_pb2 as wire
from ._channel import Channel, Metadata
from ._client_name import client_header
from ._config import TLS, Token, load_tls, rng
from ._endpoints import Endpoints
from ._errors import (
    DENIALS,
    OutcomeUnknownError,
    RejectedError,
    RollcallError,
    UnavailableError,
    connect_error,
    depends_on_node,
    log,
    was_never_sent,
)
from ._process import park_if_forked
from ._status import StatusCode

# A node reports a missing quorum within 2 s, so one that takes longer than this is stuck.
ATTEMPT_TIMEOUT = 3.0
_CONNECT_TIMEOUT = 2.0
_LEARN_TIMEOUT = 1.0
_LEARN_RETRY_DELAY = 5.0


def retry_delay(failures: int, limit: float) -> float:
    """Exponential backoff with full jitter."""
    return rng.uniform(0, min(limit, 0.025 * 2 ** min(failures, 10)))


@dataclass
class Connection:
    """Closes when its last user has released it."""

    channel: Channel
    endpoint: str
    users: int = 1


class Nodes:
    """Keeps one connection for new calls, and moves it to the next node when a call fails."""

    def __init__(self, endpoints: Endpoints, tls: TLS | None, token: Token | None) -> None:
        self.count = len(endpoints.configured)
        self.owner = os.getpid()
        self._endpoints = endpoints
        self._tls = tls
        self._token = token
        self._candidates = endpoints.in_turn()
        self._address = ""
        self._dialing = threading.Lock()
        self._lock = threading.RLock()
        self._current: Connection | None = None
        self._membership: tuple[str, int] | None = None  # The last node and index learned from.
        self._learn_at = 0.0

    @property
    def inherited(self) -> bool:
        return self.owner != os.getpid()

    @property
    def round(self) -> int:
        """The number of attempts that reach every node."""
        return self.count * self._endpoints.addresses + len(self._endpoints.learned)

    def metadata(self) -> tuple[tuple[str, str], ...]:
        token = (("authorization", f"Bearer {self._token.current()}"),) if self._token else ()
        return (*token, client_header())

    def acquire(self, timeout: float = ATTEMPT_TIMEOUT) -> Connection:
        """Returns the current connection, which the caller must release."""
        park_if_forked(self.owner)
        deadline = time.monotonic() + timeout
        if not self._dialing.acquire(timeout=max(0, timeout)):
            raise connect_error(self._address, "timed out")
        try:
            if connection := self._share():
                if connection.channel.is_open():
                    return connection
                self.fail_over(connection)
                self.release(connection)
            # A shorter attempt would skip a node that works.
            connection = self._dial_next(min(_CONNECT_TIMEOUT, max(1, deadline - time.monotonic())))
            connection.users += 1
            self._current = connection
            return connection
        finally:
            self._dialing.release()

    def learn_members(self, index: int | None) -> None:
        """Takes the membership index of a response, or None if the response has none."""
        is_known = index == 0 or self._membership == (self._address, index)
        if is_known or time.monotonic() < self._learn_at or not (connection := self._share()):
            return
        try:
            status = _status(connection.channel, _LEARN_TIMEOUT, self.metadata())
            self._endpoints.learn(status, connection.endpoint)
            self._membership = connection.channel.address, index or status.membership_index
        except RollcallError:
            self._learn_at = time.monotonic() + _LEARN_RETRY_DELAY
        finally:
            self.release(connection)

    def retain(self, connection: Connection) -> None:
        with self._lock:
            connection.users += 1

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

    def call[Response: Message](
        self,
        method: str,
        request: Message,
        response: type[Response],
        *,
        deadline: float = math.inf,
        stop: threading.Event | None = None,
        attempt_timeout: float | None = None,
        on_success: Callable[[Connection], None] = lambda _: None,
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
                result = self._attempt(method, request, response, timeout, on_success)
            except RollcallError as error:
                if error.code is StatusCode.UNAUTHENTICATED:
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

    def status(self, stop: threading.Event) -> wire.StatusResponse:
        return self.call("Cluster/Status", wire.StatusRequest(), wire.StatusResponse, stop=stop)

    def addresses(self, stop: threading.Event) -> list[str]:
        """An endpoint on loopback may be one node of a larger cluster, so the members count too."""
        return [self._address, *(member.client_address for member in self.status(stop).members)]

    def _share(self) -> Connection | None:
        with self._lock:
            if self._current:
                self._current.users += 1
            return self._current

    def _attempt[Response: Message](
        self,
        method: str,
        request: Message,
        kind: type[Response],
        timeout: float,
        on_success: Callable[[Connection], None],
    ) -> Response:
        began = time.monotonic()
        connection = self.acquire(timeout)
        try:
            # Time spent behind another caller's failed connection must not count against this node.
            left = max(timeout / 2, began + timeout - time.monotonic())
            response = connection.channel.unary(method, request, kind, left, self.metadata())
            on_success(connection)
            return response
        except RollcallError as error:
            # New connections would add to the load of a cluster that is at a limit.
            if depends_on_node(error) and error.code is not StatusCode.RESOURCE_EXHAUSTED:
                self.fail_over(connection)
            raise
        finally:
            self.release(connection)

    def _dial_next(self, timeout: float) -> Connection:
        try:
            endpoint, address = next(self._candidates)
        except BaseException:  # An interrupt has ended the generator.
            self._candidates = self._endpoints.in_turn()
            raise
        park_if_forked(self.owner)
        if address is None:
            raise UnavailableError(f"{endpoint} cannot be resolved")
        self._address = address
        try:
            tls = load_tls(self._tls) if self._tls else None
        except (ValueError, OSError) as error:  # The files may be in the middle of a rotation.
            raise UnavailableError(f"unusable TLS certificate or key: {error}") from None
        channel = Channel(address, endpoint, tls, timeout)
        if endpoint in self._endpoints.configured:
            return Connection(channel, endpoint)
        # A member's address may lead anywhere from this host, so it gets no token yet.
        try:
            if not self._endpoints.is_own_cluster(_status(channel, timeout, ())):
                raise UnavailableError("it is not a member of this cluster")
        except RollcallError as error:
            channel.close()
            raise connect_error(address, str(error)) from None
        return Connection(channel, endpoint)


def _status(channel: Channel, timeout: float, meta: Metadata) -> wire.StatusResponse:
    return channel.unary("Cluster/Status", wire.StatusRequest(), wire.StatusResponse, timeout, meta)
