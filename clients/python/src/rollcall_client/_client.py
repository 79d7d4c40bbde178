"""The entry point of the library."""

import asyncio
import atexit
import signal
import socket
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Literal, Self

from . import _wire_pb2 as wire
from ._cache import CacheFile
from ._channel import close_inherited
from ._checks import Check, parse_checks
from ._config import (
    TLS,
    Token,
    build,
    env,
    is_random_order,
    milliseconds,
    parse_endpoints,
    read_tls,
    tls_from_env,
)
from ._endpoints import Endpoints
from ._errors import ClosedError, log
from ._host import is_wildcard
from ._lease import DRAIN_TIMEOUT, Lease
from ._nodes import Nodes
from ._process import PerProcess
from ._registration import Registration, Status, parse_status
from ._restart import restart_metadata
from ._runtime import Runtime
from ._service import Service
from ._signals import defer_signals

# The shortest TTL that nodes accept by default, if it were in milliseconds.
_SUSPECT_TTL = 2000


class Client:
    """A connection to a cluster. One is enough for a process.

    It connects on first use, and again in a forked child, which leaves the parent's registrations
    alone. It is closed at interpreter exit. An invalid setting raises ValueError.

    Args:
        endpoints: The nodes as ``host:port``. A name may resolve to several nodes.
            Default: ROLLCALL_ENDPOINTS, or the addresses of ``rollcall dev``.
        endpoint_order: Default: ROLLCALL_ENDPOINT_ORDER, or ``random``.
        namespace: Default: ROLLCALL_NAMESPACE, or ``default``.
        token: An access token, or the path of a file that is read for every call.
            Default: ROLLCALL_TOKEN, or ROLLCALL_TOKEN_FILE.
        tls: Default: ROLLCALL_TLS_CA, ROLLCALL_TLS_CERT and ROLLCALL_TLS_KEY.
        cache_file: Keeps the lists for a start during an outage. Default: ROLLCALL_CACHE_FILE.
        probation: False lists and calls only the instances that the registry reports as healthy.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str] | None = None,
        *,
        endpoint_order: Literal["random", "listed"] | None = None,
        namespace: str | None = None,
        token: str | Path | None = None,
        tls: TLS | None = None,
        cache_file: str | Path | None = None,
        probation: bool = True,
    ) -> None:
        token = token or env("TOKEN") or env("TOKEN_FILE")
        known = Endpoints(parse_endpoints(endpoints), is_random_order(endpoint_order))
        source = Token(token) if token else None
        if tls := tls or tls_from_env():
            read_tls(tls)
        cache_file = cache_file or env("CACHE_FILE")
        path = Path(cache_file).absolute() if cache_file else None

        def create_runtime() -> Runtime:
            close_inherited()
            file = CacheFile(path) if path else None
            return Runtime(Nodes(known, tls, source), file, self._runtime.inherited(), probation)

        self._namespace = namespace or env("NAMESPACE") or "default"
        self._runtime: PerProcess[Runtime] = PerProcess(create_runtime)
        self._closed = False
        atexit.register(self.close)

    def register(
        self,
        service: str,
        port: int | socket.socket,
        *,
        id: str = "",
        host: str = "",
        ttl: float = 30,
        check: str | Check | Sequence[str | Check] | None = None,
        status: Status = "healthy",
        weight: int | None = None,
        version: str = "",
        region: str = "",
        zone: str = "",
        tags: Sequence[str] = (),
        metadata: Mapping[str, str] | None = None,
        ports: Mapping[str, int] | None = None,
        restart_timeout: float | None = None,
        on_fenced: Callable[[], object] | None = None,
    ) -> Registration:
        """Registers an instance in the background, and again whenever the registry loses it.

        Call it once the port accepts connections.

        Args:
            port: A number, or the listening socket. With a socket, the registration is rejected
                if other hosts of the cluster cannot reach its address.
            id: Unique in the namespace. Default: ``service-host-port-`` and 8 random hex digits.
            host: Default, also for a wildcard: this host's address on the route to the registry.
            ttl: The time without a heartbeat after which the instance expires.
            check: An HTTP path, ``tcp``, ``grpc``, an object such as HttpCheck, or a list of these.
            weight: The relative share of traffic, 1 to 65535. Default: 100.
            ports: Additional named ports.
            restart_timeout: How long callers hold their requests for a successor, if this is the
                last instance when it drains, deregisters or crashes. At most 3600, of which a
                crash gets at most 10. Default: 30.
            on_fenced: Called in a background thread when another process has registered the id.
        """
        if not (ttl_ms := milliseconds("ttl", ttl)):
            raise ValueError("ttl: must be a positive number of seconds")
        if ttl >= _SUSPECT_TTL and ttl % 1000 == 0:
            log.warning("ttl is in seconds: for %g milliseconds, pass ttl=%g", ttl, ttl / 1000)
        if weight == 0:
            raise ValueError(
                "weight: 0 is not allowed: omit it for the default of 100; "
                "to stop traffic, set the status to draining or starting"
            )
        bound = None
        if hasattr(port, "getsockname"):
            address = port.getsockname()
            if not isinstance(address, tuple) or not address[1]:
                raise ValueError("port: the socket must listen on a TCP port")
            bound, port = address[:2]
        record = build(
            wire.Instance,
            namespace=self._namespace,
            service_name=service,
            instance_id=id,
            host=host,
            port=port,
            ttl_ms=ttl_ms,
            checks=parse_checks(check),
            lifecycle=parse_status(status)[1],
            weight=0 if weight is None else weight,
            version=version,
            region=region,
            zone=zone,
            tags=_tag_list(tags),
            metadata=metadata,
            ports=ports,
        )
        record.metadata.update(restart_metadata(restart_timeout))
        if is_wildcard(record.host):
            record.host = ""
        runtime = self._runtime.get()
        lease = Lease(runtime.nodes, record, bound)
        with runtime.lock:
            self._require_open()
            registered = runtime.registrations
            registration = Registration(runtime.nodes, lease, on_fenced, registered.discard)
            registered.add(registration)
        return registration

    def drain_on_signal(self, *signals: int, timeout: float = DRAIN_TIMEOUT) -> None:
        """Deregisters and drains all instances on a signal, while the main thread keeps serving.

        Then the handler that was installed before runs, or ``sys.exit()`` if there was none. A
        second signal runs it at once. Call it in the main thread. Default: SIGTERM and SIGINT.
        """
        runtime = self._runtime.get()
        defer_signals(
            signals or (signal.SIGTERM, signal.SIGINT), lambda: runtime.deregister(timeout)
        )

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

        Equal queries share one stream and thread. ``port`` selects the instances that have this
        named port, and makes it their ``Instance.port``.
        """
        self._require_open()
        if port and not isinstance(port, str):
            raise TypeError("port: must be the name of a port, such as 'admin'")
        return self._watch(
            service,
            port,
            version=version,
            region=region,
            zone=zone,
            tags=_tag_list(tags),
            metadata=metadata,
        )

    def close(self, timeout: float = DRAIN_TIMEOUT) -> None:
        """Deregisters and drains this process's remaining instances, and ends its watches."""
        self._closed = True
        self._runtime.get().close(timeout)
        atexit.unregister(self.close)

    async def aclose(self, timeout: float = DRAIN_TIMEOUT) -> None:
        await asyncio.to_thread(self.close, timeout)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def _watch(self, service: str, port: str | None = None, **filters: object) -> Service:
        """Also works while ``close`` drains, for the requests that are still being served."""
        selector = build(wire.Selector, namespace=self._namespace, services=[service], **filters)
        return Service(self._runtime, selector, port)

    def _require_open(self) -> None:
        if self._closed:
            raise ClosedError("the client is closed")


def _tag_list(tags: Sequence[str]) -> Sequence[str]:
    # A string is a sequence too, of one-letter tags.
    if isinstance(tags, str):
        return [tags]
    return list(tags) if isinstance(tags, Iterable) else tags
