"""The rules by which callers wait for the successor of a service's last instance."""

import re
from collections.abc import Mapping

from . import _wire_pb2 as wire
from ._config import milliseconds

DEFAULT_TIMEOUT = 30.0
# A crashed program may never return.
MAX_CRASH_TIMEOUT = 10.0
# Covers the time from a crash until the watch reports it.
BRIDGE_TIMEOUT = 1.0

_KEY = "rollcall.restart-timeout-ms"
_MAX_MS = 3_600_000


def restart_metadata(seconds: float | None) -> dict[str, str]:
    if seconds is None:
        return {}
    if isinstance(seconds, int | float) and not 0 <= seconds * 1000 <= _MAX_MS:
        raise ValueError("restart_timeout: must be a number of seconds from 0 to 3600")
    return {_KEY: str(milliseconds("restart_timeout", seconds))}


def restart_timeout_of(metadata: Mapping[str, str], default: float) -> float:
    """Ignores an invalid value, which a stored record may have."""
    value = metadata.get(_KEY, "")
    return int(value) / 1000 if re.fullmatch("[0-9]+", value) and int(value) <= _MAX_MS else default


def is_draining(record: wire.Instance) -> bool:
    if record.condition:
        return record.condition == "draining"
    return record.status == wire.DRAINING and not record.maintenance
