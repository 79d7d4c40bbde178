"""Calls services by name with requests, as in ``session.get("http://payment/charge")``."""

import time
import weakref
from collections.abc import Callable, Iterator
from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import BaseAdapter, HTTPAdapter
from urllib3 import Retry, Timeout
from urllib3.exceptions import HTTPError, MaxRetryError
from urllib3.util.request import set_file_position

from ._attempts import (
    CONNECT_TIMEOUT,
    IDLE_TIMEOUT,
    Attempts,
    Router,
    is_idempotent,
    is_service,
    shortest,
)
from ._balancer import is_cancellation
from ._client import Client
from ._errors import RollcallError
from ._process import PerProcess
from ._service import LIST_TIMEOUT, Service
from ._urllib3 import Attempt, InstanceAdapter

__all__ = ["Adapter", "Session"]


class Adapter(BaseAdapter):
    """Sends a request for a host without a dot to an instance of that service, with retries.

    A service without an instance raises ``requests.ConnectionError``, caused by a RollcallError.
    While its last instance restarts, a request first waits for the successor.

    Args:
        services: Watches with a filter or a named port, to use for their names.
        idle_timeout: The time after which an idle connection is no longer reused.
        pool_maxsize: The idle connections to keep for each instance.
        max_retries: As for ``HTTPAdapter``. It replaces the retries of requests that were sent,
            and each retry prefers another instance.
    """

    def __init__(
        self,
        client: Client,
        *services: Service,
        idle_timeout: float = IDLE_TIMEOUT,
        pool_maxsize: int = 100,
        max_retries: Retry | int | None = 0,
    ) -> None:
        super().__init__()
        self._router = Router(client, services)
        self._instances = PerProcess(lambda: InstanceAdapter(idle_timeout, pool_maxsize))
        self._others = PerProcess(HTTPAdapter)
        self.max_retries = max_retries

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
        name, retries = url.hostname or "", self.max_retries
        if not is_service(name, url.port):
            others = self._others.get()
            others.max_retries = Retry.from_int(retries) if retries else Retry(0, read=False)
            return others.send(request, stream, timeout, verify, cert, proxies)
        own = _parse_timeout(timeout)
        tried: set[str] = set()

        def call() -> requests.Response:
            return self._call(name, request, own, tried, verify=verify, cert=cert)

        return _retry(Retry.from_int(retries), request, call) if retries else call()

    def close(self) -> None:
        self._instances.get().close()
        self._others.get().close()

    def _call(
        self, name: str, request: Any, own: Timeout | None, tried: set[str], **tls: Any
    ) -> requests.Response:
        is_buffered = isinstance(request.body, bytes | bytearray | str | None)
        is_safe = is_buffered and is_idempotent(request.method, request.headers)
        routed = request.copy()
        routed.headers.setdefault("Host", name)
        routed.headers.pop("Proxy-Authorization", None)  # A redirect adds it for HTTP_PROXY.
        wait = Timeout.resolve_default_timeout(own.connect_timeout) if own else None
        try:
            with self._router.service(name) as service:
                service.instances(wait or LIST_TIMEOUT)
                may_resend = is_safe and not self.max_retries
                read = _read_timeout(own) if own else None
                attempts = Attempts(service, may_resend, own is not None, read, tried)
                attempts.prepare()
                try:
                    response = self._attempt(attempts, routed, own, **tls)
                except BaseException as error:
                    if is_cancellation(error):
                        attempts.picked.cancel()
                    attempts.picked.release()
                    raise
                finally:
                    tried.add(attempts.picked.instance.address)
        except RollcallError as error:
            raise requests.ConnectionError(str(error), request=request) from error
        _release_after_body(response.raw, attempts)
        # Redirects and authentication continue from these.
        vars(response).update(request=request, connection=self)
        return response

    def _attempt(self, attempts: Attempts, request: Any, own: Any, **tls: Any) -> requests.Response:
        began = time.monotonic() - attempts.time_held
        while True:
            attempts.prepare()
            left = attempts.time_left
            timeout = own.clone() if own else Timeout(left, CONNECT_TIMEOUT, left)
            if own and attempts.time_held:
                read = attempts.less_time_held(_read_timeout(own))
                timeout = Timeout(connect=own.connect_timeout, read=read)
            if own and own.total:
                timeout.total = left = max(0.001, began + own.total - time.monotonic())
            connect = Timeout.resolve_default_timeout(timeout.connect_timeout)
            tcp = shortest(connect, attempts.connect_limit(left))
            attempt = Attempt(attempts.picked, tcp, _send_timeout(timeout))
            try:
                response = self._instances.get().send_attempt(
                    attempt, request, timeout=timeout, **tls
                )
            except (requests.ConnectionError, requests.Timeout) as error:
                was_sent = not attempt.failed_to_connect
                # A timeout while sending is wrapped in a ConnectionError.
                errors = (error, *getattr(error.args[0], "args", ()))
                is_timeout = any(isinstance(one, requests.Timeout | TimeoutError) for one in errors)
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


def _parse_timeout(timeout: Any) -> Timeout | None:
    if timeout is None or isinstance(timeout, Timeout):
        return timeout
    connect, read = timeout if isinstance(timeout, tuple) else (timeout, timeout)
    return Timeout(connect=connect, read=read)


def _read_timeout(timeout: Timeout) -> float | None:
    started = timeout.clone()
    started.start_connect()
    return started.read_timeout


def _send_timeout(timeout: Timeout) -> float | None:
    """The read timeout, but no less than urllib3 allows, which is the connect timeout."""
    connect, read = Timeout.resolve_default_timeout(timeout.connect_timeout), _read_timeout(timeout)
    return None if connect is None or read is None else max(connect, read)


def _retry(retries: Retry, request: Any, call: Callable[[], requests.Response]) -> Any:
    """Applies the application's retries here, because urllib3 would stay with one instance."""
    method, url, position = request.method, request.url, None
    while True:
        position = set_file_position(request.body, position)
        try:
            response = call()
        except (requests.ConnectionError, requests.Timeout) as error:
            reason = error.args[0] if isinstance(error.args[0], HTTPError) else error
            try:
                retries = retries.increment(method, url, error=getattr(reason, "reason", reason))
            except HTTPError as final:
                if isinstance(final, MaxRetryError) and isinstance(error, requests.ReadTimeout):
                    raise requests.ConnectionError(final, request=request) from error
                raise error from error.__cause__
            retries.sleep()
            continue
        raw: Any = response.raw
        raw.retries = retries
        if not retries.is_retry(method, raw.status, "Retry-After" in raw.headers):
            return response
        try:
            retries = retries.increment(method, url, raw)
        except MaxRetryError as final:
            if not retries.raise_on_status:
                return response
            response.close()
            raise requests.exceptions.RetryError(final, request=request) from final
        response.close()
        retries.sleep(raw)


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
