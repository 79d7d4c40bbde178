"""Calls a gRPC server twice a second. Usage: python caller.py xds:///payment"""

import sys
import time

import grpc
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub

payment = HealthStub(grpc.insecure_channel(sys.argv[1]))
while True:
    try:
        response = payment.Check(HealthCheckRequest(), timeout=5)
        print(HealthCheckResponse.ServingStatus.Name(response.status), flush=True)
    except grpc.RpcError as error:
        print(f"failed: {error.details()}", flush=True)
    time.sleep(0.5)
