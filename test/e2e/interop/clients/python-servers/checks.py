"""Registers with every check field, and reports the statuses on standard input."""

import sys
from pathlib import Path

from rollcall_client import Client, GrpcCheck, HttpCheck, ReportedCheck, TcpCheck

tls = {"tls": True, "tls_verify": True, "tls_server_name": "pay"}
tls["tls_ca"] = Path(sys.argv[1]).read_text()
http = HttpCheck(
    "/up",
    name="web",
    address="127.0.0.2",
    port=2,
    interval=1.5,
    timeout=0.25,
    failures_to_unhealthy=4,
    successes_to_healthy=5,
    initial_status="warning",
    deregister_after=600,
    method="POST",
    host="pay",
    headers={"x-a": "b"},
    body="ping",
    body_contains="pong",
    expected_statuses="200",
    warning_statuses="429",
    max_redirects=1,
    failure_body_bytes=100,
    **tls,
)
rollcall = Client()
checks = [http, GrpcCheck(service="Pay", port=3, **tls), TcpCheck(port=4), ReportedCheck(ttl=9)]
rollcall.register("probed", 1, check=checks).ready()
me = rollcall.register("worker", 1, id="worker", ttl=6, check=ReportedCheck())
for line in sys.stdin:
    me.report(line.strip(), "the reason")
