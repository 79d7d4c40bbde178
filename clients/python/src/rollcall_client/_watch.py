"""Feeds a view from one watch stream after another."""

import base64
import threading
import time
from collections.abc import Iterator

import grpc

from . import _wire_pb2 as wire
from ._errors import RejectedError, RollcallError, UnavailableError, depends_on_node, from_grpc
from ._nodes import Connection, Nodes, log, retry_delay
from ._view import Instance, View

_PROGRESS_INTERVAL_MS = 2000
_STALE_AFTER_MS = 3000
# A progress message may be 1 s late.
_IDLE_TIMEOUT = 3.5
# Nodes before 0.4.0 report no age, and may be silent for 5 s, even after a resume.
_LEGACY_IDLE_TIMEOUT = 6.5
# A drain must learn of the new stream from one node before it loses the old one on another.
_OVERLAP = 0.5
# Leaves time to rotate a token.
_REJECTION_DELAY = 5.0


def _cluster_of(token: str) -> bytes:
    """The cluster's uuid, which every release puts after the first byte of a token."""
    return base64.urlsafe_b64decode(token[:24].ljust(24, "A"))[1:17]


class _Stream:
    """One call. A thread reads it, because gRPC offers no read with a timeout."""

    def __init__(self, nodes: Nodes, view: View, request: wire.WatchRequest) -> None:
        self.connection = nodes.acquire()
        self.in_reset = False
        self.buffer: dict[str, Instance | None] = {}
        self.applied = 0
        self._nodes = nodes
        self._view = view
        self._closed = False
        self._received: wire.WatchResponse | RollcallError | None = None
        self._call = self.connection.channel.stream_stream(
            "/rollcall.v1.Registry/Watch",
            wire.WatchRequest.SerializeToString,
            wire.WatchResponse.FromString,
        )(self._requests(request), metadata=nodes.metadata())
        threading.Thread(target=self._read, name="rollcall-stream", daemon=True).start()

    def next(self, timeout: float) -> wire.WatchResponse | RollcallError | None:
        monitor = self._view.monitor
        with monitor:
            monitor.wait_for(lambda: self._received is not None or self._view.closed, timeout)
            received, self._received = self._received, None
            monitor.notify_all()
            return received

    def close(self) -> None:
        self._call.cancel()
        self._closed = True
        self._view.monitor.notify_all()
        self._nodes.release(self.connection)

    def _read(self) -> None:
        try:
            for message in self._call:
                self._deliver(message)
            self._deliver(UnavailableError(f"{self.connection.address} ended the stream"))
        except grpc.RpcError as error:
            self._deliver(from_grpc(error, self.connection.address))

    def _deliver(self, received: wire.WatchResponse | RollcallError) -> None:
        monitor = self._view.monitor
        with monitor:
            monitor.wait_for(lambda: self._received is None or self._closed)
            self._received = received
            monitor.notify_all()

    def _requests(self, request: wire.WatchRequest) -> Iterator[wire.WatchRequest]:
        view = self._view
        with view.monitor:
            sent = view.acknowledgement(0)
        request.MergeFrom(sent)
        while not self._closed:
            yield request
            with view.monitor:
                while (request := view.acknowledgement(self.applied)) == sent and not self._closed:
                    view.monitor.wait()
            sent = request


