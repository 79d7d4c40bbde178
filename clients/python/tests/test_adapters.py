"""The adapters against real HTTP servers. The suite runs this beside ca.crt and payment.crt."""

import gc
import os
import socket
import ssl
import threading
import unittest
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from unittest.mock import patch

import httpx
import requests

from rollcall_client.httpx import Transport
from rollcall_client.requests import Session
from rollcall_client.testing import FakeClient


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Any

    def do_GET(self) -> None:
        body = b""
        while self.headers["Transfer-Encoding"] and not body.endswith(b"0\r\n\r\n"):
            body += self.rfile.readline()
        self.server.seen.append(self.client_address)
        if self.path == "/drop":
            self.close_connection = True
            return
        body += f"{self.headers['Host']} {self.headers['Cookie']}".encode()
        self.send_response_only(int(self.path[1:] or 200))
        self.send_header("Location", "/")
        self.send_header("Set-Cookie", "a=b")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_PUT = do_GET

    def handle(self) -> None:
        with suppress(OSError):
            super().handle()


class RequestsTest(unittest.TestCase):
    error: type[Exception] = requests.ConnectionError
    body_argument = "data"

    def session(self, *services: Any, idle: float = 600) -> Any:
        return Session(self.client, *services, idle_timeout=idle)

    def open_stream(self) -> Any:
        return self.web.get("http://payment/", stream=True)

    def setUp(self) -> None:
        self.client = FakeClient()
        self.seen: list[object] = []
        proxy = f"http://127.0.0.1:{self.refusing_port()}"
        settings = {"http_proxy": proxy, "https_proxy": proxy, "no_proxy": "localhost"}
        environment = patch.dict(os.environ, settings, clear=True, REQUESTS_CA_BUNDLE="ca.crt")
        environment.start()
        self.web = self.session()
        for cleanup in (environment.stop, self.client.close, self.web.close):
            self.addCleanup(cleanup)

    def refusing_port(self) -> int:
        reserved = socket.socket()
        self.addCleanup(reserved.close)
        reserved.bind(("127.0.0.1", 0))
        return int(reserved.getsockname()[1])

    def serve(self, tls: bool = False) -> int:
        server: Any = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        server.seen = self.seen
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain("payment.crt", "payment.key")
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.me = self.client.register("payment", server.socket)
        return int(server.server_port)

    def test_a_name_in_place_of_a_service_is_rejected(self) -> None:
        with self.assertRaisesRegex(TypeError, r"^services: "):
            self.session("payment")

    def test_redirects_and_cookies_keep_the_name(self) -> None:
        self.serve()
        response = self.web.get("http://payment/302")
        self.assertEqual((str(response.url), response.text), ("http://payment/", "payment a=b"))
        self.assertEqual(self.web.get("http://payment:80/").status_code, 200)

    def test_other_hosts_bypass_the_registry(self) -> None:
        self.assertIn("localhost", self.web.get(f"http://localhost:{self.serve()}/").text)

    def test_the_certificate_must_name_the_service(self) -> None:
        self.client.register("ledger", self.serve(tls=True))
        self.assertEqual(self.web.get("https://payment/").text, "payment None")
        with self.assertRaisesRegex(self.error, "ledger"):
            self.web.get("https://ledger/")

    def test_a_filter_applies(self) -> None:
        self.serve()
        with self.assertRaisesRegex(self.error, "no healthy instance of payment"):
            self.session(self.client.watch("payment", tags=["v2"])).get("http://payment/")

    def test_a_refused_upload_arrives_complete(self) -> None:
        self.serve()
        self.client.register("payment", self.refusing_port(), weight=10**9)
        body = {self.body_argument: iter([b"first", b"last"])}
        self.assertRegex(self.web.post("http://payment/", **body).text, "(?s)first.*last")

    def test_only_safe_requests_are_resent(self) -> None:
        for _ in range(4):
            self.serve()
        for path in ("503", "drop"):
            cases: list[tuple[str, Any, int]] = [
                ("GET", {}, 3),
                ("POST", {}, 1),
                ("POST", {"headers": {"Idempotency-Key": "1"}}, 3),
                ("PUT", {self.body_argument: iter([b"x"])}, 1),
            ]
            for method, options, attempts in cases:
                self.seen.clear()
                with suppress(self.error):
                    self.web.request(method, f"http://payment/{path}", **options)
                self.assertEqual(len(self.seen), attempts, (path, method, options))

    def test_a_connection_is_reused_until_its_idle_timeout(self) -> None:
        self.serve()
        for idle, connections in ((600, 1), (0, 2)):
            self.seen.clear()
            with self.session(idle=idle) as web:
                web.get("http://payment/")
                web.get("http://payment/")
            self.assertEqual(len(set(self.seen)), connections)

    def test_only_an_open_body_delays_the_drain(self) -> None:
        view = self.client.watch("payment")._view
        for is_closed in (True, False):
            self.serve()
            kept = [self.web.get("http://payment/"), self.open_stream()]
            with self.assertRaises(self.error):
                self.web.get("http://payment/drop")
            self.me.deregister()
            self.assertEqual(view.acknowledgement(1).partial.in_use, [self.me.id])
            if is_closed:
                kept[1].close()
            else:
                del kept[1]
                gc.collect()
            self.assertEqual(view.acknowledgement(1).acknowledge, 1)


class HttpxTest(RequestsTest):
    error = httpx.TransportError
    body_argument = "content"

    def session(self, *services: Any, idle: float = 600) -> Any:
        verify = ssl.create_default_context(cafile="ca.crt")
        limits = httpx.Limits(keepalive_expiry=idle)
        transport = Transport(self.client, *services, verify=verify, limits=limits)
        return httpx.Client(transport=transport, follow_redirects=True, timeout=None)

    def open_stream(self) -> Any:
        return self.web.send(self.web.build_request("GET", "http://payment/"), stream=True)
