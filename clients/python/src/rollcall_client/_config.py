"""Settings from arguments or the environment, and their validation."""

import math
import os
import random
import re
import ssl
import tempfile
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

_DEV_ENDPOINTS = "127.0.0.1:7400,127.0.0.1:7410,127.0.0.1:7420"
_ENDPOINT = re.compile(r"(?:\[[0-9a-fA-F:.]+\]|[\w.-]+):(\d{1,5})", re.ASCII)
# A token that was adopted from Consul is a UUID.
_TOKEN = re.compile(
    r"[^\w/]*(?:bearer\s+)?(rct_[\w-]{43}|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\W*",
    re.ASCII | re.IGNORECASE,
)
_MAX_SECONDS = 2**32 // 1000
_ARGUMENTS = {"service_name": "service", "services": "service", "instance_id": "id"}
_EXPECTED = {
    "int": "a non-negative 32-bit integer",
    "bool": "True or False",
    "tags": "a list of strings",
    "ports": "a mapping of names to integers",
    **dict.fromkeys(("metadata", "headers"), "a mapping of strings to strings"),
}

# Independent of the application's seed, and different in each forked worker.
rng = random.SystemRandom()


def build[Built](kind: Callable[..., Built], prefix: str = "", /, **fields: Any) -> Built:
    """Creates a message. Unlike protobuf, it names the argument that has an invalid value."""
    for name, value in fields.items():
        try:
            kind(**{name: value})
        except (TypeError, ValueError, AttributeError) as error:
            default = getattr(kind(), name)
            expected = _EXPECTED.get(name) or _EXPECTED.get(type(default).__name__, "a string")
            argument = prefix + _ARGUMENTS.get(name, name.removesuffix("_ms"))
            raised = ValueError if isinstance(error, ValueError) else TypeError
            raise raised(f"{argument}: must be {expected}") from None
    return kind(**fields)


def milliseconds(name: str, seconds: float) -> int:
    try:
        if 0 <= seconds <= _MAX_SECONDS:
            return math.ceil(seconds * 1000)
    except TypeError:
        raise TypeError(f"{name}: must be a number of seconds") from None
    raise ValueError(f"{name}: must be a number of seconds from 0 to {_MAX_SECONDS}")


def env(name: str) -> str:
    """Strips quotes, which the env files of containers leave in place."""
    return os.environ.get(f"ROLLCALL_{name}", "").strip("\"' \t\r\n")


def parse_endpoints(given: str | Sequence[str] | None) -> list[str]:
    if given is None:
        given = env("ENDPOINTS") or _DEV_ENDPOINTS
    endpoints = given.replace(",", " ").split() if isinstance(given, str) else list(given)
    for endpoint in endpoints or [""]:
        match = _ENDPOINT.fullmatch(endpoint)
        if not match or not 0 < int(match[1]) < 65536:
            raise ValueError(
                f"endpoints (ROLLCALL_ENDPOINTS): invalid address {endpoint!r}: "
                "use host:port, or [address]:port for IPv6"
            )
    return endpoints


def is_random_order(given: str | None) -> bool:
    order = (given or env("ENDPOINT_ORDER") or "random").lower()
    if order not in ("random", "listed"):
        raise ValueError(
            f"endpoint_order (ROLLCALL_ENDPOINT_ORDER): invalid order {order!r}: "
            "use random or listed"
        )
    return order == "random"


def split_address(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), int(port)


def join_address(host: str, port: int) -> str:
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


@dataclass(frozen=True)
class TLS:
    """Paths or PEM text. Files are read for every new connection, so they can be rotated."""

    ca: str | Path
    cert: str | Path | None = None
    key: str | Path | None = field(default=None, repr=False)


def tls_from_env() -> TLS | None:
    sources = env("TLS_CA"), env("TLS_CERT"), env("TLS_KEY")
    return TLS(*sources) if any(sources) else None


def read_tls(tls: TLS) -> tuple[bytes, bytes]:
    """Returns the CA, and the certificate with its key."""
    ca = _read_pem("ca", tls.ca)
    if not tls.cert and not tls.key:
        return ca, b""
    return ca, _read_pem("key", tls.key) + b"\n" + _read_pem("cert", tls.cert)


def load_tls(tls: TLS) -> ssl.SSLContext:
    ca, identity = read_tls(tls)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # An intermediate CA needs no root.
    context.set_alpn_protocols(["h2"])
    context.load_verify_locations(cadata=ca.decode("ascii", "ignore"))
    if not identity:
        return context
    # The module ssl loads a key only from a path, and would prompt for a missing password.
    with ExitStack() as stack:
        if "-----BEGIN" not in f"{tls.cert}{tls.key}":
            context.load_cert_chain(str(tls.cert), tls.key, password="")
            return context
        if hasattr(os, "memfd_create"):
            descriptor = os.memfd_create("rollcall-key")
            stack.callback(os.close, descriptor)
            path = Path(f"/proc/self/fd/{descriptor}")
        else:
            path = Path(stack.enter_context(tempfile.TemporaryDirectory()), "key.pem")
        path.write_bytes(identity)
        context.load_cert_chain(path, password="")
    return context


def _read_pem(name: str, source: str | Path | None) -> bytes:
    setting = f"tls.{name} (ROLLCALL_TLS_{name.upper()})"
    if not source:
        raise ValueError(f"{setting}: must be set with the other TLS settings")
    text = str(source) if "-----BEGIN" in str(source) else _read_secret(setting, source)
    if "-----END" not in text:
        raise ValueError(f"{setting}: must be in PEM format")
    return text.encode()


def _read_secret(setting: str, path: str | Path) -> str:
    try:
        return Path(path).read_text("utf-8-sig", "replace")
    except OSError as error:
        # The path stays out of the error, because it may be a malformed secret instead.
        problem = f"must be a complete value or a readable file: {error.strerror}"
        raise ValueError(f"{setting}: {problem}") from None


class Token:
    """An access token, or a file that is read for every call."""

    def __init__(self, source: str | Path) -> None:
        self._source = str(source)
        self._last = self._read()

    def current(self) -> str:
        with suppress(ValueError):  # The file may be partly written.
            self._last = self._read()
        return self._last

    def _read(self) -> str:
        setting, source = "token (ROLLCALL_TOKEN, ROLLCALL_TOKEN_FILE)", self._source
        match = _TOKEN.fullmatch(source) or _TOKEN.fullmatch(_read_secret(setting, source))
        if not match:
            raise ValueError(f"{setting}: {source} must contain one token and nothing else")
        return match[1]
