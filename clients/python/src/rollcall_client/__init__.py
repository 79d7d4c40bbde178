"""Service registration and discovery for the Rollcall registry.

Heartbeats and watches run in background threads, so a blocked event loop does not interrupt them.
All objects are thread-safe. Each method that can block has a coroutine with the prefix ``a``, and
each context manager also works with ``async with``. Times are in seconds.

The submodules ``requests`` and ``httpx`` call services by name, and ``testing`` has a fake client.
"""

from ._checks import Check, CheckStatus, GrpcCheck, HttpCheck, ReportedCheck, TcpCheck
from ._client import Client
from ._config import TLS
from ._errors import (
    ClosedError,
    FencedError,
    NoInstanceError,
    OutcomeUnknownError,
    RejectedError,
    RollcallError,
    UnavailableError,
)
from ._registration import Registration, Status
from ._service import Pick, Service
from ._view import Instance

__all__ = [
    "TLS",
    "Check",
    "CheckStatus",
    "Client",
    "ClosedError",
    "FencedError",
    "GrpcCheck",
    "HttpCheck",
    "Instance",
    "NoInstanceError",
    "OutcomeUnknownError",
    "Pick",
    "Registration",
    "RejectedError",
    "ReportedCheck",
    "RollcallError",
    "Service",
    "Status",
    "TcpCheck",
    "UnavailableError",
]
