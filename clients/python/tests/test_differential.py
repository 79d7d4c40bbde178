"""Each call has the same outcome, and sends the same requests, directly and through an adapter."""

import asyncio
import io
import os
import zlib
from copy import deepcopy
from typing import Any

import httpx
import requests
from support import CALLERS, LARGE, ServerTest, by_httpx, by_requests, settings
from urllib3 import Retry, Timeout


class DifferentialTest(ServerTest):
    def provide(self, port: int, scheme: str = "http") -> None:
        self.client.register("payment", port)
        host = "localhost" if scheme == "https" else "127.0.0.1"
        self.origins = [f"{scheme}://{host}:{port}", f"{scheme}://payment"]

    def compare(self, request: str, expected: str, callers: Any = CALLERS, **options: Any) -> None:
        method, path = request.split()
        for call in callers:
            outcomes = []
            for client, origin in zip((None, self.client), self.origins, strict=True):
                self.seen.clear()
                try:
                    response = call(client, method, origin + path, **deepcopy(options))
                    content = response.headers, zlib.crc32(response.content)
                    result = f"{response.status_code} {len(response.history)} {content}"
                except (requests.RequestException, httpx.HTTPError) as error:
                    result = type(error).__name__
                outcomes.append((result, list(self.seen)))
            with self.subTest(request, caller=call.__name__):
                self.assertEqual(*outcomes)
                self.assertRegex(result, f"^({expected})")

    def test_timeouts(self) -> None:
        self.provide(self.serve())
        self.compare("GET /hang", "ReadTimeout", timeout=(60, 0.02))
        self.compare("GET /hang", "ReadTimeout", [by_requests], timeout=Timeout(60, 60, 0.02))
        self.compare("PUT /hang", "ConnectionError", [by_requests], body=LARGE, timeout=0.05)
        write = httpx.Timeout(60, write=0.02)
        self.compare("PUT /hang", "WriteTimeout", CALLERS[1:], body=LARGE, timeout=write)

    def test_connect_timeouts(self) -> None:
        self.provide(self.dropping_port())
        for retries in (0, 1):
            self.compare("POST /", "ConnectTimeout", timeout=(0.02, 60), retries=retries)

    def test_cancellation_frees_the_connection(self) -> None:
        async def run(client: Any, origin: str) -> None:
            limits = httpx.Limits(max_connections=1)
            async with httpx.AsyncClient(**settings(client, True, limits=limits)) as web:
                await self.cancel_once_sent(web.get(f"{origin}/hang"))
                async with web.stream("POST", f"{origin}/stall", content=b"first") as response:
                    chunks = response.aiter_raw()
                    self.assertEqual(await anext(chunks), b"first")
                    with self.assertRaises(httpx.PoolTimeout):
                        await web.get(origin, timeout=httpx.Timeout(60, pool=0.01))
                    with self.assertRaises(TimeoutError):
                        async with asyncio.timeout(0.01):
                            await anext(chunks)
                self.assertEqual((await web.get(origin, timeout=60)).status_code, 200)

        self.provide(self.serve())
        for pair in zip((None, self.client), self.origins, strict=True):
            asyncio.run(run(*pair))
        self.assertFalse(self.client.watch("payment")._view.has_requests)

    def test_bodies(self) -> None:
        self.provide(self.serve())
        for body in (LARGE, iter([b"first", b"last"]), io.BytesIO(b"file")):
            self.compare("POST /a%2Fb?c=%20", "200", body=body)
        self.compare("POST /cut", "ChunkedEncodingError|RemoteProtocolError", body=b"x")
        self.compare("POST /drop", "ConnectionError|RemoteProtocolError")

    def test_proxies_of_other_hosts(self) -> None:
        port, proxy = self.serve(), f"127.0.0.1:{self.serve('407')}"
        self.origins = [f"http://localhost:{port}"] * 2
        for name, value in (("ALL_PROXY", f"http://a:b@{proxy}"), ("HTTP_PROXY", proxy)):
            os.environ[name] = value
            self.compare("GET /", "407")
        for excluded in ("*", "other, localhost", f"localhost:{port}"):
            os.environ["NO_PROXY"] = excluded
            self.compare("GET /", "200")
        os.environ["NO_PROXY"] = "other"
        self.origins = [f"https://localhost:{port}"] * 2
        self.compare("GET /", "ProxyError")

    def test_tls_names(self) -> None:
        self.provide(port := self.serve(tls=True), "https")
        self.compare("GET /", "200")
        self.client.register("ledger", port)
        self.origins = [f"https://127.0.0.1:{port}", "https://ledger"]
        self.compare("GET /", "SSLError|ConnectError")
        self.compare("GET /", "SSLError|ConnectError", retries=1)
        self.compare("GET /", "200", CALLERS[1:], extensions={"sni_hostname": "payment"})

    def test_redirects(self) -> None:
        self.provide(self.serve())
        for status in (302, 303, 307):
            self.compare(f"POST /{status}", "200 1", body=b"x", auth=("a", "b"))
        self.compare("PUT /307", "200 1", [by_requests], body=io.BytesIO(b"file"))
        self.compare("GET /301", "TooManyRedirects")

    def test_own_retries(self) -> None:
        self.provide(self.serve())
        self.compare("GET /503", "503", retries=2)
        self.compare("GET /drop", "ConnectionError|RemoteProtocolError", retries=2)
        retry = Retry(2, status_forcelist=[503])
        for request, expected, retries in (
            ("PUT /503", "RetryError", retry),
            ("PUT /503", "503", retry.new(raise_on_status=False)),
            ("POST /503", "503", retry),
            ("POST /drop", "ConnectionError", retry),
            ("POST /drop", "ConnectionError", retry.new(allowed_methods=None)),
        ):
            self.compare(request, expected, [by_requests], body=io.BytesIO(b"x"), retries=retries)
        for request, expected in (("GET /hang", "ConnectionError"), ("POST /hang", "ReadTimeout")):
            self.compare(request, expected, [by_requests], timeout=(60, 0.02), retries=1)

    def test_own_trace(self) -> None:
        self.provide(self.dropping_port())
        extensions = {"trace": lambda event, _: self.seen.append(event)}
        self.compare("GET /", "Connect", [by_httpx], timeout=0.02, retries=1, extensions=extensions)
        self.assertEqual(self.seen.count("connection.connect_tcp.started"), 2)
