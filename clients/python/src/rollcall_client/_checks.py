"""Health checks. A field that is left out has the registry's default. Times are in seconds."""

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import ClassVar, Literal

from . import _wire_pb2 as wire
from ._config import build, milliseconds

CheckStatus = Literal["passing", "warning", "critical"]

_STATUSES = {"passing": wire.PASSING, "warning": wire.WARNING, "critical": wire.CRITICAL}
_DURATIONS = ("interval", "timeout", "deregister_after", "ttl")


@dataclass(frozen=True, kw_only=True)
class Check:
    """The fields that all kinds of check share."""

    _kind: ClassVar[str]
    name: str = ""
    initial_status: CheckStatus | None = None
    deregister_after: float = 0


@dataclass(frozen=True, kw_only=True)
class _Probe(Check):
    address: str = ""
    port: int = 0
    interval: float = 0
    timeout: float = 0
    failures_to_unhealthy: int = 0
    successes_to_healthy: int = 0


@dataclass(frozen=True, kw_only=True)
class _TlsProbe(_Probe):
    tls: bool = False
    tls_verify: bool = False
    tls_ca: str = ""
    tls_server_name: str = ""


@dataclass(frozen=True)
class HttpCheck(_TlsProbe):
    """An HTTP request. ``host`` is its Host header, and ``tls_ca`` is PEM text."""

    _kind = "http"
    path: str = "/"
    _: KW_ONLY
    method: str = ""
    host: str = ""
    headers: Mapping[str, str] | None = field(default=None, repr=False)
    body: str = field(default="", repr=False)
    body_contains: str = ""
    expected_statuses: str = ""
    warning_statuses: str = ""
    max_redirects: int = 0
    failure_body_bytes: int = 0


@dataclass(frozen=True, kw_only=True)
class TcpCheck(_Probe):
    """Passes if a connection opens."""

    _kind = "tcp"


@dataclass(frozen=True, kw_only=True)
class GrpcCheck(_TlsProbe):
    """A call of grpc.health.v1."""

    _kind = "grpc"
    service: str = ""


@dataclass(frozen=True, kw_only=True)
class ReportedCheck(Check):
    """Follows ``Registration.report``, and fails after ``ttl`` without a report."""

    _kind = "reported"
    ttl: float = 0


_MESSAGES = {
    "http": wire.HttpCheck,
    "tcp": wire.TcpCheck,
    "grpc": wire.GrpcCheck,
    "reported": wire.ReportedCheck,
}


def parse_check_status(name: str, status: CheckStatus) -> wire.CheckStatus:
    if status not in _STATUSES:
        raise ValueError(f"{name}: invalid value {status!r}: use passing, warning or critical")
    return _STATUSES[status]


def parse_checks(given: str | Check | Sequence[str | Check] | None) -> list[wire.HealthCheck]:
    if isinstance(given, Sequence) and not isinstance(given, str):
        return [_encode(one) for one in given]
    return [] if given is None else [_encode(given)]


def reported_checks(checks: Sequence[wire.HealthCheck]) -> dict[str, wire.HealthCheck]:
    """By the names that the registry gives them."""
    taken = {check.name for check in checks}
    numbered = (f"reported-{number}" for number in itertools.count(2))
    defaults = (one for one in itertools.chain(["reported"], numbered) if one not in taken)
    return {check.name or next(defaults): check for check in checks if check.HasField("reported")}


def reported_name(checks: Sequence[wire.HealthCheck], given: str | None) -> str:
    names = list(reported_checks(checks))
    if not names:
        raise ValueError("check: the instance has no reported check: pass check=ReportedCheck()")
    if given not in names and (given or len(names) > 1):
        raise ValueError(f"check: must name a reported check: {', '.join(names)}")
    return given or names[0]


def _encode(check: str | Check) -> wire.HealthCheck:
    if isinstance(check, str) and check.startswith("/"):
        check = HttpCheck(check)
    elif check in ("tcp", "grpc"):
        check = TcpCheck() if check == "tcp" else GrpcCheck()
    if not isinstance(check, HttpCheck | TcpCheck | GrpcCheck | ReportedCheck):
        remedy = "use a path such as /healthz, tcp or grpc, or an object such as HttpCheck"
        raise ValueError(f"check: invalid value {check!r}: {remedy}")
    fields = dict(vars(check))
    for name in fields.keys() & _DURATIONS:
        fields[f"{name}_ms"] = milliseconds(f"check.{name}", fields.pop(name))
    if check.initial_status:
        fields["initial_status"] = parse_check_status("check.initial_status", check.initial_status)
    kind = _MESSAGES[check._kind]
    own = {name: fields.pop(name) for name in kind().DESCRIPTOR.fields_by_name if name in fields}
    fields[check._kind] = build(kind, "check.", **own)
    return build(wire.HealthCheck, "check.", **fields)
