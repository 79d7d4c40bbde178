"""A WSGI application whose client is created before gunicorn forks."""

import os
from collections.abc import Callable

from rollcall_client import Client

payment = Client().watch("payment")


def app(_: object, start_response: Callable[[str, list[str]], object]) -> list[bytes]:
    start_response("200 OK", [])
    return [f"{os.getpid()} {len(payment.instances())}".encode()]
