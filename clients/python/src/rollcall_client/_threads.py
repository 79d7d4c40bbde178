"""Background threads that leave signals to the application's threads."""

import signal
import threading
from collections.abc import Callable

_SIGNALS = ("SIGHUP", "SIGINT", "SIGQUIT", "SIGTERM", "SIGUSR1", "SIGUSR2")


def background_thread(
    name: str, work: Callable[[], Callable[[], object] | None]
) -> threading.Thread:
    """Returns a daemon thread that blocks signals while it works.

    The kernel may deliver a signal to any thread that does not block it. The main thread then stays
    in its system call, and a native handler that ends the interpreter, like uWSGI's, deadlocks.

    ``work`` may return a callback of the application. That runs with the original mask, because it
    may raise a signal, or start a process that would inherit the mask.
    """
    creator = threading.get_native_id()

    def run() -> None:
        mask = None
        # Windows has no signal masks. Under gevent, this is the application's own thread.
        if hasattr(signal, "pthread_sigmask") and threading.get_native_id() != creator:
            blocked = [signal.Signals[one] for one in _SIGNALS]
            mask = signal.pthread_sigmask(signal.SIG_BLOCK, blocked)
        if callback := work():
            if mask is not None:
                signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            callback()

    return threading.Thread(target=run, name=name, daemon=True)
