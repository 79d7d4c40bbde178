"""The grpcio client. For each input line "ID TARGET", it makes one call and prints "ID OUTCOME"."""

import functools
import os
import sys

import grpc


@functools.cache
def method_of(target):
    channel = grpc.insecure_channel(target, [("grpc.enable_retries", int("RETRIES" in os.environ))])
    return channel, channel.unary_unary("/interop.Provider/Name")


def report(call_id, call):
    if call.code() == grpc.StatusCode.OK:
        outcome = call.result()[2:].decode()
    else:
        outcome = f"error {call.code().value[0]} {call.details()!r}"
    # One write, because calls complete on several threads.
    os.write(1, f"{call_id} {outcome}\n".encode())


print("ready", flush=True)
for line in sys.stdin:
    call_id, target = line.split()
    _, method = method_of(target)
    method.future(b"", timeout=10).add_done_callback(functools.partial(report, call_id))
