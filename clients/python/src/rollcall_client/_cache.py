"""The file from which a client starts during an outage, in the format of the Node SDK's."""

import hashlib
import json
import os
import secrets
import stat
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path
from typing import Any

from ._errors import log
from ._view import Instance

_MAGIC = b"rollcall-cache "
_MAX_BYTES = 4 << 20
# By then, addresses may belong to other services.
_MAX_AGE = 7 * 24 * 3600
_MAX_CLOCK_STEP = 60


def _header(body: bytes) -> bytes:
    return _MAGIC + b"1 " + hashlib.sha256(body).hexdigest().encode()


def _age(entry: Any) -> float:
    return time.time() - float(entry["confirmedAtMs"]) / 1000


class CacheFile:
    """Logs each problem once, and never raises."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._lock = threading.Lock()
        self._problems: dict[str, str] = {}

    def load(self, key: str) -> tuple[Sequence[Instance], float] | None:
        """Returns the list, and when it was confirmed on the monotonic clock."""
        with self._reporting("is ignored"):
            if entry := self._read().get(key):
                saved = [Instance(**{**one, "tags": tuple(one["tags"])}) for one in entry["value"]]
                return saved, time.monotonic() - max(0, _age(entry))
        return None

    def save(self, key: str, instances: Sequence[Instance] | None, confirmed_at: float) -> None:
        """None removes the entry. Keeps the entries of other processes."""
        with self._lock, self._reporting("is not up to date"):
            entries, age = {}, time.monotonic() - confirmed_at
            with self._reporting("is ignored"):
                entries = self._read()
            if instances is None:
                if not entries.pop(key, None):
                    return
            elif key not in entries or age <= _age(entries[key]) + 0.01:
                value = [asdict(one) for one in instances]
                entries[key] = {"confirmedAtMs": int((time.time() - age) * 1000), "value": value}
            texts, free = {}, _MAX_BYTES - 128
            for pair in sorted(entries.items(), key=lambda pair: _age(pair[1])):
                if len(text := json.dumps(pair, separators=(",", ":"))) < free:
                    texts[pair[0]], free = text, free - len(text) - 1
            self._replace(f"[{','.join(texts.values())}]".encode())
            if key in entries and key not in texts:
                raise ValueError(f"some services do not fit into its limit of {_MAX_BYTES} bytes")

    def _content(self, limit: int) -> bytes:
        if not os.path.lexists(self._path):
            return b""
        if not stat.S_ISREG(self._path.lstat().st_mode):
            raise ValueError("it is not a regular file: choose another path")
        with self._path.open("rb") as file:
            return file.read(limit)

    def _read(self) -> dict[str, Any]:
        if not (content := self._content(_MAX_BYTES)):
            return {}
        # The file decides where requests go.
        info = self._path.lstat()
        if os.name == "posix" and (info.st_uid not in (0, os.getuid()) or info.st_mode & 0o002):
            raise ValueError("another user can write to it")
        header, _, body = content.rstrip(b"\n").partition(b"\n")
        if header != _header(body):
            raise ValueError("it is corrupt or has an unknown format")
        pairs = json.loads(body)
        return {key: one for key, one in pairs if -_MAX_CLOCK_STEP <= _age(one) <= _MAX_AGE}

    def _replace(self, body: bytes) -> None:
        if not _MAGIC.startswith(self._content(len(_MAGIC))):
            raise ValueError("it has other content, and is left unchanged: choose another path")
        self._path.parent.mkdir(0o700, parents=True, exist_ok=True)
        temporary = Path(f"{self._path}.{secrets.token_hex(8)}.tmp")
        try:
            with open(
                temporary, "xb", opener=lambda path, flags: os.open(path, flags, 0o600)
            ) as file:
                file.write(b"%s\n%s\n" % (_header(body), body))
                file.flush()
                os.fsync(file.fileno())
            temporary.replace(self._path)
        finally:
            temporary.unlink(missing_ok=True)

    @contextmanager
    def _reporting(self, effect: str) -> Iterator[None]:
        try:
            yield
            self._problems.pop(effect, None)
        except (OSError, ValueError, TypeError, KeyError) as error:
            reason = getattr(error, "strerror", None) or str(error)
            if self._problems.get(effect) != reason:
                log.warning("the cache file %s %s: %s", self._path, effect, reason)
            self._problems[effect] = reason