class Watch:
    def __init__(self, nodes: Nodes, view: View, selector: wire.Selector) -> None:
        self._nodes = nodes
        self._view = view
        self._selector = selector
        self._token = ""  # Of the last complete state.
        self._active: _Stream | None = None
        self._search_at = 0.0  # When to try the next node.
        self._failures = 0  # Since the last message from a current node.
        self._denials = 0  # The failures that rejected the token.
        self._revision = 0  # Of the last complete state.
        self._received_at = 0.0  # When that state, or the last progress, arrived.
        self._logged: RollcallError | None = None

    def run(self) -> None:
        view = self._view
        while not view.closed:
            timeout = self._search_at - time.monotonic()
            if timeout <= 0:
                self._move()
            elif not self._active:
                view.monitor.until(lambda: view.closed, timeout)
            elif isinstance(received := self._active.next(timeout), RollcallError):
                self._fail(self._active.connection, received)
                self._active.close()
                self._active = None
            elif received is not None:
                self._receive(self._active, received)
        if self._active:
            self._active.close()

    def _move(self) -> None:
        """Tries the next node.

        The old stream stays open, so that drains keep waiting for this watcher. It is not read
        meanwhile, so the new one continues exactly at the token.
        """
        old = self._active
        if old:
            self._nodes.fail_over(old.connection)
        request = wire.WatchRequest(
            selector=self._selector,
            resume_token=self._token,
            acknowledges=True,
            progress_interval_ms=_PROGRESS_INTERVAL_MS,
        )
        if self._failures >= self._nodes.count:
            # Without a quorum, a node's local state is better than none.
            request.read.consistency = wire.STALE
        try:
            stream = _Stream(self._nodes, self._view, request)
        except RollcallError as error:
            self._fail(None, error)
            return
        first = stream.next(_LEGACY_IDLE_TIMEOUT)
        if not isinstance(first, wire.WatchResponse):
            timeout = UnavailableError(f"{stream.connection.address} did not respond in time")
            self._fail(stream.connection, first or timeout)
            stream.close()
            return
        if first.age_ms > _STALE_AFTER_MS:
            self._fail_stale(stream.connection)
            if old:
                stream.close()
                return
        if old:
            threading.Timer(_OVERLAP, old.close).start()
        self._active = stream
        self._receive(stream, first)

    def _receive(self, stream: _Stream, message: wire.WatchResponse) -> None:
        view = self._view
        confirmed_at = time.monotonic() - message.age_ms / 1000
        if message.reset:
            stream.in_reset, stream.buffer = True, {}
        stream.buffer |= view.decode(message.changes)
        if not message.more:
            is_lost = stream.in_reset and (
                message.revision < self._revision
                or _cluster_of(message.resume_token) != _cluster_of(self._token)
            )
            # A longer gap is an outage, in which no instance can register again.
            elapsed = min(time.monotonic() - self._received_at, _IDLE_TIMEOUT)
            self._token, self._revision = message.resume_token, message.revision
            self._received_at = time.monotonic()
            with view.monitor:
                if message.age_ms <= _STALE_AFTER_MS:
                    view.age_lost(elapsed)
                if is_lost:
                    view.mark_lost()
                view.error, view.confirmed_at = None, max(view.confirmed_at, confirmed_at)
                if stream.in_reset or stream.buffer:
                    view.apply(stream.in_reset, stream.buffer)
                    stream.in_reset, stream.buffer, stream.applied = False, {}, message.revision

        if message.age_ms <= _STALE_AFTER_MS:
            if self._logged:
                log.info("watch of %s has resumed", self._selector.services[0])
            self._failures, self._denials, self._logged = 0, 0, None
            idle = _LEGACY_IDLE_TIMEOUT if message.more or not message.age_ms else _IDLE_TIMEOUT
            self._search_at = time.monotonic() + idle
        elif not self._failures:
            self._fail_stale(stream.connection)

    def _fail_stale(self, connection: Connection) -> None:
        self._fail(connection, UnavailableError(f"{connection.address} is not current"))

    def _fail(self, connection: Connection | None, error: RollcallError) -> None:
        """Records the error, and schedules the next attempt."""
        if self._view.closed:
            return
        if depends_on_node(error):
            self._nodes.fail_over(connection)
        delay = retry_delay(self._failures, 3)
        self._failures += 1
        if error.code is grpc.StatusCode.UNAUTHENTICATED:
            self._denials += 1
            if self._denials < self._nodes.round:  # This node's clock may be wrong.
                self._search_at = 0
                return
        is_new = not self._logged and self._failures > self._nodes.count
        if isinstance(error, RejectedError):
            # After a rotation, the first retry already has the new token.
            if self._failures > 1:
                delay = _REJECTION_DELAY
            is_new = not self._logged or self._logged.code is not error.code
        if is_new:
            self._logged = error
            name = self._selector.services[0]
            log.warning("watch of %s failed, keeping the last list: %s", name, error)
        self._search_at = time.monotonic() + delay
        with self._view.monitor:
            self._view.error = error
            self._view.monitor.notify_all()
