"""Chooses the host that an instance advertises."""

import socket
from collections.abc import Iterable
from contextlib import suppress
from ipaddress import ip_address

from ._config import split_address
from ._errors import RejectedError, log
from ._status import StatusCode


def is_wildcard(host: str) -> bool:
    with suppress(ValueError):
        return ip_address(host.strip("[]")).is_unspecified
    return host in ("*", "0")


def is_own_host(host: str) -> bool:
    """Whether this machine is meant, without a DNS lookup."""
    try:
        address = ip_address(host.strip("[]"))
    except ValueError:
        return host.lower() in ("", "localhost", socket.gethostname().lower())
    family = socket.AF_INET if address.version == 4 else socket.AF_INET6
    # The standard library cannot list the addresses of the interfaces, but only those can be bound.
    with suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.bind((str(address), 0))
        return True
    return address.is_loopback


def advertised_host(nodes: Iterable[str], bound: str | None, port: int) -> str:
    """The local address on the route to a node. ``bound`` is the server's address, if known."""
    is_local = bool(bound and ip_address(bound).is_loopback)
    if bound and not is_local and not is_wildcard(bound):
        return bound
    host = _routed_host(nodes)
    if not host:
        return bound if bound and is_local else "127.0.0.1"
    check_reachable(host, bound, port)
    return host


def check_reachable(host: str, bound: str | None, port: int) -> None:
    wildcard = "::" if ":" in host else "0.0.0.0"
    problem = f"so callers cannot reach it at {host}: listen on {wildcard}, or pass host"
    if (bound and ip_address(bound).is_loopback) or (bound == "0.0.0.0" and ":" in host):
        message = f"host: the server listens on {bound}, {problem}"
        raise RejectedError(message, StatusCode.INVALID_ARGUMENT)
    # Only a warning, because NAT or a sidecar may forward the connections of other hosts.
    if not bound and not _accepts(host, port) and _accepts("localhost", port):
        log.warning("the server listens on loopback port %d, %s", port, problem)


def _routed_host(nodes: Iterable[str]) -> str | None:
    for address in nodes:
        with suppress(OSError, ValueError):
            family, *_, remote = socket.getaddrinfo(*split_address(address))[0]
            # Connecting a UDP socket selects a route, and sends nothing.
            with socket.socket(family, socket.SOCK_DGRAM) as probe:
                probe.connect(remote)
                local: str = probe.getsockname()[0]
            if not ip_address(local).is_loopback:
                return local
    return None


def _accepts(host: str, port: int) -> bool:
    with suppress(OSError, OverflowError), socket.create_connection((host, port), 0.5):
        return True
    return False
