"""Calls services by name with requests, as in ``session.get("http://payment/charge")``."""

import time
import weakref
from collections.abc import Iterator
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import BaseAdapter, HTTPAdapter
from urllib3 import Timeout
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import ConnectTimeoutError, NewConnectionError

from ._attempts import CONNECT_TIMEOUT, IDLE_TIMEOUT, Attempts, Router, is_idempotent
from ._client import Client
from ._errors import RollcallError
from ._process import PerProcess
from ._service import LIST_TIMEOUT, Service

__all__ = ["Adapter", "Session"]


class Adapter(BaseAdapter):
    """Sends a request for a host without a dot to an instance of that service, with retries.

    A service without an instance raises ``requests.ConnectionError``, caused by a RollcallError.

    Args:
        services: Watches with a filter or a named port, to use for their names.
        idle_timeout: The time after which an idle connection is no longer reused.
        pool_maxsize: The idle connections to keep for each instance.
    """

    def __init__(
        self,
        client: Client,
        *services: Service,
        idle_timeout: float = IDLE_TIMEOUT,
        pool_maxsize: int = 100,
    ) -> None:
        super().__init__()
        self._router = Router(client, services)
        self._instances = PerProcess(lambda: _InstanceAdapter(idle_timeout, pool_maxsize))
        self._others = PerProcess(HTTPAdapter)

    def send(
        self,
        request: requests.PreparedRequest,
        stream: bool = False,
        timeout: Any = None,
        verify: Any = True,
        cert: Any = None,
        proxies: Any = None,
    ) -> requests.Response:
        url = urlsplit(request.url or "")
        service = self._router.service(url.hostname or "", url.port)
        if not service:
            return self._others.get().send(request, stream, timeout, verify, cert, proxies)
        is_buffered = isinstance(request.body, bytes | bytearray | str | None)
        may_resend = is_buffered and is_idempotent(request.method or "", request.headers)
        routed = request.copy()
        routed.headers.setdefault("Host", service.name)
        routed.headers.pop("Proxy-Authorization", None)  # A redirect adds it for HTTP_PROXY.
        wait = timeout[0] if isinstance(timeout, tuple) else timeout
        try:
            service.instances(wait if isinstance(wait, int | float) else LIST_TIMEOUT)
            attempts = Attempts(service._pick(), may_resend, timeout is not None)
        except RollcallError as error:
            raise requests.ConnectionError(str(error), request=request) from error
        try:
            response = self._attempt(attempts, routed, timeout, verify=verify, cert=cert)
        except BaseException:
            attempts.picked.release()
            raise
        _release_after_body(response.raw, attempts)
        # Redirects and authentication continue from these.
        vars(response).update(request=request, connection=self)
        return response

    def close(self) -> None:
        self._instances.get().close()
        self._others.get().close()

    def _attempt(self, attempts: Attempts, request: Any, own: Any, **tls: Any) -> requests.Response:
        while True:
            request.instance, left = attempts.picked.instance, attempts.time_left
            timeout: Any = Timeout(left, CONNECT_TIMEOUT, left) if own is None else own
            try:
                response = self._instances.get().send(request, timeout=timeout, **tls)
            except (requests.ConnectionError, requests.Timeout) as error:
                reason = getattr(error.args[0], "reason", None)
                was_sent = not isinstance(reason, NewConnectionError | ConnectTimeoutError)
                is_timeout = isinstance(error, requests.Timeout)
                if not attempts.retries_error(error, was_sent=was_sent, is_timeout=is_timeout):
                    raise
            else:
                if not attempts.retries_status(response.status_code):
                    return response
                response.close()


class Session(requests.Session):
    """A session with an ``Adapter`` for HTTP and HTTPS, whose arguments it takes."""

    def __init__(self, client: Client, *services: Service, **options: Any) -> None:
        super().__init__()
        adapter = Adapter(client, *services, **options)
        self.mount("http://", adapter)
        self.mount("https://", adapter)


class _Connection(HTTPConnection):
    """Adds the idle timeout that urllib3 lacks."""

    def __init__(self, *args: Any, idle_timeout: float, **options: Any) -> None:
        super().__init__(*args, **options)
        self._idle_timeout = idle_timeout
        self._reusable_until = 0.0

    def getresponse(self) -> Any:
        response = super().getresponse()
        self._reusable_until = time.monotonic() + self._idle_timeout
        return response

    @property
    def is_connected(self) -> bool:
        return time.monotonic() < self._reusable_until and super().is_connected


class _TlsConnection(_Connection, HTTPSConnection):
    pass


class _InstanceAdapter(HTTPAdapter):
    """Connects to ``request.instance``. The URL keeps the name, for cookies and redirects."""

    def __init__(self, idle_timeout: float, pool_maxsize: int) -> None:
        super().__init__(pool_connections=256, pool_maxsize=pool_maxsize)
        self._idle_timeout = idle_timeout

    def get_connection_with_tls_context(
        self, request: Any, verify: Any, proxies: Any = None, cert: Any = None
    ) -> Any:
        origin, tls = self.build_connection_pool_key_attributes(request, verify, cert)
        pool: Any = self.poolmanager.connection_from_host(
            request.instance.host,
            request.instance.port,
            origin["scheme"],
            {**tls, "server_hostname": origin["host"]},
        )
        pool.conn_kw["idle_timeout"] = self._idle_timeout
        pool.ConnectionCls = _TlsConnection if origin["scheme"] == "https" else _Connection
        return pool


def _release_after_body(raw: Any, attempts: Attempts) -> None:
    """Delays the instance's drain until the body has been read, closed or garbage-collected."""
    release = weakref.finalize(raw, attempts.picked.release)
    release_conn, stream = raw.release_conn, raw.stream

    def release_both() -> None:
        release_conn()
        attempts.picked.release()

    def stream_until_deadline(*args: Any, **options: Any) -> Iterator[bytes]:
        try:
            for chunk in stream(*args, **options):
                if attempts.has_expired and not raw.closed:
                    raise requests.ReadTimeout(attempts.timeout_message)
                yield chunk
        except Exception as error:
            attempts.picked.fail(error)
            raw.close()
            release_both()
            raise
        release()

    raw.release_conn, raw.stream = release_both, stream_until_deadline
    if raw.length_remaining == 0:
        release()
