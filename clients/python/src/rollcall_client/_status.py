"""gRPC status codes. They are grpcio's where it is installed, for comparisons with ``is``."""

from enum import Enum
from typing import TYPE_CHECKING

__all__ = ["StatusCode"]

_NAMES = """OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS
    PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED
    INTERNAL UNAVAILABLE DATA_LOSS UNAUTHENTICATED"""

try:
    from grpc import StatusCode
except ImportError:
    if not TYPE_CHECKING:
        StatusCode = Enum(
            "StatusCode",
            {one: (code, one.lower().replace("_", " ")) for code, one in enumerate(_NAMES.split())},
        )
