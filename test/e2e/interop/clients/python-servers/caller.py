"""Uses the client at import, which many servers do before they fork."""

import os

from rollcall_client import Client
from rollcall_client.requests import Session

rollcall = Client()
payment = rollcall.watch("payment")
payment.ready()
session = Session(rollcall)


def call() -> str:
    return f"{os.getpid()} {session.get('http://payment/').text}"


call()  # Leaves a connection in the pool.
