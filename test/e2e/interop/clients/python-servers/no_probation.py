"""Prints the list of a service with and without probation, for each line of input."""

import sys

from rollcall_client import Client

services = [Client(probation=probation).watch("payment") for probation in (True, False)]
for _ in sys.stdin:
    print([[one.probation for one in service.instances()] for service in services], flush=True)
