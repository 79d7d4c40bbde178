# The service `proxy` is for a project to extend, once for each of its services. It needs stack.yml.
# See docs/guides/compose.md.
services:
  proxy:
    extends: { service: client }
    # Not ROLLCALL_IMAGE, because requests fail while a proxy is replaced.
    image: ${ROLLCALL_PROXY_IMAGE:-rollcall:local}
    entrypoint: ["bash", "cluster/entrypoint.sh", "proxy"]
    # The agent registers each container in a network that its proxy is on.
    labels: { rollcall.proxy: "true" }
    environment:
      ROLLCALL_TOKEN: ${ROLLCALL_PROXY_TOKEN:-}
      ROLLCALL_CACHE_FILE: /var/lib/rollcall/cache
    volumes: ["/var/lib/rollcall"]
    sysctls: { net.ipv4.ip_unprivileged_port_start: 0 }
    mem_limit: 512m
    # For callers with `condition: service_healthy`: passes once the cache has listed a healthy instance.
    # A failure during a deployment would make `up` fail.
    healthcheck:
      test: >-
        [ -e /dev/shm/served ] || { grep -q '"host":' /var/lib/rollcall/cache && : >/dev/shm/served; }
      interval: 5s
      start_period: 5m

  # What the proxies and the agent have in common.
  client:
    pull_policy: never
    environment:
      ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"
      ROLLCALL_TLS_CA: ${ROLLCALL_CERTS:+/etc/rollcall/ca.crt}
      ROLLCALL_TLS_CERT: ${ROLLCALL_CERTS:+/etc/rollcall/own.crt}
      ROLLCALL_TLS_KEY: ${ROLLCALL_CERTS:+/etc/rollcall/own.key}
    volumes:
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/ca.crt}:/etc/rollcall/ca.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/client.crt}:/etc/rollcall/own.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/client.key}:/etc/rollcall/own.key:ro
    networks: [rollcall]
    # It is in several networks, and must not route between them.
    sysctls: { net.ipv4.ip_forward: 0 }
    restart: unless-stopped
    read_only: true
    cap_drop: ["ALL"]
    security_opt: ["no-new-privileges:true"]
    logging:
      driver: json-file
      options: { max-size: "20m", max-file: "3" }
