"""The library's logger and exceptions, and the classification of gRPC errors."""

import logging

from ._status import StatusCode

log = logging.getLogger("rollcall_client")


class RollcallError(Exception):
    """The base class. ``code`` is the gRPC status, if the error has one."""

    def __init__(self, message: str, code: StatusCode | None = None) -> None:
        super().__init__(message)
        self.code = code


class RejectedError(RollcallError):
    """The registry rejected the call, as for an invalid field or token."""


class UnavailableError(RollcallError):
    """No node completed the call in time."""


class OutcomeUnknownError(RollcallError):
    """A write got no definite response, and may have been applied."""


class FencedError(RollcallError):
    """Another process has registered the instance's id."""


class NoInstanceError(RollcallError):
    """The service has no instance that may receive traffic."""


class ClosedError(RollcallError):
    """The client, service or registration was shut down."""


DENIALS = {StatusCode.UNAUTHENTICATED, StatusCode.PERMISSION_DENIED}
_REJECTIONS = DENIALS | {
    StatusCode.INVALID_ARGUMENT,
    StatusCode.NOT_FOUND,
    StatusCode.ALREADY_EXISTS,
    StatusCode.FAILED_PRECONDITION,
    StatusCode.OUT_OF_RANGE,
    StatusCode.UNIMPLEMENTED,
}


def from_status(code: StatusCode, details: str, address: str) -> RollcallError:
    if code in _REJECTIONS:
        return RejectedError(details or code.name, code)
    return UnavailableError(f"{address}: {details}", code)


def connect_error(address: str, reason: str) -> RollcallError:
    return UnavailableError(f"failed to connect to {address}: {reason}", StatusCode.UNAVAILABLE)


def was_never_sent(error: RollcallError) -> bool:
    return error.code is None or str(error).startswith("failed to connect")


def is_other_generation(error: RollcallError) -> bool:
    return error.code is StatusCode.FAILED_PRECONDITION and str(error).startswith("generation:")


def depends_on_node(error: RollcallError) -> bool:
    """Whether another node, or a new TLS handshake, may give another result."""
    same = (StatusCode.INVALID_ARGUMENT, StatusCode.NOT_FOUND, StatusCode.PERMISSION_DENIED)
    return error.code not in same and not is_other_generation(error)
