"""Registers and lists through a client that openapi-python-client generated from /openapi.json."""

import sys

from rollcall_client import AuthenticatedClient, Client
from rollcall_client.api.default import deregister, heartbeat, list_instances, list_services, register
from rollcall_client.models import Failure, RegisterBody

base_url, token = sys.argv[1:]
client = AuthenticatedClient(base_url=base_url, token=token)
body = RegisterBody.from_dict(
    {
        "instance_id": "payment-7d9f8b6c5-x2k4q",
        "service_name": "payment",
        "host": "127.0.0.1",
        "port": 8080,
        "tags": ["canary"],
        "metadata": {"team": "checkout"},
    }
)

assert isinstance(register.sync(client=Client(base_url=base_url), body=body), Failure)
registered = register.sync(client=client, body=body, idempotency_key="first")
assert not isinstance(registered, Failure), registered
assert heartbeat.sync_detailed(body.instance_id, client=client).status_code == 200

[instance] = list_instances.sync("payment", client=client, tag=["canary"]).instances
assert (instance.instance_id, instance.port) == (body.instance_id, 8080), instance
assert instance.metadata["team"] == "checkout", instance
assert list_instances.sync("payment", client=client, tag=["stable"]).instances == []
assert [one.service_name for one in list_services.sync(client=client).services] == ["payment"]

assert deregister.sync_detailed(body.instance_id, client=client).status_code == 200
assert list_instances.sync("payment", client=client).instances == []
