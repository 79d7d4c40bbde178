"""The wait for the successor of a service's last instance."""

import asyncio
import socket
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest.mock import patch

import httpx
import requests
from support import CALLERS, Handler, ServerTest, settings

from rollcall_client import NoInstanceError, Registration, ReportedCheck
from rollcall_client import _wire_pb2 as wire
from rollcall_client._breaker import Breaker
from rollcall_client._restart import restart_timeout_of
from rollcall_client._view import View
from rollcall_client.httpx import Transport
from rollcall_client.requests import Session
from rollcall_client.testing import FakeClient

KEY = "rollcall.restart-timeout-ms"
NO_INSTANCE = (requests.ConnectionError, httpx.ConnectError), "no healthy instance of payment"


def put(key: str, status: str = "HEALTHY", condition: str = "", **fields: Any) -> wire.Change:
    fields = {"port": 1, "generation": 1, "status": status, "condition": condition, **fields}
    return wire.Change(kind="PUT", instance=wire.Instance(instance_id=key, **fields))


def removal(key: str, reason: str = "deregistered") -> wire.Change:
    return wire.Change(kind="REMOVE", instance=wire.Instance(instance_id=key), reason=reason)


def eventually(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not holds():
        assert time.monotonic() < deadline
        time.sleep(0.005)


class RulesTest(unittest.TestCase):
    def waits(self, state: list[wire.Change], *changes: wire.Change, is_lost: bool = False) -> bool:
        """Without changes, an empty reset follows the state."""
        view = View(None, lambda: None)
        view.apply(True, view.decode(state))
        view.apply(not changes, view.decode(changes), is_lost)
        return view.wait.is_on

    def test_only_a_departure_or_crash_of_the_last_instance_starts_a_wait(self) -> None:
        a = put("a", metadata={KEY: "600000"})
        self.assertTrue(self.waits([a]))
        self.assertTrue(self.waits([a, put("b")], removal("a", "own reason"), removal("b")))
        for change in (removal("a"), put("a", "DRAINING", "draining"), put("a", "DRAINING")):
            self.assertTrue(self.waits([a], change))
        for change in (
            put("a", "DRAINING", "maintenance"),
            put("a", "DRAINING", maintenance=True),
            put("a", "UNHEALTHY", "failing"),
            *(removal("a", one) for one in ("ttl_expired", "checks_failed", "address_reused")),
            removal("a", "demoted"),
        ):
            self.assertFalse(self.waits([a], change, removal("a")), change)
        self.assertFalse(self.waits([a], is_lost=True))
        self.assertFalse(self.waits([a, put("b")], removal("a")))
        self.assertFalse(self.waits([], a, removal("a")))
        self.assertTrue(self.waits([put("a")]))
        self.assertFalse(self.waits([put("a", metadata={KEY: "0"})]))
        self.assertFalse(self.waits([put("a", "HEALTHY", "last_resort", metadata={KEY: "600000"})]))

    def test_a_crash_starts_a_wait_of_at_most_ten_seconds(self) -> None:
        for crash in (put("a", "UNHEALTHY", "crashed"), removal("a", "crashed: exit code 1")):
            self.assertFalse(self.waits([put("a", metadata={KEY: "0"})], crash))
            for first, timeout in (
                (put("a"), 10),
                (put("a", metadata={KEY: "3000"}), 3),
                (put("a", "HEALTHY", "last_resort"), 10),
            ):
                view = View(None, lambda: None)
                view.apply(True, view.decode([first]))
                view.breakers["a"] = Breaker()
                began = time.monotonic()
                view.apply(False, view.decode([crash]))
                self.assertTrue(began + timeout <= view.wait.until <= time.monotonic() + timeout)
                view.apply(False, view.decode([first]))
                self.assertFalse(view.breakers)

    def test_only_the_last_crash_extends_a_bridge(self) -> None:
        view = View(None, lambda: None)
        view.apply(True, view.decode([put("a"), put("b")]))
        view.bridge(view.instances[0])
        until = view.wait.until
        view.apply(False, view.decode([removal("a", "crashed"), put("b")]))
        self.assertEqual(view.wait.until, until)
        view.apply(False, view.decode([removal("b", "crashed")]))
        self.assertTrue(0 < until < view.wait.until)

    def test_only_a_lost_state_starts_a_probation(self) -> None:
        for has_probation in (True, False):
            view = View(None, lambda: None)
            view.has_probation = has_probation
            view.apply(True, view.decode([put("a"), put("b"), put("c")]))
            view.apply(False, view.decode([removal("a", "ttl_expired"), put("b", "UNHEALTHY")]))
            view.apply(True, view.decode([put("d")]), is_lost=True)
            listed = [(one.id, one.probation) for one in view.instances]
            self.assertEqual(listed, [("c", True)] * has_probation + [("d", False)])
            view.age_probations(30)
            self.assertEqual(len(view.instances), 1)

    def test_only_an_instance_of_this_machine_is_self_registered(self) -> None:
        with FakeClient() as client, socket.create_server(("127.0.0.1", 0)) as server:
            for host in (
                "",
                "0.0.0.0",
                "::",
                "127.0.0.2",
                "::1",
                "LocalHost",
                socket.gethostname(),
            ):
                self.assertTrue(client.register("a", 1, host=host)._lease._is_self, host)
            for host in ("192.0.2.1", "2001:db8::1", "db.example"):
                self.assertFalse(client.register("a", 1, host=host)._lease._is_self, host)
                self.assertTrue(client.register("a", server, host=host)._lease._is_self, host)

    def test_the_fake_client_holds_no_request_by_default(self) -> None:
        with FakeClient() as client, Session(client) as session:
            me = client.register("payment", 1)
            self.assertTrue(client.watch("payment").instances())
            me.deregister()
            with self.assertRaisesRegex(*NO_INSTANCE):
                start = time.monotonic()
                session.get("http://payment/")
            self.assertLess(time.monotonic() - start, 15)

    def test_an_invalid_timeout_is_ignored_by_a_caller_and_an_error_for_its_owner(self) -> None:
        for value in ("", "10s", "-1", "+1", " 1", "1\n", "1.5", "1_0", "٣", "3600001"):
            self.assertEqual(restart_timeout_of({KEY: value}, 30), 30, value)
        with FakeClient() as client:
            for seconds in (-1, 10_000, float("nan"), "10s"):
                with self.assertRaisesRegex((ValueError, TypeError), "restart_timeout: .*seconds"):
                    client.register("payment", 1, restart_timeout=seconds)

    def test_wait_healthy_waits_for_checks_but_not_for_an_operator(self) -> None:
        with FakeClient() as client, ThreadPoolExecutor() as pool:
            me = client.register("payment", 1, check=ReportedCheck(ttl=30))
            self.assertFalse(me.wait_healthy(0.2))
            healthy = pool.submit(asyncio.run, me.await_healthy(60))
            me.report("passing")
            self.assertTrue(healthy.result())
            me.set_status("draining")
            self.assertFalse(me.wait_healthy(3600))


class RestartTest(ServerTest):
    def setUp(self) -> None:
        super().setUp()
        self.payment = self.client.watch("payment")
        self.payment.instances()
        self.pool = ThreadPoolExecutor()
        self.addCleanup(self.pool.shutdown, wait=False)

    def provide(self, port: int) -> Registration:
        return self.client.register("payment", port, id="payment", restart_timeout=3600)

    def test_a_held_stream_is_not_read_until_it_is_sent(self) -> None:
        self.provide(1).deregister()
        bodies = [iter([b"x"]) for _ in CALLERS]
        calls = [
            self.pool.submit(call, self.client, "POST", "http://payment/", body)
            for call, body in zip(CALLERS, bodies, strict=True)
        ]
        eventually(lambda: self.payment.held == len(CALLERS))
        self.assertRaises(NoInstanceError, self.payment.pick().__enter__)
        self.provide(self.serve())
        for one in calls:
            self.assertIn(b"x", one.result(60).content)
        self.assertEqual(self.payment.held, 0)

    def test_a_request_is_held_within_its_own_timeout_and_that_of_the_policy(self) -> None:
        self.provide(1).deregister()
        for policy_ms, options in ((0, {"timeout": 0.05}), (50, {})):
            self.payment._view.policy.timeout_ms = policy_ms
            for call in CALLERS:
                with self.assertRaisesRegex(*NO_INSTANCE):
                    call(self.client, "POST", "http://payment/", **options)

    def test_an_unsent_request_moves_to_a_successor_and_holds_no_drain(self) -> None:
        view, live = self.payment._view, self.serve()
        for call in CALLERS:
            # Linux drops connection attempts while the accept queue is full.
            with socket.create_server(("127.0.0.1", 0), backlog=0) as server:
                self.addCleanup(socket.create_connection(server.getsockname()).close)
                old = self.provide(server.getsockname()[1])
                response = self.pool.submit(
                    call, self.client, "POST", "http://payment/", timeout=60
                )
                eventually(lambda: view.has_requests)
                old.deregister()
            eventually(lambda: self.payment.held == 1)
            self.assertFalse(view.has_requests)
            self.provide(live)
            self.assertEqual(response.result(60).status_code, 200)

    def test_a_request_is_tried_until_a_listed_successor_listens(self) -> None:
        view, live = self.payment._view, self.serve()
        for call in CALLERS:
            self.provide(1).deregister()
            response = self.pool.submit(call, self.client, "POST", "http://payment/")
            eventually(lambda: self.payment.held == 1)
            self.provide(1)
            eventually(lambda: "payment" in view.refusing and self.payment.held == 1)
            self.provide(live)
            self.assertEqual(response.result(60).status_code, 200)
        self.assertEqual(len(self.seen), len(CALLERS))

    def test_responses_that_never_come_do_not_stall_the_release(self) -> None:
        self.provide(1).deregister()
        pool = ThreadPoolExecutor(15)
        self.addCleanup(pool.shutdown, wait=False)
        for call in CALLERS * 5:
            pool.submit(call, self.client, "POST", "http://payment/")
        eventually(lambda: self.payment.held == 15)
        with patch("rollcall_client._wait._CONNECTING_TURN", 3600):
            self.provide(self.serve("hang"))
            for _ in range(15):
                self.assertTrue(self.hung.acquire(timeout=60))
        self.client.close()

    def test_a_successor_gets_no_connection_of_its_predecessor(self) -> None:
        port, limits = self.serve(), httpx.Limits(keepalive_expiry=3600)
        web: Any
        for web in (
            Session(self.client, idle_timeout=3600),
            httpx.Client(transport=Transport(self.client, limits=limits)),
        ):
            with (
                web,
                patch.object(Handler, "setup", autospec=True, side_effect=Handler.setup) as accept,
            ):
                for connections in (1, 2, 3):
                    with self.provide(port):
                        web.post("http://payment/")
                        web.post("http://payment/")
                    self.assertEqual(accept.call_count, connections)

    def test_held_requests_are_limited_and_a_cancelled_one_is_never_sent(self) -> None:
        self.provide(1).deregister()

        async def run() -> None:
            async with httpx.AsyncClient(**settings(self.client, True)) as web:
                self.payment._view.wait.limit = 2
                cancelled, kept = (
                    asyncio.ensure_future(web.post(f"http://payment/{path}")) for path in "ab"
                )
                await asyncio.to_thread(eventually, lambda: self.payment.held == 2)
                with self.assertRaisesRegex(*NO_INSTANCE):
                    await web.post("http://payment/c")
                cancelled.cancel()
                self.provide(self.serve())
                await kept

        asyncio.run(run())
        self.assertEqual([one[1] for one in self.seen], ["/b"])  # type: ignore[index]
        self.assertEqual(self.payment.held, 0)

    def test_closing_the_client_ends_the_wait(self) -> None:
        self.provide(1).deregister()
        calls = [self.pool.submit(call, self.client, "POST", "http://payment/") for call in CALLERS]
        eventually(lambda: self.payment.held == len(CALLERS))
        self.client.close()
        for one in calls:
            self.assertIn("closed", str(one.exception(60)))
