"""gRPC calls on one connection, with the HTTP/2 implementation of the package h2.

The channel has no thread: one of the callers that wait for a message reads for all of them.
"""

import os
import selectors
import socket
import ssl
import struct
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from urllib.parse import unquote

from google.protobuf.message import DecodeError, Message
from h2 import events
from h2.connection import H2Connection
from h2.errors import ErrorCodes
from h2.exceptions import H2Error

from ._config import split_address
from ._errors import RollcallError, UnavailableError, connect_error, from_status
from ._process import park_if_forked
from ._status import StatusCode

_PREFIX = struct.Struct(">BI")
_FRAME_HEADER_BYTES = 9
_GOAWAY = 7
_CLOSING = "the node is closing the connection"
_WINDOW_BYTES = 4 << 20
_MAX_MESSAGE_BYTES = 64 << 20
_WOULD_BLOCK = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)
_CODES = {str(code.value[0]).encode(): code for code in StatusCode}
_HTTP_CODES = {
    "400": StatusCode.INTERNAL,
    "401": StatusCode.UNAUTHENTICATED,
    "403": StatusCode.PERMISSION_DENIED,
    "404": StatusCode.UNIMPLEMENTED,
    **dict.fromkeys(("429", "502", "503", "504"), StatusCode.UNAVAILABLE),
}
_RESET_CODES: dict[int, StatusCode] = {
    ErrorCodes.REFUSED_STREAM: StatusCode.UNAVAILABLE,
    ErrorCodes.CANCEL: StatusCode.CANCELLED,
    ErrorCodes.ENHANCE_YOUR_CALM: StatusCode.RESOURCE_EXHAUSTED,
    ErrorCodes.INADEQUATE_SECURITY: StatusCode.PERMISSION_DENIED,
}

type Metadata = Sequence[tuple[str, str]]

_channels: weakref.WeakSet[Channel] = weakref.WeakSet()


def close_inherited() -> None:
    """A child's copy of a socket would hide the death of the parent from the node."""
    for channel in list(_channels):
        if channel.owner != os.getpid():
            channel.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=close_inherited)


class Call:
    def __init__(self, stream_id: int, is_unary: bool) -> None:
        self.stream_id = stream_id
        self.is_unary = is_unary
        self.unsent = bytearray()
        self.partial = bytearray()
        self.messages: deque[bytes] = deque()
        self.headers: dict[bytes, bytes] = {}
        self.end: RollcallError | None = None
        self.interrupted = False


