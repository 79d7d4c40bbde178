"""Forks while a client is in use, and exits without closing it. Prints nothing if all is well."""

import multiprocessing
import subprocess
import warnings

from rollcall_client import Client

# Python warns about any fork beside a thread.
warnings.filterwarnings("ignore", ".*multi-threaded")

with Client() as closed:
    closed.watch("forking").instances(None)
client = Client()
me = client.register("forking", 1)
watched = client.watch("forking")
watched.ready()
me.ready()
generation = me.generation


def child() -> None:
    with client, Client() as other:
        for service in (watched, other.watch("forking")):
            assert [one.id for one in service.instances(None)] == [me.id]
        client.register("child", 2).ready()
        assert not me.deregister()


for _ in range(5):
    subprocess.run("true", preexec_fn=lambda: None, check=True)
    process = multiprocessing.get_context("fork").Process(target=child)
    process.start()
    process.join()
    assert process.exitcode == 0

me.set_status("draining")
next(instances for instances in watched.updates() if not instances)
assert me.generation == generation
