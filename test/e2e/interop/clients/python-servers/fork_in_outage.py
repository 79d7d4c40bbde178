"""Forks once standard input ends, and calls a service from the child."""

import multiprocessing
import sys

from caller import call

print("ready", flush=True)
sys.stdin.read()
multiprocessing.get_context("fork").Process(target=lambda: print(call())).start()
