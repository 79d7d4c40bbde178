"""Uses py-consul. Arguments: the addresses of two nodes."""
import sys
import threading

import consul

writer, reader, watcher = [
    consul.Consul(host=host, port=int(port))
    for host, port in (address.split(":") for address in (sys.argv[1], sys.argv[2], sys.argv[2]))
]
service, check = writer.agent.service, writer.agent.check
changed = threading.Condition()
latest = None


def ids_of(entries):
    return [entry["Service"]["ID"] for entry in entries]


def watch():
    """The wait exceeds the deadline of watched(), so a change must wake the query."""
    global latest
    index = None
    while True:
        index, entries = watcher.health.service("web", index=index, wait="5m", passing=True)
        with changed:
            latest = ids_of(entries)
            changed.notify()


def watched(*ids):
    with changed:
        assert changed.wait_for(lambda: latest == list(ids), 60), f"{latest}, expected {ids}"


def raises(text, call):
    try:
        call()
    except consul.ConsulException as error:
        assert text in str(error), error
    else:
        raise AssertionError(f"no error with {text}")


threading.Thread(target=watch, daemon=True).start()
watched()
assert service.register(
    "web", service_id="web-1", address="127.0.0.1", port=8001, tags=["v1"], meta={"zone": "a"},
    weights={"Passing": 3, "Warning": 1}, check=consul.Check.ttl("1h"),
)
assert list(reader.agent.services()) == ["web-1"]
assert reader.agent.checks()["service:web-1"]["Status"] == "critical"
print("ok register")

assert check.ttl_pass("service:web-1")
watched("web-1")
assert service.register("web", service_id="web-2", port=8002, tags=["v2"])
watched("web-1", "web-2")
print("ok blocking query")

_, [entry] = reader.health.service("web", tag="v1")
found = entry["Service"]
assert (found["Port"], found["Meta"], found["Weights"]["Passing"]) == (8001, {"zone": "a"}, 3)
assert sorted(reader.catalog.services()[1]["web"]) == ["v1", "v2"]
_, flat = reader.catalog.service("web", consistency="consistent")
assert [one["ServicePort"] for one in flat] == [8001, 8002]
assert reader.catalog.datacenters() == ["dc1"]
print("ok discover")

# The second node's own listener is a TCP port that accepts connections.
host, port = sys.argv[2].split(":")
assert service.register(
    "web", service_id="web-3", port=8003, check=consul.Check.tcp(host, int(port), "1s"),
)
watched("web-1", "web-2", "web-3")
assert service.deregister("web-3")
print("ok TCP check")

assert check.ttl_fail("service:web-1", notes="disk is full")
watched("web-2")
assert [one["Output"] for one in reader.health.state("critical")[1]] == ["disk is full"]
assert check.ttl_pass("service:web-1")
watched("web-1", "web-2")
assert check.register("beat", check=consul.Check.ttl("2s"), service_id="web-2")
assert check.ttl_pass("beat")
index, checks = reader.health.checks("web")
while not any(one["Output"].startswith("TTL expired") for one in checks):
    index, checks = reader.health.checks("web", index=index)
watched("web-1")
assert check.deregister("beat")
watched("web-1", "web-2")
print("ok TTL")

assert service.maintenance("web-1", "true", reason="upgrade")
watched("web-2")
assert service.maintenance("web-1", "false")
watched("web-1", "web-2")
assert writer.agent.maintenance("true", reason="reboot")
watched()
assert writer.agent.maintenance("false")
watched("web-1", "web-2")
print("ok maintenance")

assert not check.ttl_pass("service:unknown")
raises("400", lambda: service.register("bad", address="0.0.0.0"))
raises("No path to datacenter", lambda: reader.health.service("web", dc="elsewhere"))
raises("501", lambda: writer.kv.put("key", "value"))
raises("501", lambda: reader.kv.get("key"))
print("ok errors")

assert service.deregister("web-1") and service.deregister("web-2")
watched()
print("ok deregister")
