"""State that a forked child must not share with its parent."""

import os
import sys
import threading
from collections.abc import Callable


class PerProcess[Value]:
    """Creates its value on first use in each process.

    A fork hook would not do: uWSGI runs none by default, and gunicorn's gevent worker replaces the
    lock types after the fork. It has no lock, which a fork could copy while it is held.
    """

    def __init__(self, create: Callable[[], Value]) -> None:
        self._create = create
        self._values: dict[int, Value] = {}

    def get(self) -> Value:
        value = self.peek()
        return self._values.setdefault(os.getpid(), self._create()) if value is None else value

    def peek(self) -> Value | None:
        return self._values.get(os.getpid())

    def inherited(self) -> Value | None:
        """The nearest ancestor's value. Its locks and sockets must not be used."""
        values = reversed(self._values.copy().items())
        return next((value for pid, value in values if pid != os.getpid()), None)


def park_if_forked(owner: int) -> None:
    """Under gevent, threads survive a fork. The copy stops here, without running any cleanup."""
    if os.getpid() != owner:
        threading.Event().wait()


def is_uwsgi_master() -> bool:
    """It forks without the GIL, so a worker deadlocks if a thread of the master is running."""
    uwsgi = sys.modules.get("uwsgi")
    return uwsgi is not None and uwsgi.worker_id() == 0 and uwsgi.mule_id() == 0


def has_uwsgi_fork_hooks() -> bool:
    """With this option, the master takes the GIL before it forks."""
    return "py-call-uwsgi-fork-hooks" in sys.modules["uwsgi"].opt
