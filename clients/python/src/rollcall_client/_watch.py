"""Feeds a view from one watch stream after another."""

import base64
import math
import threading
import time
import weakref
from collections.abc import Callable
from contextlib import suppress

from . import _wire_pb2 as wire
from ._errors import DENIALS, RejectedError, RollcallError, UnavailableError, depends_on_node, log
from ._nodes import ATTEMPT_TIMEOUT, Connection, Nodes, retry_delay
from ._process import is_uwsgi_master, park_if_forked
from ._saved_list import SavedList
from ._status import StatusCode
from ._threads import background_thread
from ._view import Update, View

_PROGRESS_INTERVAL_MS = 2000
_STALE_AFTER_MS = 3000
# A progress message may be 1 s late.
_IDLE_TIMEOUT = 3.5
# The wait for a stream's first message, and for each further page of a large one.
_PAGE_TIMEOUT = 6.5
# A drain must learn of the new stream from one node before it loses the old one on another.
_OVERLAP = 0.5
# Leaves time to rotate a token.
_REJECTION_DELAY = 5.0
# How long a start waits for a registry that neither responds nor refuses connections.
_RESTORE_AFTER = 3.0
_POLL_INTERVAL = 1.0


def _cluster_of(token: str) -> bytes:
    """The cluster's uuid, which every release puts after the first byte of a token."""
    return base64.urlsafe_b64decode(token[:24].ljust(24, "A"))[1:17]


class _Stream:
    """One call."""

    def __init__(self, nodes: Nodes, view: View, request: wire.WatchRequest) -> None:
        self.connection = nodes.acquire()
        self.in_reset = False
        self.buffer: list[tuple[str, Update]] = []
        self.applied = 0
        self.close_at = math.inf
        self._nodes = nodes
        self._view = view
        self._channel = self.connection.channel
        with view.monitor:
            self._sent = view.acknowledgement(0)
        request.MergeFrom(self._sent)
        try:
            self._call = self._channel.start("Registry/Watch", request, nodes.metadata())
        except RollcallError:
            nodes.fail_over(self.connection)
            nodes.release(self.connection)
            raise

    def acknowledge(self) -> None:
        with self._view.monitor:
            request = self._view.acknowledgement(self.applied)
        if request != self._sent:
            self._sent = request
            self._channel.send(self._call, request)

    def next(self, timeout: float) -> wire.WatchResponse | RollcallError | None:
        try:
            return self._channel.receive(self._call, wire.WatchResponse, timeout)
        except RollcallError as error:
            return error

    def interrupt(self) -> None:
        self._channel.interrupt(self._call)

    def close(self) -> None:
        self._channel.cancel(self._call)
        self._nodes.release(self.connection)


class User:
    """Keeps a watch open until it is released or garbage-collected."""


