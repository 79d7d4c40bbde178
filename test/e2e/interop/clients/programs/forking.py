"""Forks while a client is in use, and exits without closing it."""

import os
import sys

from rollcall_client import Client

client = Client()
me = client.register("forking", 1)
watched = client.watch("forking")
watched.ready()
me.ready()
generation = me.generation

if os.fork() == 0:
    for service in (watched, Client().watch("forking")):
        try:
            service.instances(timeout=1)
        except Exception as error:
            print(error, flush=True)
    client.close()
    os._exit(0)

os.wait()
me.set_status("draining")
next(instances for instances in watched.updates() if not instances)
sys.exit(me.generation != generation)
