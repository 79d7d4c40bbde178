"""The connection that carried the last acknowledged registration or heartbeat."""

import math
import threading
import time

from ._config import rng
from ._nodes import Connection, Nodes

# Spreads the heartbeats of the clients that have lost the same node or load balancer.
_RECONNECT_JITTER = 0.25
_RECONNECT_INTERVAL = 1.0


class HeartbeatConnection:
    """Keeps it open, also after a failover, because a node takes its close as a sign of a crash.

    Only ``interrupt`` may be called outside the heartbeat thread.
    """

    def __init__(self, nodes: Nodes, stop: threading.Event) -> None:
        self._nodes = nodes
        self._stop = stop
        self._connection: Connection | None = None
        self._extra_at = -math.inf

    def keep(self, connection: Connection) -> None:
        self._nodes.retain(connection)
        self.release()
        self._connection = connection

    def release(self) -> None:
        connection, self._connection = self._connection, None
        if connection:
            self._nodes.release(connection)

    def sleep_until(self, due: float) -> bool:
        """Returns early if the connection closes, and False once ``stop`` is set."""
        if self._connection and self._connection.channel.wait_closed(self._stop, due):
            self.release()
            soon = time.monotonic() + rng.uniform(0, _RECONNECT_JITTER)
            due = self._extra_at = min(due, max(soon, self._extra_at + _RECONNECT_INTERVAL))
        return not self._stop.wait(due - time.monotonic())

    def interrupt(self) -> None:
        """Sets ``stop``, and ends ``sleep_until``."""
        self._stop.set()
        if connection := self._connection:
            connection.channel.wake()
