"""The adapters with a dead or slow instance, and with many names."""

import asyncio
import os
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import httpx
import requests
from support import CALLERS, LARGE, PREFERRED, ServerTest, by_httpx, by_requests, settings
from urllib3 import Retry

from rollcall_client.httpx import Transport


class FailoverTest(ServerTest):
    def provide(self, first: int, second: int) -> None:
        self.client.register("payment", first, weight=PREFERRED)
        self.client.register("payment", second, weight=1)
        self.view = self.client.watch("payment")._view
        self.view.policy.ejection_ms = 300_000

    def assert_all_post(self, url: str, **options: Any) -> None:
        pool = ThreadPoolExecutor()
        self.addCleanup(pool.shutdown, wait=False)
        for one in [pool.submit(call, self.client, "POST", url, **options) for call in CALLERS]:
            self.assertEqual(one.result(60).status_code, 200)

    def test_a_connection_attempt_leaves_time_for_another_instance(self) -> None:
        self.provide(self.dropping_port(), self.serve())
        self.assert_all_post("http://payment/", timeout=100, retries=10)
        self.assertTrue(any(one.opened_at for one in self.view.breakers.values()))

    def test_the_last_instance_and_the_handshake_get_the_full_timeout(self) -> None:
        timeouts = []

        def trace(event: str, info: Any) -> None:
            if event.startswith("connection.") and "timeout" in info:
                timeouts.append(info["timeout"])

        self.provide(self.serve("503", tls=True), self.serve(tls=True))
        by_httpx(self.client, "GET", "https://payment/", timeout=60, extensions={"trace": trace})
        self.assertEqual(timeouts, [0.5, 60, 60, 60])

    def test_a_slow_handshake_completes(self) -> None:
        self.provide(self.serve(tls=True, latency=0.6), self.serve("500", tls=True))
        for call in (by_requests, by_httpx):
            self.assertEqual(
                call(self.client, "GET", "https://payment", timeout=60).status_code, 200
            )

    def test_a_post_moves_on_after_a_failed_handshake(self) -> None:
        self.provide(self.serve("close"), self.serve(tls=True))
        self.assert_all_post("https://payment/", timeout=60)

    def test_a_connect_timeout_does_not_limit_sending(self) -> None:
        self.client.register("payment", self.serve(latency=0.3))
        self.assertTrue(
            by_requests(self.client, "POST", "http://payment", LARGE, timeout=(0.1, 60))
        )

    def test_an_upload_that_timed_out_is_not_resent(self) -> None:
        self.provide(self.serve("hang"), self.serve())
        with self.assertRaises(requests.ConnectionError):
            by_requests(self.client, "PUT", "http://payment/", LARGE, timeout=0.1)

    def test_an_own_retry_prefers_another_instance(self) -> None:
        self.provide(self.serve("500"), self.serve())
        retries = Retry(1, status_forcelist=[500])
        self.assertTrue(by_requests(self.client, "GET", "http://payment/", retries=retries))

    def test_only_cancellations_in_a_row_count(self) -> None:
        def is_ejected() -> bool:
            return any(one.opened_at for one in self.view.breakers.values())

        async def run() -> None:
            async with httpx.AsyncClient(**settings(self.client, True)) as web:
                for is_cancelled in (True, True, False, True, True, True):
                    self.assertFalse(is_ejected())
                    if is_cancelled:
                        await self.cancel_once_sent(web.get("http://payment/hang"))
                    else:
                        await web.get("http://payment/")

        self.provide(port := self.serve(), port)  # One address, so no attempt has a time limit.
        asyncio.run(run())
        self.assertTrue(is_ejected())

    def test_other_hosts_use_the_proxy_unless_trust_env_is_false(self) -> None:
        os.environ["HTTP_PROXY"] = f"http://127.0.0.1:{self.serve('407')}"
        url = f"http://localhost:{self.serve()}"
        with httpx.Client(transport=Transport(self.client, verify=False)) as web:
            self.assertEqual(web.get(url, timeout=60).status_code, 407)
        with httpx.Client(transport=Transport(self.client, verify=False, trust_env=False)) as web:
            self.assertEqual(web.get(url, timeout=60).status_code, 200)

    def test_watches_follow_the_services_in_use(self) -> None:
        runtime, held = self.client._runtime.get(), self.client.watch("held")
        held.instances()
        self.client.register("payment", self.serve())
        by_requests(self.client, "GET", "http://payment/")
        for index in range(100):
            self.client.watch(f"dropped-{index}").instances()
            with suppress(requests.ConnectionError):
                by_requests(self.client, "GET", f"http://unknown-{index}/")
        self.assertLess(len(runtime.watches), 70)
        runtime.end_unused(time.monotonic() + 3600)
        self.assertEqual(len(runtime.watches), 2)
        self.assertEqual(held.instances(), ())

    def test_a_watch_ends_after_its_requests_and_starts_again(self) -> None:
        runtime, port = self.client._runtime.get(), self.serve(tls=True)
        options = settings(self.client, False)
        with httpx.Client(**options) as web:
            for _ in range(2):
                me = self.client.register("payment", port)
                with web.stream("GET", "https://payment/stall"):
                    me.deregister()
                    runtime.end_unused(time.monotonic() + 3600)
                    self.assertTrue(runtime.watches)
                runtime.end_unused(time.monotonic() + 3600)
                self.assertFalse(runtime.watches)
                self.assertEqual(len(options["transport"]._pools.get()), 2)
