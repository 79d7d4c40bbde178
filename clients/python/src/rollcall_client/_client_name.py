"""The name that this process declares to the registry, for ``rollcall callers``."""

from urllib.parse import quote

from ._config import env

_VERSION = "0.8.0-dev"
_MAX_NAME_BYTES = 128
_registered: list[str] = []


def note_registration(service: str) -> None:
    """The first service that the process registers becomes its default name."""
    if not _registered:
        _registered.append(service)


def client_header() -> tuple[str, str]:
    name = env("CLIENT_NAME") or (_registered[0] if _registered else "")
    encoded = quote(name.encode(errors="replace")[:_MAX_NAME_BYTES])
    return "rollcall-client", f"{encoded}; python/{_VERSION}"
