"""Sends one attempt of a request of the package requests to one instance."""

import time
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

import requests
from requests.adapters import HTTPAdapter
from urllib3.connection import HTTPConnection, HTTPSConnection

from ._balancer import Picked


@dataclass
class Attempt:
    """urllib3 has one timeout for the TCP connection, the TLS handshake and sending."""

    picked: Picked
    tcp_timeout: float | None
    send_timeout: float | None
    failed_to_connect: bool = False


_current: ContextVar[Attempt] = ContextVar("attempt")


class _Connection(HTTPConnection):
    """Adds the timeouts of the current attempt, and an idle timeout."""

    def __init__(self, *args: Any, idle_timeout: float, **options: Any) -> None:
        super().__init__(*args, **options)
        self._idle_timeout = idle_timeout
        self._reusable_until = 0.0
        self._epoch = 0

    def connect(self) -> None:
        attempt = _current.get()
        self._epoch = attempt.picked.epoch
        self._connected_timeout, self.timeout = self.timeout, attempt.tcp_timeout
        attempt.failed_to_connect = True
        super().connect()
        attempt.failed_to_connect = False
        attempt.picked.connected()

    @property
    def sock(self) -> Any:
        return self._socket

    @sock.setter
    def sock(self, connected: Any) -> None:
        """``connect`` assigns this between the TCP connection and the TLS handshake."""
        self._socket = connected
        if connected:
            self.timeout = self._connected_timeout
            connected.settimeout(self.timeout)

    def request(self, *args: Any, **options: Any) -> None:
        attempt = _current.get()
        self.timeout = attempt.send_timeout
        if self.sock:
            attempt.picked.connected()
        super().request(*args, **options)

    def getresponse(self) -> Any:
        response = super().getresponse()
        self._reusable_until = time.monotonic() + self._idle_timeout
        return response

    @property
    def is_connected(self) -> bool:
        attempt = _current.get(None)
        if attempt and attempt.picked.epoch != self._epoch:
            return False  # The instance has restarted at the same address.
        return time.monotonic() < self._reusable_until and super().is_connected


class _TlsConnection(_Connection, HTTPSConnection):
    pass


class InstanceAdapter(HTTPAdapter):
    """The URL keeps the service's name, for cookies and redirects."""

    def __init__(self, idle_timeout: float, pool_maxsize: int) -> None:
        super().__init__(pool_connections=256, pool_maxsize=pool_maxsize)
        self._idle_timeout = idle_timeout

    def send_attempt(self, attempt: Attempt, request: Any, **options: Any) -> requests.Response:
        token = _current.set(attempt)
        try:
            return self.send(request, **options)
        finally:
            _current.reset(token)

    def get_connection_with_tls_context(
        self, request: Any, verify: Any, proxies: Any = None, cert: Any = None
    ) -> Any:
        instance = _current.get().picked.instance
        origin, tls = self.build_connection_pool_key_attributes(request, verify, cert)
        options = {**tls, "server_hostname": origin["host"]}
        pool: Any = self.poolmanager.connection_from_host(
            instance.host, instance.port, origin["scheme"], options
        )
        pool.conn_kw["idle_timeout"] = self._idle_timeout
        pool.ConnectionCls = _TlsConnection if origin["scheme"] == "https" else _Connection
        return pool
