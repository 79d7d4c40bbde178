"""Calls services by name with httpx, as in ``web.get("http://payment/charge")``."""

import weakref
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import contextmanager
from typing import Any, NamedTuple, Self
from urllib.request import getproxies, proxy_bypass

import httpx

from ._attempts import (
    CONNECT_TIMEOUT,
    IDLE_TIMEOUT,
    Attempts,
    Router,
    is_idempotent,
    is_service,
    shortest,
)
from ._balancer import Picked, is_cancellation
from ._client import Client
from ._errors import RollcallError
from ._process import PerProcess
from ._service import LIST_TIMEOUT, Service
from ._view import View

__all__ = ["AsyncTransport", "Transport"]

_LIMITS = httpx.Limits(max_keepalive_connections=100, keepalive_expiry=IDLE_TIMEOUT)
_DEFAULT_TIMEOUTS = [{}, httpx.Timeout(5).as_dict(), httpx.Timeout(None).as_dict()]
_CONNECT_ERRORS = (httpx.ConnectError, httpx.ConnectTimeout)
_LOCAL_ERRORS = (httpx.PoolTimeout, httpx.LocalProtocolError, httpx.UnsupportedProtocol)


class _PoolKey(NamedTuple):
    view: View
    epoch: int

    def is_retired(self) -> bool:
        with self.view.monitor:
            is_replaced = self.epoch < self.view.wait.epoch and not self.view.has_requests
        return self.view.is_retired or is_replaced


class _Routing[Pool]:
    _create_pool: Callable[..., Pool]

    def __init__(self, client: Client, *services: Service, **options: Any) -> None:
        self._router = Router(client, services)
        self._options = {"limits": _LIMITS, **options}
        self._pools: PerProcess[dict[object, Pool]] = PerProcess(dict)
        has_route = options.get("proxy") or options.get("uds")
        self._proxies = getproxies() if options.get("trust_env", True) and not has_route else {}
        self._pool("http", proxy=None)  # Validates the options.

    def _pool(self, key: object, **overrides: Any) -> Pool:
        pools = self._pools.get()
        return pools.get(key) or pools.setdefault(
            key, self._create_pool(**self._options | overrides)
        )

    def _instance_pool(self, url: httpx.URL, picked: Picked) -> Pool:
        # Services may share an address, but a TLS connection is verified for one name only.
        # A successor may have the address of its predecessor, but must not get its connections.
        is_shared = url.scheme != "https" and not picked.epoch
        return self._pool("http" if is_shared else _PoolKey(picked.view, picked.epoch), proxy=None)

    def _other_pool(self, url: httpx.URL) -> Pool:
        """httpx ignores the environment's proxies once a client has a transport."""
        proxy = self._proxies.get(url.scheme) or self._proxies.get("all")
        if proxy and not proxy_bypass(f"{url.host}:{url.port or ''}"):
            proxy = proxy if "://" in proxy else f"http://{proxy}"
            return self._pool(proxy, proxy=proxy)
        return self._pool(None)

    def _retired_pools(self) -> Iterator[Pool]:
        pools = self._pools.get()
        for key in list(pools):
            if isinstance(key, _PoolKey) and key.is_retired() and (pool := pools.pop(key, None)):
                yield pool


class Transport(_Routing[httpx.HTTPTransport], httpx.BaseTransport):
    """Sends a request for a host without a dot to an instance of that service, with retries.

    A service without an instance raises ``httpx.ConnectError``, caused by a RollcallError.
    While its last instance restarts, a request first waits for the successor.

    Args:
        services: Watches with a filter or a named port, to use for their names.
        options: Those of ``httpx.HTTPTransport``, such as ``verify`` and ``limits``. Unless
            ``trust_env=False``, other hosts are called through the environment's proxy.
    """

    _create_pool = httpx.HTTPTransport

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        if not is_service(request.url.host, request.url.port):
            return self._other_pool(request.url).handle_request(request)
        for pool in self._retired_pools():
            pool.close()
        with _Exchange(request) as exchange, self._router.service(request.url.host) as service:
            service.instances(exchange.list_timeout)
            attempts = exchange.begin(service)
            while True:
                attempts.prepare()
                pool = self._instance_pool(request.url, attempts.picked)
                with exchange.attempt(exchange.trace) as routed:
                    response = pool.handle_request(routed)
                    if exchange.accepts(response):
                        return response
                    response.close()

    def close(self) -> None:
        for pool in list(self._pools.get().values()):
            pool.close()


