"""Prints lists after the main thread has returned, when Python 3.12.1 starts no more threads."""

import sys
import threading

from rollcall_client import Client

early, late = Client().watch("payment"), Client().watch("payment")
early.ready()


def serve() -> None:
    threading.main_thread().join()
    for line in sys.stdin:
        for service in (early, late):
            next(ones for ones in service.updates() if [one.id for one in ones] == line.split())
        print("listed", line, flush=True)


threading.Thread(target=serve).start()
