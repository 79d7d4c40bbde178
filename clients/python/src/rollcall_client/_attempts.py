"""The routing and retry rules that the adapters for HTTP libraries share."""

import re
import time
from collections.abc import Collection, Container

from ._balancer import Picked, pick
from ._client import Client
from ._service import Service

# Servers close idle connections without notice, gunicorn after 2 s, and a POST is not retried.
IDLE_TIMEOUT = 1.0
CONNECT_TIMEOUT = 5.0

_DEFAULT_ATTEMPTS = 3
_IDEMPOTENT_METHODS = ("GET", "HEAD", "OPTIONS", "PUT", "DELETE")
_UNAVAILABLE_STATUSES = (502, 503, 504)
_SERVICE_NAME = re.compile(r"(?!localhost$)[a-z\d-]+")


class Router:
    def __init__(self, client: Client, services: Collection[Service]) -> None:
        if not isinstance(client, Client):
            raise TypeError("client: must be a Client, such as Client()")
        if not all(isinstance(service, Service) for service in services):
            raise TypeError("services: must be results of client.watch(name)")
        self._client = client
        self._services = {service.name: service for service in services}

    def service(self, host: str, port: int | None) -> Service | None:
        """None for a host that bypasses the registry."""
        if port not in (None, 80, 443) or not _SERVICE_NAME.fullmatch(host):
            return None
        return self._services.get(host) or self._services.setdefault(
            host, self._client._watch(host)
        )


def is_idempotent(method: str, headers: Container[str]) -> bool:
    return method in _IDEMPOTENT_METHODS or "idempotency-key" in headers


class Attempts:
    """The attempts of one request. ``picked`` is the current one, which the adapter releases."""

    def __init__(self, first: Picked, may_resend: bool, has_own_timeout: bool) -> None:
        self.picked = first
        self._may_resend = may_resend
        self._tried: set[str] = set()
        self._timeout = 0 if has_own_timeout else first.view.policy.timeout_ms / 1000
        self._deadline = time.monotonic() + self._timeout
        with first.view.monitor:
            first.view.budget.record_request()

    @property
    def time_left(self) -> float | None:
        """Of the call policy's timeout. Never 0, which would make a socket non-blocking."""
        return max(0.001, self._deadline - time.monotonic()) if self._timeout else None

    @property
    def has_expired(self) -> bool:
        return bool(self._timeout) and time.monotonic() >= self._deadline

    @property
    def timeout_message(self) -> str:
        name = self.picked.instance.service
        return f"{name} timed out after {self._timeout:g} s, the timeout of its call policy"

    def retries_status(self, status: int) -> bool:
        if status >= 500 and status != 501:
            self.picked.fail()
        else:
            self.picked.succeed()
        return status in _UNAVAILABLE_STATUSES and self._advance(was_sent=True)

    def retries_error(self, error: Exception, *, was_sent: bool, is_timeout: bool) -> bool:
        self.picked.fail(error)
        return not (was_sent and is_timeout) and self._advance(was_sent)

    def _advance(self, was_sent: bool) -> bool:
        view = self.picked.view
        self._tried.add(self.picked.instance.address)
        limit = view.policy.max_attempts or _DEFAULT_ATTEMPTS
        if not was_sent:
            limit = max(limit, _DEFAULT_ATTEMPTS)
        if len(self._tried) >= limit or self.has_expired or (was_sent and not self._may_resend):
            return False
        with view.monitor:
            other = pick(view, self._tried)
            if not other:
                return False
            if was_sent and not view.budget.take():
                other.release()
                return False
            self.picked.release()
            self.picked = other
        return True
