"""A gRPC server that knows nothing about Rollcall. Usage: python server.py PORT"""

import signal
import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
from grpc_health.v1 import health, health_pb2_grpc

server = grpc.server(ThreadPoolExecutor())
health_pb2_grpc.add_HealthServicer_to_server(health.HealthServicer(), server)
server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
server.start()

# `rollcall run` forwards the signal after the drain. In-flight calls get 5 s to finish.
for number in (signal.SIGINT, signal.SIGTERM):
    signal.signal(number, lambda *_: server.stop(grace=5))
server.wait_for_termination()
