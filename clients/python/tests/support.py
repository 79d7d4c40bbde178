"""HTTP servers with faults, and one way to call through each library."""

import asyncio
import os
import socket
import ssl
import threading
import unittest
import zlib
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from unittest.mock import patch

import httpx
import requests
from requests.adapters import HTTPAdapter

from rollcall_client import Client
from rollcall_client.httpx import AsyncTransport, Transport
from rollcall_client.requests import Adapter
from rollcall_client.testing import FakeClient

LARGE = bytes(16 << 20)  # Exceeds the buffers of a socket.
PREFERRED = 10**9  # The weight of an instance that is tried first.


class Handler(BaseHTTPRequestHandler):
    """The last segment of the path is a status or a fault."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Any

    def setup(self) -> None:
        self.server.ended.wait(self.server.latency)
        super().setup()

    def handle(self) -> None:
        with suppress(OSError):
            if self.server.action != "close":
                super().handle()

    def do_GET(self) -> None:
        action = self.server.action or self.path.rpartition("/")[2]
        if action == "hang":
            self.server.hung.release()
            self.server.ended.wait()
            raise ConnectionError
        body = self.rfile.read(int(self.headers["Content-Length"] or 0))
        while self.headers["Transfer-Encoding"] and not body.endswith(b"0\r\n\r\n"):
            body += self.rfile.readline()
        headers = {name: value for name, value in self.headers.items() if name != "Host"}
        self.server.seen.append((self.command, self.path, headers, zlib.crc32(body)))
        if action == "drop":
            raise ConnectionError
        self.send_response_only(int(action) if action.isdigit() else 200)
        self.send_header("Location", "/301" if action == "301" else "/")
        self.send_header("Content-Length", str(len(body) + (action in ("cut", "stall"))))
        self.end_headers()
        self.wfile.write(body)
        self.close_connection = action == "cut"

    do_POST = do_PUT = do_CONNECT = do_GET


class ServerTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = FakeClient()
        self.seen: list[object] = []
        self.hung = threading.Semaphore(0)
        environment = patch.dict(os.environ, clear=True, REQUESTS_CA_BUNDLE="ca.crt")
        environment.start()
        self.addCleanup(environment.stop)
        self.addCleanup(self.client.close)

    def serve(self, action: str = "", tls: bool = False, latency: float = 0) -> int:
        server: Any = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        vars(server).update(
            action=action, latency=latency, seen=self.seen, hung=self.hung, ended=threading.Event()
        )
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain("payment.crt", "payment.key")
            server.socket = context.wrap_socket(server.socket, True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        for cleanup in (server.server_close, server.shutdown, server.ended.set):
            self.addCleanup(cleanup)
        return int(server.server_port)

    def dropping_port(self) -> int:
        """Linux drops connection attempts while the accept queue is full."""
        server = socket.create_server(("127.0.0.1", 0), backlog=0)
        self.addCleanup(server.close)
        self.addCleanup(socket.create_connection(server.getsockname()).close)
        return int(server.getsockname()[1])

    async def cancel_once_sent(self, call: Any) -> None:
        task = asyncio.ensure_future(call)
        self.assertTrue(await asyncio.to_thread(self.hung.acquire, timeout=60))
        task.cancel()
        with self.assertRaises(asyncio.CancelledError):
            await task


def by_requests(
    client: Client | None, method: str, url: str, body: Any = None, retries: Any = 0, **options: Any
) -> Any:
    """Without a client, this and the following functions do not involve Rollcall."""
    adapter = Adapter(client, max_retries=retries) if client else HTTPAdapter(max_retries=retries)
    with requests.Session() as web:
        web.mount("http", adapter)
        del web.adapters["http://"], web.adapters["https://"]
        return web.request(method, url, data=body, **options)


def settings(client: Client | None, is_async: bool, **options: Any) -> dict[str, Any]:
    verify = ssl.create_default_context(cafile="ca.crt")
    transport: Any = None
    if client:
        adapter = AsyncTransport if is_async else Transport
        transport = adapter(client, verify=verify, **options)
    elif any(options.values()):
        plain = httpx.AsyncHTTPTransport if is_async else httpx.HTTPTransport
        transport = plain(verify=verify, **options)
    return {"transport": transport, "verify": verify, "follow_redirects": True, "timeout": None}


def by_httpx(
    client: Client | None, method: str, url: str, body: Any = None, retries: Any = 0, **options: Any
) -> Any:
    with httpx.Client(**settings(client, False, retries=retries)) as web:
        return web.request(method, url, content=body, **options)


def by_asyncio(
    client: Client | None, method: str, url: str, body: Any = None, retries: Any = 0, **options: Any
) -> Any:
    async def chunks() -> AsyncIterator[bytes]:
        for chunk in body:
            yield chunk

    async def call() -> Any:
        async with httpx.AsyncClient(**settings(client, True, retries=retries)) as web:
            content = chunks() if isinstance(body, Iterator) else body
            return await web.request(method, url, content=content, **options)

    return asyncio.run(call())


CALLERS = (by_requests, by_httpx, by_asyncio)