class Channel:
    """Connects to ``address``, and verifies the name in ``authority``."""

    def __init__(
        self, address: str, authority: str, tls: ssl.SSLContext | None, timeout: float
    ) -> None:
        self.address = address
        self.owner = os.getpid()
        self._origin = [(":scheme", "https" if tls else "http"), (":authority", authority)]
        self._changed = threading.Condition()
        self._reader: int | None = None
        self._calls: dict[int, Call] = {}
        self._unsent = bytearray()
        self._received = bytearray()
        self._is_ready = False
        self._is_closing = False
        self._failure = ""
        self._h2 = H2Connection()
        self._h2.initiate_connection()
        self._h2.increment_flow_control_window(_WINDOW_BYTES)
        deadline = time.monotonic() + timeout
        try:
            self._socket = socket.create_connection(split_address(address), timeout)
            park_if_forked(self.owner)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                name = split_address(authority)[0].rstrip(".")
                self._socket = tls.wrap_socket(self._socket, server_hostname=name)
            self._waker, self._woken = socket.socketpair()
        except OSError as error:
            raise connect_error(address, str(error)) from None
        _channels.add(self)
        for one in (self._socket, self._waker, self._woken):
            one.setblocking(False)
        self._flush()
        self._wait(lambda: self._is_ready, deadline)
        if not self._is_ready:
            self.close()
            raise connect_error(address, self._failure or "timed out")

    def is_open(self) -> bool:
        """Reads first, because a node closes a connection that no caller has read for 30 s."""
        with self._changed:
            if self._reader is None:
                self._read()
            return not (self._failure or self._is_closing)

    def wait_closed(self, stop: threading.Event, deadline: float) -> bool:
        """Reads until the deadline, or until ``stop`` is set and ``wake`` is called."""
        self._wait(lambda: self._is_closing or stop.is_set(), deadline)
        return bool(self._failure or self._is_closing)

    def unary[Response: Message](
        self, method: str, request: Message, kind: type[Response], timeout: float, meta: Metadata
    ) -> Response:
        limit = ("grpc-timeout", f"{max(1, round(timeout * 1000))}m")
        call = self.start(method, request, [*meta, limit], is_unary=True)
        try:
            self._wait(lambda: bool(call.end), time.monotonic() + timeout)
            if call.end and call.headers.get(b"grpc-status") != b"0":
                raise call.end
            response = self.receive(call, kind, 0) if call.end else None
        finally:
            self.cancel(call)
        if response is None:
            raise from_status(StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded", self.address)
        return response

    def start(self, method: str, request: Message, meta: Metadata, is_unary: bool = False) -> Call:
        headers = [(":method", "POST"), *self._origin, (":path", f"/rollcall.v1.{method}")]
        headers += [("content-type", "application/grpc"), ("te", "trailers"), *meta]
        with self._changed:
            if self._failure or self._is_closing:
                raise connect_error(self.address, self._failure or _CLOSING)
            try:
                call = Call(self._h2.get_next_available_stream_id(), is_unary)
                self._h2.send_headers(call.stream_id, headers)
            except H2Error as error:
                raise connect_error(self.address, repr(error)) from None
            if not is_unary:
                self._h2.increment_flow_control_window(_WINDOW_BYTES, call.stream_id)
            self._calls[call.stream_id] = call
            self.send(call, request)
        return call

    def send(self, call: Call, message: Message) -> None:
        """Never blocks. A failure is raised by ``receive``."""
        data = message.SerializeToString()
        with self._changed:
            call.unsent += _PREFIX.pack(0, len(data)) + data
            self._flush()
            if self._unsent:
                self.wake()

    def receive[Response: Message](
        self, call: Call, kind: type[Response], timeout: float
    ) -> Response | None:
        """Returns None after the timeout or ``interrupt``. Raises once the call has ended."""
        deadline = time.monotonic() + timeout
        self._wait(lambda: bool(call.messages or call.end or call.interrupted), deadline)
        with self._changed:
            call.interrupted = False
            if not call.messages:
                if call.end:
                    raise call.end
                return None
        try:
            return kind.FromString(call.messages.popleft())
        except DecodeError as error:
            raise from_status(StatusCode.INTERNAL, str(error), self.address) from None

    def interrupt(self, call: Call) -> None:
        """Takes no lock, so the caller may hold any."""
        call.interrupted = True
        self.wake()

    def cancel(self, call: Call) -> None:
        with self._changed:
            self._calls.pop(call.stream_id, None)
            if not (call.is_unary and call.end and not call.unsent):
                with suppress(H2Error):  # The node has closed the stream.
                    self._h2.reset_stream(call.stream_id, ErrorCodes.CANCEL)
                self._flush()

    def close(self) -> None:
        """Sends nothing, and requires that no caller is waiting."""
        for one in (self._socket, self._waker, self._woken):
            with suppress(OSError):
                one.close()

    def wake(self) -> None:
        with suppress(OSError):
            self._waker.send(b"\0")

    def _wait(self, is_done: Callable[[], bool], deadline: float) -> None:
        me = threading.get_ident()
        while True:
            with self._changed:
                left = deadline - time.monotonic()
                if is_done() or self._failure or left <= 0:
                    return
                # A signal handler may have interrupted the reader.
                if self._reader not in (None, me):
                    self._changed.wait(left)
                    continue
                self._reader = me
            try:
                self._select(left)
            finally:
                park_if_forked(self.owner)
                with self._changed:
                    self._reader = None
                    self._changed.notify_all()
                    self._read()

    def _select(self, timeout: float) -> None:
        writable = selectors.EVENT_WRITE if self._unsent else 0
        # Unlike epoll, poll needs no file descriptor, of which the process may have run out.
        with getattr(selectors, "PollSelector", selectors.SelectSelector)() as selector:
            selector.register(self._socket, selectors.EVENT_READ | writable)
            selector.register(self._woken, selectors.EVENT_READ)
            selector.select(timeout)
        with suppress(OSError):
            self._woken.recv(4096)

    def _read(self) -> None:
        try:
            while not self._failure:
                data = self._socket.recv(65536)
                if not data:
                    raise ConnectionError("the connection was closed")
                self._received += data
                while frame := _take_frame(self._received):
                    if frame[3] == _GOAWAY:
                        self._handle_goaway(frame[_FRAME_HEADER_BYTES:])
                    else:
                        for event in self._h2.receive_data(frame):
                            self._handle(event)
        except _WOULD_BLOCK:
            self._flush()
        except (OSError, H2Error) as error:
            self._fail(str(error) or repr(error))

    def _flush(self) -> None:
        park_if_forked(self.owner)
        h2 = self._h2
        try:
            for stream_id, call in self._calls.items():
                while call.unsent and (window := h2.local_flow_control_window(stream_id)) > 0:
                    data = bytes(call.unsent[: min(window, h2.max_outbound_frame_size)])
                    del call.unsent[: len(data)]
                    h2.send_data(stream_id, data, end_stream=call.is_unary and not call.unsent)
            self._unsent += h2.data_to_send()
            while self._unsent and (count := self._socket.send(bytes(self._unsent))):
                del self._unsent[:count]
        except _WOULD_BLOCK:
            pass
        except (OSError, H2Error) as error:
            self._fail(str(error) or repr(error))

    def _handle_goaway(self, payload: bytes) -> None:
        """Accepted calls continue. h2 must not see this frame, or it rejects all that follow."""
        self._is_closing = True
        last_accepted = int.from_bytes(payload[:4]) & 0x7FFFFFFF
        for stream_id in [one for one in self._calls if one > last_accepted]:
            self._calls.pop(stream_id).end = connect_error(self.address, _CLOSING)
        if payload[4:8] != bytes(4):  # The error code.
            raise ConnectionError(_CLOSING)

    def _handle(self, event: events.Event) -> None:
        if isinstance(event, events.RemoteSettingsChanged):
            self._is_ready = True
        elif isinstance(event, events.DataReceived):
            self._h2.acknowledge_received_data(event.flow_controlled_length, event.stream_id)
        call = self._calls.get(getattr(event, "stream_id", 0))
        if not call:
            return
        if isinstance(event, events.ResponseReceived | events.TrailersReceived):
            call.headers.update(event.headers)
        elif isinstance(event, events.DataReceived) and call.headers[b":status"] == b"200":
            call.partial += event.data
            _split_messages(call)
        elif isinstance(event, events.StreamEnded | events.StreamReset):
            call.end = self._end_of(call.headers, event)
            del self._calls[call.stream_id]

    def _end_of(self, headers: dict[bytes, bytes], event: events.Event) -> RollcallError:
        status = unquote(headers.get(b":status", b"200"))
        if b"grpc-status" in headers:
            code = _CODES.get(headers[b"grpc-status"], StatusCode.UNKNOWN)
            details = unquote(headers.get(b"grpc-message", b""))
        elif status == "200" and isinstance(event, events.StreamReset):
            code = _RESET_CODES.get(event.error_code, StatusCode.INTERNAL)
            details = "the stream was reset"
        else:
            code = _HTTP_CODES.get(status, StatusCode.UNKNOWN)
            details = f"HTTP status {status} without a gRPC status"
        if code is StatusCode.OK:
            return UnavailableError(f"{self.address} ended the stream", StatusCode.UNAVAILABLE)
        return from_status(code, details, self.address)

    def _fail(self, reason: str) -> None:
        with self._changed:
            self._failure = self._failure or reason
            for call in self._calls.values():
                call.end = from_status(StatusCode.UNAVAILABLE, reason, self.address)
            self._calls.clear()
            self.wake()


def _take_frame(received: bytearray) -> bytes | None:
    end = _FRAME_HEADER_BYTES + int.from_bytes(received[:3])
    if len(received) < end:
        return None
    frame = bytes(received[:end])
    del received[:end]
    return frame


def _split_messages(call: Call) -> None:
    while len(call.partial) >= _PREFIX.size:
        is_compressed, size = _PREFIX.unpack_from(call.partial)
        if is_compressed or size > _MAX_MESSAGE_BYTES:
            raise ConnectionError("invalid gRPC message: use the address of a node's gRPC port")
        end = _PREFIX.size + size
        if len(call.partial) < end:
            return
        call.messages.append(bytes(call.partial[_PREFIX.size : end]))
        del call.partial[:end]
