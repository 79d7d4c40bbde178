"""The calls that create, renew and end one registration."""

import math
import secrets
import threading
import time
from contextlib import suppress
from operator import attrgetter

from . import _wire_pb2 as wire
from ._checks import CheckStatus, parse_check_status, reported_name
from ._client_name import note_registration
from ._config import build
from ._errors import (
    ClosedError,
    FencedError,
    OutcomeUnknownError,
    RejectedError,
    RollcallError,
    is_other_generation,
    log,
)
from ._heartbeat_connection import HeartbeatConnection
from ._host import advertised_host, is_own_host
from ._nodes import ATTEMPT_TIMEOUT, Nodes
from ._status import StatusCode

# Also the time for which a node waits in one call.
DRAIN_TIMEOUT = 15.0
_MAX_ID_LENGTH = 128


def _is_lost(error: RollcallError) -> bool:
    return error.code is StatusCode.NOT_FOUND or is_other_generation(error)


class Lease:
    def __init__(self, nodes: Nodes, record: wire.Instance, bound: str | None) -> None:
        note_registration(record.service_name)
        self.id = record.instance_id
        self.generation = 0
        self.interval = 0.0
        self.stop = threading.Event()
        self.connection = HeartbeatConnection(nodes, self.stop)
        self._nodes = nodes
        self._record = record
        self._bound = bound
        self._is_self = bool(bound) or is_own_host(record.host)  # It dies with this process.
        self._reports: dict[str, wire.ReportCheckRequest] = {}  # The latest of each check.
        self._unsent: set[str] = set()
        self._reporting = threading.Lock()
        self._namespace = record.namespace
        self._unconfirmed = False  # A Register call has not succeeded, but may have been applied.
        self._removal: wire.DeregisterRequest | None = None
        self._lock = threading.Lock()  # Guards the lifecycle and its revision.
        self._lifecycle = record.lifecycle
        self._lifecycle_revision = 0.0

    def register(self) -> None:
        record = self._record
        if not record.host:
            record.host = advertised_host(
                self._nodes.addresses(self.stop), self._bound, record.port
            )
        if not self.id:
            suffix = f"-{record.port}-{secrets.token_hex(4)}"
            prefix = f"{record.service_name}-{record.host}"[: _MAX_ID_LENGTH - len(suffix)]
            self.id = record.instance_id = prefix + suffix
        record.lifecycle = self._lifecycle
        request = wire.RegisterRequest(
            instance=record, request_id=secrets.token_hex(16), self_registered=self._is_self
        )
        if self.stop.is_set():
            raise ClosedError(f"{self.id} was deregistered")
        try:
            response = self._nodes.call(
                "Registry/Register",
                request,
                wire.RegisterResponse,
                stop=self.stop,
                on_success=self.connection.keep,
            )
        except OutcomeUnknownError:
            self._unconfirmed = True
            raise
        self._unconfirmed = False
        self._unsent.update(self._reports)  # A lost registration has lost its results too.
        self.generation, self.interval = response.generation, response.heartbeat_interval_ms / 1000

    def renew(self) -> None:
        self._confirm(time.monotonic() + ATTEMPT_TIMEOUT)
        beat = wire.Beat(
            namespace=self._namespace,
            instance_id=self.id,
            generation=self.generation,
            self_registered=self._is_self,
        )
        response = self._nodes.call(
            "Registry/Heartbeat",
            wire.HeartbeatRequest(beats=[beat]),
            wire.HeartbeatResponse,
            stop=self.stop,
            on_success=self.connection.keep,
            # Allows for WAN latency, but leaves a frozen node within a short TTL.
            attempt_timeout=min(ATTEMPT_TIMEOUT, max(1, self.interval)),
        )
        self._nodes.learn_members(response.membership_index)
        if not response.failures:
            return
        if response.failures[0].reason == wire.BeatFailure.FENCED:
            raise FencedError(f"another process has registered the id {self.id}")
        with suppress(RollcallError):
            self._recall_lifecycle()
        self.register()
        log.warning("registered %s again, because the registry had lost it", self.id)

    def set_status(
        self, status: wire.Status, lifecycle: wire.Instance.Lifecycle, deadline: float
    ) -> bool:
        """Returns False if the instance must be registered first, or has been fenced."""
        with self._lock:
            # Until the write is applied, no record from the journal may override it.
            self._lifecycle, self._lifecycle_revision = lifecycle, math.inf
        if not self.generation:
            return False
        request = wire.SetStatusRequest(
            namespace=self._namespace,
            instance_id=self.id,
            generation=self.generation,
            status=status,
            request_id=secrets.token_hex(16),
        )
        try:
            response = self._nodes.call(
                "Registry/SetStatus",
                request,
                wire.SetStatusResponse,
                deadline=deadline,
                stop=self.stop,
            )
        except RejectedError as error:
            if _is_lost(error):
                return False
            raise
        with self._lock:
            self._lifecycle, self._lifecycle_revision = lifecycle, response.revision
        return True

    def queue_report(self, status: CheckStatus, output: str, check: str | None) -> None:
        name = reported_name(self._record.checks, check)
        parsed = parse_check_status("status", status)
        self._reports[name] = build(
            wire.ReportCheckRequest, check=name, status=parsed, output=output
        )
        self._unsent.add(name)

    def send_reports(self) -> bool:
        """Sends one at a time, so that an older status never wins. Returns False if any remain."""
        with self._reporting:
            while self._unsent and self.generation:
                report = self._reports[self._unsent.pop()]
                report.namespace, report.instance_id = self._namespace, self.id
                report.generation = self.generation
                try:
                    self._nodes.call(
                        "Registry/ReportCheck",
                        report,
                        wire.ReportCheckResponse,
                        deadline=time.monotonic() + min(ATTEMPT_TIMEOUT, max(1, self.interval)),
                        stop=self.stop,
                    )
                except RollcallError as error:
                    if isinstance(error, RejectedError) and not _is_lost(error):
                        raise
                    self._unsent.add(report.check)
                    break
            return not self._unsent

    def remove(self, deadline: float) -> None:
        """A call of its own, because the long wait of a drain would hide a frozen node."""
        self._confirm(deadline)
        if not self.generation:  # It would match the instance of any process.
            return
        request = wire.DeregisterRequest(
            namespace=self._namespace,
            instance_id=self.id,
            generation=self.generation,
            request_id=secrets.token_hex(16),
        )
        try:
            self._nodes.call(
                "Registry/Deregister", request, wire.DeregisterResponse, deadline=deadline
            )
        except RejectedError as error:
            if not is_other_generation(error):
                raise
        else:
            request.drain.SetInParent()
            self._removal = request

    def drain(self, deadline: float) -> bool:
        """Returns whether every watcher has stopped using the removed instance."""
        if self._removal is None:
            return True
        blockers = ""
        with suppress(RollcallError):
            while time.monotonic() < deadline:
                response = self._nodes.call(
                    "Registry/Deregister",
                    self._removal,
                    wire.DeregisterResponse,
                    deadline=deadline,
                    attempt_timeout=DRAIN_TIMEOUT + ATTEMPT_TIMEOUT,
                )
                if not response.watchers_pending:
                    return True
                if response.blockers:
                    blockers = f" ({'; '.join(response.blockers)})"
                time.sleep(0.1)  # A node that shuts down responds early.
        log.warning("%s is deregistered, but watchers may still use it%s", self.id, blockers)
        return False

    def read(self, deadline: float, stop: threading.Event | None = None) -> wire.Instance:
        """Returns the record that has the instance's id, or an empty one."""
        request = wire.GetInstanceRequest(namespace=self._namespace, instance_id=self.id)
        try:
            return self._nodes.call(
                "Registry/GetInstance",
                request,
                wire.GetInstanceResponse,
                deadline=deadline,
                stop=stop,
            ).instance
        except RejectedError as error:
            if error.code is not StatusCode.NOT_FOUND:
                raise
            return wire.Instance()

    def _confirm(self, deadline: float) -> None:
        """Adopts the generation that a Register call with an unknown outcome has created."""
        if not self._unconfirmed:
            return
        found, identity = self.read(deadline), attrgetter("service_name", "host", "port")
        if identity(found) == identity(self._record):
            self.generation = found.generation
        self._unconfirmed = False

    def _recall_lifecycle(self) -> None:
        """Reads the journal, so that an instance that an operator has drained stays drained."""
        response = self._nodes.call(
            "Registry/History",
            wire.HistoryRequest(namespace=self._namespace, instance_id=self.id, page_size=1),
            wire.HistoryResponse,
            deadline=time.monotonic() + ATTEMPT_TIMEOUT,
            stop=self.stop,
        )
        with self._lock:
            for lost in (entry.change.instance for entry in response.entries):
                if lost.generation == self.generation and lost.revision > self._lifecycle_revision:
                    self._lifecycle = lost.lifecycle
