"""The gRPC channel against a server that responds as proxies do."""

import socket
import struct
import threading
import unittest
from contextlib import suppress

from h2.config import H2Configuration
from h2.connection import H2Connection
from h2.events import StreamEnded

from rollcall_client import RollcallError
from rollcall_client import _wire_pb2 as wire
from rollcall_client._channel import Channel


def respond(server: socket.socket, http: int, grpc: int | None, last_accepted: int | None) -> None:
    h2 = H2Connection(H2Configuration(client_side=False))
    h2.initiate_connection()
    with server, server.accept()[0] as peer, suppress(OSError):
        while data := peer.recv(65536):
            if any(isinstance(one, StreamEnded) for one in h2.receive_data(data)):
                if last_accepted is not None:
                    peer.sendall(struct.pack(">xHBxIII", 8, 7, 0, last_accepted, 0))  # GOAWAY
                h2.send_headers(1, [(":status", str(http))])
                h2.send_data(1, bytes(5), end_stream=grpc is None)
                if grpc is not None:
                    h2.send_headers(1, [("grpc-status", str(grpc))], end_stream=True)
            for byte in h2.data_to_send():
                peer.sendall(bytes([byte]))


class ChannelTest(unittest.TestCase):
    def code(self, http: int, grpc: int | None = None, last_accepted: int | None = None) -> str:
        server = socket.create_server(("127.0.0.1", 0))
        server.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        address = f"127.0.0.1:{server.getsockname()[1]}"
        threading.Thread(target=respond, args=[server, http, grpc, last_accepted]).start()
        self.channel = Channel(address, address, None, 60)
        self.addCleanup(self.channel.close)
        try:
            self.channel.unary("Cluster/Status", wire.StatusRequest(), wire.StatusResponse, 60, ())
        except RollcallError as error:
            return error.code.name if error.code else ""
        return "OK"

    def test_only_an_accepted_call_completes_after_goaway(self) -> None:
        self.assertEqual(self.code(200, 0, last_accepted=1), "OK")
        self.assertFalse(self.channel.is_open())
        self.assertEqual(self.code(200, 0, last_accepted=0), "UNAVAILABLE")

    def test_an_http_status_becomes_a_code(self) -> None:
        codes = {
            200: "UNKNOWN",
            400: "INTERNAL",
            401: "UNAUTHENTICATED",
            403: "PERMISSION_DENIED",
            404: "UNIMPLEMENTED",
            500: "UNKNOWN",
            502: "UNAVAILABLE",
        }
        self.assertEqual({status: self.code(status) for status in codes}, codes)

    def test_the_status_after_a_message_counts(self) -> None:
        self.assertEqual(
            [self.code(200, one) for one in (0, 13, 99)], ["OK", "INTERNAL", "UNKNOWN"]
        )
