"""Prints lists after the main thread has returned, and while no thread can start."""

import sys
import threading

from rollcall_client import Client

early, late = Client().watch("payment"), Client().watch("payment")
early.ready()


def serve() -> None:
    threading.main_thread().join()
    threading.stack_size(1 << 60)  # Larger than the address space.
    for line in sys.stdin:
        for service in (early, late):
            next(ones for ones in service.updates() if [one.id for one in ones] == line.split())
        print("listed", line, flush=True)


threading.Thread(target=serve).start()
