"""The rules by which callers wait for the successor of a service's last instance."""

import re
from collections.abc import Mapping

from . import _wire_pb2 as wire
from ._config import milliseconds

MAX_HELD = 10_000
# The lease of an election has the first key, and a candidate that waits for it the second.
_CAMPAIGN_KEY = "rollcall.campaign"
STANDBY_KEY = "rollcall.standby"

_KEY = "rollcall.restart-timeout-ms"
_MAX_MS = 3_600_000
_HANDOVER_TIMEOUT = 30.0


def restart_metadata(seconds: float | None) -> dict[str, str]:
    if seconds is None:
        return {}
    if isinstance(seconds, int | float) and not 0 <= seconds * 1000 <= _MAX_MS:
        raise ValueError("restart_timeout: must be a number of seconds from 0 to 3600")
    return {_KEY: str(milliseconds("restart_timeout", seconds))}


def restart_timeout_of(metadata: Mapping[str, str], has_standby: bool) -> float:
    value = metadata.get(_KEY)
    if value is None:
        return _HANDOVER_TIMEOUT if has_standby and _CAMPAIGN_KEY in metadata else 0
    return int(value) / 1000 if re.fullmatch("[0-9]+", value) and int(value) <= _MAX_MS else 0


def is_draining(record: wire.Instance) -> bool:
    if record.condition:
        return record.condition == "draining"
    return record.status == wire.DRAINING and not record.maintenance
