"""Defers the application's signal handlers until a drain has finished."""

import math
import os
import signal
import socket
import sys
import time
from collections.abc import Callable, Sequence
from types import FrameType

from ._process import park_if_forked
from ._threads import background_thread

# A supervisor may forward a signal that the whole process group has received.
_DUPLICATE_WITHIN = 0.5


def defer_signals(signals: Sequence[int], drain: Callable[[], object]) -> None:
    owner = os.getpid()
    previous = {number: signal.getsignal(number) for number in signals}
    # A handler may interrupt the holder of a lock, and must not block under gevent.
    sender, receiver = socket.socketpair()
    received: int | None = None
    passes_at = math.inf
    has_passed = False

    def handle(number: int, frame: FrameType | None) -> None:
        nonlocal received, passes_at, has_passed
        handler = previous[number]
        if os.getpid() != owner and not callable(handler):
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        elif os.getpid() != owner or time.monotonic() >= passes_at:
            has_passed = True
            if not callable(handler):
                sys.exit()
            handler(number, frame)
        elif received is None:
            received, passes_at = number, time.monotonic() + _DUPLICATE_WITHIN
            sender.send(b"\0")

    def run() -> None:
        nonlocal passes_at
        receiver.recv(1, socket.MSG_PEEK)  # Under gevent, forked children wait here too.
        park_if_forked(owner)
        try:
            drain()
        finally:
            passes_at = 0
            if received and not has_passed:
                os.kill(owner, received)

    for number in signals:
        if previous[number] is None:
            name = signal.Signals(number).name
            raise RuntimeError(f"{name} has a native handler, as in uWSGI: use `rollcall run`")
        if previous[number] != signal.SIG_IGN:
            signal.signal(number, handle)
    background_thread("rollcall-signals", run).start()
