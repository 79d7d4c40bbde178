"""The conformance driver of the Python client; see ../driver.ts.

With --asyncio it uses the coroutines. The event loop is blocked between commands on purpose.
"""

import asyncio
import json
import signal
import sys
import threading
import time
from collections import Counter
from contextlib import AsyncExitStack
from functools import cached_property
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.request import ProxyHandler, build_opener

import rollcall_client
from rollcall_client import Client, Instance

ASYNC = "--asyncio" in sys.argv


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        time.sleep(0.02)
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(b"asyncio" if ASYNC else b"python")


class Driver:
    def __init__(self) -> None:
        self.client = Client()
        self.held = AsyncExitStack()
        self.fenced = threading.Event()
        self.web = build_opener(ProxyHandler({}))

    def on_fenced(self) -> None:
        assert not signal.pthread_sigmask(signal.SIG_BLOCK, []), "the callback blocks signals"
        self.fenced.set()

    async def pick(self) -> Instance:
        pick = self.watched.pick()
        return await self.held.enter_async_context(pick) if ASYNC else self.held.enter_context(pick)

    # The traffic suite also runs this program with releases that lack the later imports.
    @cached_property
    def session(self) -> Any:
        if ASYNC:
            from httpx import AsyncClient

            from rollcall_client.httpx import AsyncTransport

            return AsyncClient(transport=AsyncTransport(self.client), timeout=None)
        from rollcall_client.requests import Session

        return Session(self.client)

    @cached_property
    def background(self) -> asyncio.AbstractEventLoop:
        loop = asyncio.new_event_loop()
        threading.Thread(target=loop.run_forever, daemon=True).start()
        return loop

    def report_held(self, service: rollcall_client.Service) -> None:
        last = 0
        while True:
            if (held := service.held) != last:
                last = held
                print("holding", held, file=sys.stderr, flush=True)
            time.sleep(0.005)

    async def call(
        self, service: str, method: str = "GET", path: str = "", timeoutMs: int = 0
    ) -> object:
        timeout = timeoutMs / 1000 or None
        url, body = f"http://{service}/{path.lstrip('/')}", "x" if method == "POST" else None
        if ASYNC:
            async with asyncio.timeout(timeout):
                response = await self.session.request(method, url, content=body)
        else:
            response = self.session.request(method, url, data=body, timeout=timeout)
        return {"status": response.status_code, "body": response.text}

    async def run(self, op: str, ttlMs: int, **args: Any) -> object:
        match op:
            case "call":
                return await self.call(**args)
            case "start" if ASYNC:
                asyncio.run_coroutine_threadsafe(self.call(**args), self.background)
            case "start":
                threading.Thread(target=asyncio.run, args=[self.call(**args)], daemon=True).start()
            case "ready":
                self.watched = self.client.watch(**args)
                await self.watched.aready(5) if ASYNC else self.watched.ready(5)
            case "register":
                if host := args.pop("checkHost", None):
                    args["check"] = rollcall_client.HttpCheck("/healthz", host=host)
                if "restartTimeoutMs" in args:
                    args["restart_timeout"] = args.pop("restartTimeoutMs") / 1000
                server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
                threading.Thread(target=server.serve_forever, daemon=True).start()
                self.me = self.client.register(
                    port=server.server_port, ttl=ttlMs / 1000, on_fenced=self.on_fenced, **args
                )
                await self.me.aready() if ASYNC else self.me.ready()
            case "waitHealthy":
                return await self.me.await_healthy(120) if ASYNC else self.me.wait_healthy(120)
            case "reportHeld":
                threading.Thread(target=self.report_held, args=[self.watched], daemon=True).start()
            case "state":
                fenced = self.me.fenced and self.fenced.is_set()
                return {"id": self.me.id, "generation": self.me.generation, "fenced": fenced}
            case "setDraining" if ASYNC:
                await self.me.aset_status("draining")
            case "setDraining":
                self.me.set_status("draining")
            case "deregister":
                return await self.me.aderegister() if ASYNC else self.me.deregister()
            case "watch":
                self.watched = self.client.watch(**args)
            case "list":
                watched = self.watched
                instances = await anext(watched.aupdates()) if ASYNC else next(watched.updates())
                return [instance.id for instance in instances]
            case "sample":
                async with self.held:
                    return Counter([(await self.pick()).port for _ in range(4000)])
            case "hold":
                await self.pick()
            case "release":
                await self.held.aclose()
            case "get":
                async with self.held:
                    return self.web.open((await self.pick()).url()).read().decode()
            case "close" if ASYNC:
                await self.client.aclose()
            case "close":
                self.client.close()
        return None


async def main() -> None:
    driver = Driver()
    for line in sys.stdin:
        try:
            response = {"result": await driver.run(**json.loads(line))}
        except Exception as error:
            response = {"error": repr(error)}
        print(json.dumps(response), flush=True)


asyncio.run(main())
