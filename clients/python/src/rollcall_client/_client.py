"""The entry point of the library."""

from __future__ import annotations

import asyncio
import atexit
import math
import threading
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Literal

from . import _wire_pb2 as wire
from ._config import TLS, Token, env, is_random_order, parse_endpoints, tls_from_env
from ._errors import ClosedError
from ._lease import DRAIN_TIMEOUT
from ._nodes import Nodes
from ._registration import Registration, Status, deregister_all, parse_status
from ._service import Service


class Client:
    """A connection to a cluster. One is enough for a process.

    It connects on first use, so it can be created before a server forks its workers. It is closed
    at interpreter exit. An invalid setting raises ValueError.

    Args:
        endpoints: The nodes as ``host:port``. A name may resolve to several nodes.
            Default: ROLLCALL_ENDPOINTS, or the addresses of ``rollcall dev``.
        endpoint_order: Default: ROLLCALL_ENDPOINT_ORDER, or ``random``.
        namespace: Default: ROLLCALL_NAMESPACE, or ``default``.
        token: An access token, or the path of a file that is read for every call.
            Default: ROLLCALL_TOKEN, or ROLLCALL_TOKEN_FILE.
        tls: Default: ROLLCALL_TLS_CA, ROLLCALL_TLS_CERT and ROLLCALL_TLS_KEY.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        endpoint_order: Literal["random", "listed"] | None = None,
        namespace: str | None = None,
        token: str | Path | None = None,
        tls: TLS | None = None,
    ) -> None:
        token = token or env("TOKEN") or env("TOKEN_FILE")
        self._namespace = namespace or env("NAMESPACE") or "default"
        self._nodes = Nodes(
            parse_endpoints(endpoints),
            is_random_order(endpoint_order),
            tls or tls_from_env(),
            Token(token) if token else None,
        )
        self._lock = threading.RLock()
        self._closed = False
        self._registrations: set[Registration] = set()
        self._services: set[Service] = set()
        atexit.register(self.close)

    def register(
        self,
        service: str,
        port: int,
        *,
        id: str = "",
        host: str = "",
        ttl: float = 30,
        check: str | None = None,
        status: Status = "healthy",
        weight: int = 0,
        version: str = "",
        region: str = "",
        zone: str = "",
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
        ports: Mapping[str, int] | None = None,
        on_fenced: Callable[[], object] | None = None,
    ) -> Registration:
        """Registers an instance in the background, and again whenever the registry loses it.

        Call it once the port accepts connections.

        Args:
            id: Unique in the namespace. Default: ``service-host-port-`` and 8 random hex digits.
            host: Default: this host's address on the route to the registry.
            ttl: The time without a heartbeat after which the instance expires.
            check: A health check that the registry runs: an HTTP path, ``tcp`` or ``grpc``.
            weight: The relative share of traffic; 0 means 100.
            ports: Additional named ports.
            on_fenced: Called in a background thread when another process has registered the id.
        """
        if ttl <= 0:
            raise ValueError("ttl: must be a positive number of seconds")
        record = wire.Instance(
            namespace=self._namespace,
            service_name=service,
            instance_id=id,
            host=host,
            port=port,
            ttl_ms=math.ceil(ttl * 1000),
            checks=[] if check is None else [_parse_check(check)],
            lifecycle=parse_status(status)[1],
            weight=weight,
            version=version,
            region=region,
            zone=zone,
            tags=_tag_list(tags),
            metadata=metadata,
            ports=ports,
        )
        self._nodes.claim()
        with self._lock:
            self._require_open()
            registration = Registration(self._nodes, record, on_fenced, self._registrations.discard)
            self._registrations.add(registration)
        return registration

    def watch(
        self,
        service: str,
        *,
        version: str = "",
        region: str = "",
        zone: str = "",
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
        port: str | None = None,
    ) -> Service:
        """Returns the healthy instances that match all arguments.

        Keep the result: each one has its own stream. ``port`` selects the instances that have this
        named port, and makes it their ``Instance.port``.
        """
        selector = wire.Selector(
            namespace=self._namespace,
            services=[service],
            healthy_only=True,
            version=version,
            region=region,
            zone=zone,
            tags=_tag_list(tags),
            metadata=metadata,
        )
        with self._lock:
            self._require_open()
            watched = Service(self._nodes, selector, port, self._services.discard)
            self._services.add(watched)
        return watched

    def close(self, timeout: float = DRAIN_TIMEOUT) -> None:
        """Deregisters and drains the remaining instances, and ends all watches."""
        if self._nodes.inherited:  # The instances belong to the parent process.
            return
        with self._lock:
            self._closed = True
        deregister_all(list(self._registrations), timeout)
        # Watches end last, because the requests that are served during a drain may need them.
        for service in list(self._services):
            service.close()
        self._nodes.close()
        atexit.unregister(self.close)

    async def aclose(self, timeout: float = DRAIN_TIMEOUT) -> None:
        await asyncio.to_thread(self.close, timeout)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def _require_open(self) -> None:
        if self._closed:
            raise ClosedError("the client is closed")


def _parse_check(check: str) -> wire.HealthCheck:
    if check.startswith("/"):
        return wire.HealthCheck(http=wire.HttpCheck(path=check))
    if check == "tcp":
        return wire.HealthCheck(tcp=wire.TcpCheck())
    if check == "grpc":
        return wire.HealthCheck(grpc=wire.GrpcCheck())
    raise ValueError(f"check: invalid value {check!r}: use a path such as /healthz, tcp or grpc")


def _tag_list(tags: Sequence[str]) -> Sequence[str]:
    # A string is a sequence too, of one-letter tags.
    return [tags] if isinstance(tags, str) else tags