class AsyncTransport(_Routing[httpx.AsyncHTTPTransport], httpx.AsyncBaseTransport):
    """``Transport`` for ``httpx.AsyncClient`` on asyncio."""

    _create_pool = httpx.AsyncHTTPTransport

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        if not is_service(request.url.host, request.url.port):
            return await self._other_pool(request.url).handle_async_request(request)
        for pool in self._retired_pools():
            await pool.aclose()
        with _Exchange(request) as exchange, self._router.service(request.url.host) as service:
            await service.ainstances(exchange.list_timeout)
            attempts = exchange.begin(service)
            while True:
                await attempts.aprepare()
                pool = self._instance_pool(request.url, attempts.picked)
                with exchange.attempt(exchange.atrace) as routed:
                    response = await pool.handle_async_request(routed)
                    if exchange.accepts(response):
                        return response
                    await response.aclose()

    async def aclose(self) -> None:
        for pool in list(self._pools.get().values()):
            await pool.aclose()


class _Exchange:
    """The steps of a request that need no I/O."""

    def __init__(self, request: httpx.Request) -> None:
        self._request = request
        self._timeouts = request.extensions.get("timeout", {})
        self._has_own_timeout = self._timeouts not in _DEFAULT_TIMEOUTS
        self._has_begun = False
        self.list_timeout = self._timeouts.get("connect") if self._has_own_timeout else LIST_TIMEOUT

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        if error and self._has_begun and self._attempts.has_picked:
            self._attempts.picked.release()
        if isinstance(error, RollcallError):
            raise httpx.ConnectError(str(error)) from error

    def begin(self, service: Service) -> Attempts:
        request = self._request
        is_buffered = isinstance(request.stream, httpx.ByteStream)
        may_resend = is_buffered and is_idempotent(request.method, request.headers)
        read = self._timeouts.get("read")
        self._attempts = Attempts(service, may_resend, self._has_own_timeout, read)
        self._has_begun = True
        return self._attempts

    @contextmanager
    def attempt(self, trace: object) -> Iterator[httpx.Request]:
        """Suppresses an error that is to be retried."""
        request, attempts = self._request, self._attempts
        instance = attempts.picked.instance
        timeouts = {**self._timeouts, "read": attempts.less_time_held(self._timeouts.get("read"))}
        if left := attempts.time_left:
            timeouts = httpx.Timeout(left, connect=min(left, CONNECT_TIMEOUT)).as_dict()
        self._has_left_pool = False
        self._handshake_timeout = timeouts.get("connect")
        self._connect_limit = attempts.connect_limit(left)
        connect = shortest(self._handshake_timeout, self._connect_limit)
        extensions = {"sni_hostname": request.url.host, **request.extensions}
        extensions.update(timeout={**timeouts, "connect": connect}, trace=trace)
        try:
            yield httpx.Request(
                request.method,
                request.url.copy_with(host=instance.host, port=instance.port),
                headers=request.headers,
                stream=request.stream,
                extensions=extensions,
            )
        except _LOCAL_ERRORS:
            raise
        except httpx.TransportError as error:
            was_sent = not isinstance(error, _CONNECT_ERRORS)
            is_timeout = isinstance(error, httpx.TimeoutException)
            if not attempts.retries_error(error, was_sent=was_sent, is_timeout=is_timeout):
                raise
        except BaseException as error:
            if is_cancellation(error) and self._has_left_pool:
                attempts.picked.cancel()
            raise

    def trace(self, event: str, info: dict[str, Any]) -> Any:
        """httpcore's trace extension, which gets the arguments of each step before it runs."""
        self._has_left_pool = True
        if event == "connection.start_tls.started":
            info["timeout"] = self._handshake_timeout
        elif event.endswith(".send_request_headers.started"):
            self._attempts.picked.connected()
        elif event.endswith(".failed"):
            self._failure = info["exception"]
        elif event == "connection.retry.started" and self._connect_limit:
            raise self._failure  # The option `retries` is for the last instance.
        own = self._request.extensions.get("trace")
        return own(event, info) if own else None

    async def atrace(self, event: str, info: dict[str, Any]) -> None:
        if own := self.trace(event, info):
            await own

    def accepts(self, response: httpx.Response) -> bool:
        if self._attempts.retries_status(response.status_code):
            return False
        response.stream = _Body(response.stream, self._attempts)
        return True


class _Body(httpx.SyncByteStream, httpx.AsyncByteStream):
    """Delays the instance's drain until it has been read, closed or garbage-collected."""

    def __init__(self, stream: Any, attempts: Attempts) -> None:
        self._stream = stream
        self._attempts = attempts
        self._release = weakref.finalize(self, attempts.picked.release)

    def __iter__(self) -> Iterator[bytes]:
        with self._reporting():
            yield from map(self._in_time, self._stream)

    async def __aiter__(self) -> AsyncIterator[bytes]:
        with self._reporting():
            async for chunk in self._stream:
                yield self._in_time(chunk)

    def close(self) -> None:
        self._release()
        self._stream.close()

    async def aclose(self) -> None:
        self._release()
        await self._stream.aclose()

    def _in_time(self, chunk: bytes) -> bytes:
        if self._attempts.has_expired:
            raise httpx.ReadTimeout(self._attempts.timeout_message)
        return chunk

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            yield
        except httpx.TransportError as error:
            self._attempts.picked.fail(error)
            raise