class Watch:
    """Shared by the equal queries of one process."""

    def __init__(
        self, nodes: Nodes, selector: wire.Selector, port_name: str | None, saved: SavedList
    ) -> None:
        self.view = View(port_name, self._interrupt)
        self.closed = False
        self.users: weakref.WeakSet[User] = weakref.WeakSet()
        self.used_at = time.monotonic()
        self.outlives_users = False  # An adapter is a user only until it has picked an instance.
        self.on_step: Callable[[], None] = lambda: None  # Runs every few seconds, or more often.
        self._nodes = nodes
        self._saved = saved
        self._restore_at = time.monotonic() + _RESTORE_AFTER
        self._starting = threading.RLock()
        self._thread: threading.Thread | None = None
        self._polled_at = -math.inf
        self._streams: list[_Stream] = []
        self._candidate: _Stream | None = None  # Has not responded yet.
        self._selector = selector
        self._token = ""  # Of the last complete state.
        self._active: _Stream | None = None
        self._search_at = 0.0  # When to try the next node.
        self._failures = 0  # Since the last message from a current node.
        self._denials = 0  # The failures that rejected the token.
        self._revision = 0  # Of the last complete state.
        self._received_at = 0.0  # When that state, or the last progress, arrived.
        self._logged: RollcallError | None = None

    def start(self, is_done: Callable[[], bool], timeout: float | None) -> float | None:
        """Returns how long the caller has yet to wait for ``is_done``.

        Where no thread can run, the caller itself updates the list.
        """
        if self._thread:
            return timeout
        with self._starting:
            if not self._thread and not is_uwsgi_master():
                name = f"rollcall-watch-{self._selector.services[0]}"
                thread = background_thread(name, self._run)
                with suppress(RuntimeError):  # The process is at its limit of threads.
                    thread.start()
                    self._thread = thread
            if self._thread:
                return timeout
            self._poll(is_done, math.inf if timeout is None else timeout)
            return 0

    def close(self) -> None:
        self.closed = True
        self._interrupt()
        self.view.wake_all()

    def join(self) -> None:
        if self._thread:
            self._thread.join(ATTEMPT_TIMEOUT)

    def _poll(self, is_done: Callable[[], bool], timeout: float) -> None:
        began, failures = time.monotonic(), self._failures

        def is_finished() -> bool:
            is_recent = max(self._received_at, self._polled_at) > began - _POLL_INTERVAL
            with self.view.monitor:
                return (is_recent or self._failures > failures) and is_done()

        if not is_finished():
            self._run(is_finished, began + timeout)
            self._polled_at = time.monotonic()

    def _run(self, is_done: Callable[[], bool] = lambda: False, deadline: float = math.inf) -> None:
        while not self.closed and not is_done() and time.monotonic() < deadline:
            park_if_forked(self._nodes.owner)
            try:
                self._step(deadline)
                self.on_step()
            except Exception as error:
                log.exception("watch of %s failed, retrying", self._selector.services[0])
                self._disconnect()
                self._fail(None, UnavailableError(repr(error)))
        self._disconnect()
        self._saved.save(self.view, is_final=True)

    def _step(self, deadline: float) -> None:
        for one in list(self._streams):
            if one.close_at <= time.monotonic():
                self._close(one)
            else:
                one.acknowledge()
        if self._restore_at <= time.monotonic():
            self._restore_at = math.inf
            self._saved.restore(self.view)
            return
        self._saved.save(self.view)
        times = (self._search_at, self._restore_at, *(one.close_at for one in self._streams))
        timeout = min(deadline, *times) - time.monotonic()
        stream = self._candidate or self._active
        if not stream:
            self.view.monitor.until(lambda: self.closed, timeout)
        elif isinstance(received := stream.next(timeout), RollcallError):
            self._abandon(stream, received)
        elif received is not None and (stream is self._active or self._adopts(stream, received)):
            self._receive(stream, received)
        if self.closed or time.monotonic() < self._search_at:
            return
        if self._candidate:
            address = self._candidate.connection.channel.address
            self._abandon(self._candidate, UnavailableError(f"{address} did not respond in time"))
        else:
            self._move()

    def _interrupt(self) -> None:
        for stream in list(self._streams):
            stream.interrupt()

    def _close(self, stream: _Stream) -> None:
        self._streams.remove(stream)
        if stream is self._active:
            self._active = None
        if stream is self._candidate:
            self._candidate = None
        stream.close()

    def _abandon(self, stream: _Stream, error: RollcallError) -> None:
        self._fail(stream.connection, error)
        self._close(stream)

    def _disconnect(self) -> None:
        self._search_at = 0
        for stream in list(self._streams):
            self._close(stream)

    def _move(self) -> None:
        """Tries the next node.

        The old stream stays open, so that drains keep waiting for this watcher. It is not read
        meanwhile, so the new one continues exactly at the token.
        """
        if self._active:
            self._nodes.fail_over(self._active.connection)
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
            self._candidate = _Stream(self._nodes, self.view, request)
        except RollcallError as error:
            self._fail(None, error)
            return
        self._streams.append(self._candidate)
        self._search_at = time.monotonic() + _PAGE_TIMEOUT

    def _adopts(self, stream: _Stream, first: wire.WatchResponse) -> bool:
        if first.age_ms > _STALE_AFTER_MS:
            self._fail_stale(stream.connection)
            if self._active:
                self._close(stream)
                return False
        if self._active:
            self._active.close_at = time.monotonic() + _OVERLAP
        self._active, self._candidate = stream, None
        return True

    def _receive(self, stream: _Stream, message: wire.WatchResponse) -> None:
        view = self.view
        confirmed_at = time.monotonic() - message.age_ms / 1000
        if message.reset:
            stream.in_reset, stream.buffer = True, []
        stream.buffer += view.decode(message.changes)
        if not message.more:
            self._nodes.learn_members(message.membership_index)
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
                    view.age_probations(elapsed)
                self._restore_at = math.inf
                self._saved.supersede(view)
                if stream.in_reset:
                    view.is_readable = not message.unreadable_services
                if stream.in_reset or not stream.buffer:
                    policies = (one.policy for one in message.call_policies)
                    view.policy.CopyFrom(next(policies, wire.CallPolicy()))
                view.error, view.confirmed_at = None, max(view.confirmed_at, confirmed_at)
                if stream.in_reset or stream.buffer:
                    view.apply(stream.in_reset, stream.buffer, is_lost)
                    stream.in_reset, stream.buffer, stream.applied = False, [], message.revision

        if message.age_ms <= _STALE_AFTER_MS:
            if self._logged:
                log.info("watch of %s has resumed", self._selector.services[0])
            self._failures, self._denials, self._logged = 0, 0, None
            idle = _PAGE_TIMEOUT if message.more else _IDLE_TIMEOUT
            self._search_at = time.monotonic() + idle
        elif not self._failures:
            self._fail_stale(stream.connection)

    def _fail_stale(self, connection: Connection) -> None:
        self._fail(connection, UnavailableError(f"{connection.channel.address} is not current"))

    def _fail(self, connection: Connection | None, error: RollcallError) -> None:
        """Records the error, and schedules the next attempt."""
        if self.closed:
            return
        if depends_on_node(error):
            self._nodes.fail_over(connection)
        delay = retry_delay(self._failures, 3)
        self._failures += 1
        if error.code is StatusCode.UNAUTHENTICATED:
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
            self._restore_at = math.inf
            self._saved.reject(self.view, is_denied=error.code in DENIALS)
        elif self._failures >= self._nodes.round and self._restore_at < math.inf:
            self._restore_at = 0
        if is_new:
            self._logged = error
            name = self._selector.services[0]
            log.warning("watch of %s failed, keeping the last list: %s", name, error)
        self._search_at = time.monotonic() + delay
        with self.view.monitor:
            self.view.error = error
            self.view.monitor.notify_all()
