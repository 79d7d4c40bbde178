"""The parts of the client that need no cluster."""

import errno
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from contextlib import suppress
from pathlib import Path
from typing import Any

import grpc

from rollcall_client import (
    TLS,
    Client,
    ClosedError,
    HttpCheck,
    RejectedError,
    ReportedCheck,
    UnavailableError,
)
from rollcall_client._cache import CacheFile
from rollcall_client._config import load_tls
from rollcall_client._host import check_reachable
from rollcall_client.testing import FakeClient


class ClientTest(unittest.TestCase):
    def setUp(self) -> None:
        self.client = FakeClient({"payment": ["127.0.0.1:1", "127.0.0.1:2"]})
        self.addCleanup(self.client.close)

    def test_errors_name_the_argument(self) -> None:
        invalid: dict[str, Any] = {
            "service": 1,
            "port": "80",
            "metadata": {"a": 1},
            "ports": {"a": "1"},
            "tags": [1],
            "ttl": "30s",
        }
        for name, value in invalid.items():
            with self.assertRaisesRegex(TypeError, f"^{name}: must be"):
                self.client.register(**{"service": "a", "port": 1, name: value})
        with self.assertRaisesRegex(ValueError, r"^check\.interval: "):
            self.client.register("a", 1, check=HttpCheck(interval=-1))
        with self.assertRaisesRegex(ValueError, r"^weight: 0 is not allowed"):
            self.client.register("a", 1, weight=0)
        number: Any = 8080
        with self.assertRaisesRegex(TypeError, r"^port: must be the name"):
            self.client.watch("a", port=number)

    def test_a_ttl_in_milliseconds_causes_a_warning(self) -> None:
        with self.assertLogs("rollcall_client") as logs:
            self.client.register("a", 1, ttl=30000)
        self.assertRegex(logs.output[0], "pass ttl=30$")

    def test_a_server_that_misses_the_advertised_host_is_reported(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            with self.assertRaisesRegex(RejectedError, r"listen on 0\.0\.0\.0, or pass host"):
                check_reachable("127.0.0.2", "127.0.0.1", port)
            with self.assertLogs("rollcall_client"):
                check_reachable("127.0.0.2", None, port)
            with self.assertNoLogs("rollcall_client"):
                check_reachable("127.0.0.1", None, port)

    def test_equal_queries_share_a_thread_and_errors_have_a_grpc_code(self) -> None:
        with socket.socket() as refusing:
            refusing.bind(("127.0.0.1", 0))
            with Client(f"127.0.0.1:{refusing.getsockname()[1]}") as client:
                codes: list[Any] = []
                while len(codes) < 200 or not codes[-1]:
                    with self.assertRaises(UnavailableError) as raised:
                        client.watch("a").instances(0.001)
                    codes.append(raised.exception.code)
                self.assertEqual(repr(codes[-1]), "<StatusCode.UNAVAILABLE: (14, 'unavailable')>")
                self.assertIs(codes[-1], grpc.StatusCode.UNAVAILABLE)
                self.assertEqual(sum("watch" in one.name for one in threading.enumerate()), 1)

    def test_grpcio_is_not_needed(self) -> None:
        program = (
            "import sys; sys.modules['grpc'] = None\n"
            "from rollcall_client._status import StatusCode\n"
            "print(repr(StatusCode.UNAVAILABLE))"
        )
        output = subprocess.check_output([sys.executable, "-c", program], text=True)
        self.assertEqual(output.strip(), repr(grpc.StatusCode.UNAVAILABLE))

    def test_closing_a_watch_leaves_an_equal_one_open(self) -> None:
        one, other = self.client.watch("payment"), self.client.watch("payment")
        self.assertEqual(one.instances(), other.instances())
        one.close()
        one.close()
        self.assertRaises(ClosedError, one.instances)
        self.client.register("payment", 3)
        self.assertEqual(len(other.instances()), 3)

    def test_pick_avoids_an_instance_that_refused(self) -> None:
        payment = self.client.watch("payment")
        payment._view.policy.ejection_ms = 300_000
        with suppress(OSError), payment.pick() as dead:
            raise OSError(errno.ECONNREFUSED, "refused")
        for _ in range(50):
            with payment.pick() as instance:
                self.assertNotEqual(instance, dead)

    def test_the_fake_follows_reports_and_statuses(self) -> None:
        worker = self.client.watch("worker")
        me = self.client.register("worker", 1, check=ReportedCheck())
        self.assertFalse(worker.instances())
        me.report("passing")
        self.assertTrue(worker.instances())
        me.set_status("draining")
        self.assertFalse(worker.instances())

    def test_a_key_may_be_pem_text(self) -> None:
        load_tls(TLS("ca.crt", "payment.crt", Path("payment.key").read_text()))

    def test_the_cache_file_is_private_and_replaces_no_other_file(self) -> None:
        instances = list(self.client.watch("payment").instances())
        with tempfile.TemporaryDirectory() as directory, self.assertLogs("rollcall_client"):
            path = Path(directory, "cache")
            file = CacheFile(path)
            file.save("old", instances, time.monotonic() - 8 * 86400)
            self.assertIsNone(file.load("old"))
            file.save("a", instances, time.monotonic())
            self.assertIn(instances, file.load("a") or ())
            self.assertEqual(path.stat().st_mode & 0o777, 0o600)
            path.chmod(0o666)
            self.assertIsNone(file.load("a"))
            path.chmod(0o600)
            path.write_text(path.read_text().replace("127.0.0.1", "127.0.0.2"))
            self.assertIsNone(file.load("a"))
            path.write_text("notes")
            file.save("a", instances, time.monotonic())
            self.assertEqual(path.read_text(), "notes")
