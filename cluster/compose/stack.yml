# Three nodes, and an agent that registers the labelled containers of the project that includes this
# file. It publishes no port. See docs/guides/compose.md.

# ROLLCALL_CERTS enables mTLS. Without it, the mounts are /dev/null, and these variables lack their
# prefix, because a node rejects an empty value.
x-tls: &tls
  - ${ROLLCALL_CERTS:+ROLLCALL_}TLS_CA=/etc/rollcall/ca.crt
  - ${ROLLCALL_CERTS:+ROLLCALL_}TLS_CERT=/etc/rollcall/own.crt
  - ${ROLLCALL_CERTS:+ROLLCALL_}TLS_KEY=/etc/rollcall/own.key

services:
  n1:
    extends: { file: ../../docker-compose.cluster.yml, service: n1 }
    pull_policy: never
    networks: [rollcall]
    ports: !reset []
    environment: *tls
    volumes:
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/ca.crt}:/etc/rollcall/ca.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/n1.crt}:/etc/rollcall/own.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/n1.key}:/etc/rollcall/own.key:ro
  n2:
    extends: { file: ../../docker-compose.cluster.yml, service: n2 }
    pull_policy: never
    networks: [rollcall]
    ports: !reset []
    environment: *tls
    volumes:
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/ca.crt}:/etc/rollcall/ca.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/n2.crt}:/etc/rollcall/own.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/n2.key}:/etc/rollcall/own.key:ro
  n3:
    extends: { file: ../../docker-compose.cluster.yml, service: n3 }
    pull_policy: never
    networks: [rollcall]
    ports: !reset []
    environment: *tls
    volumes:
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/ca.crt}:/etc/rollcall/ca.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/n3.crt}:/etc/rollcall/own.crt:ro
      - ${ROLLCALL_CERTS:-/dev/null}${ROLLCALL_CERTS:+/n3.key}:/etc/rollcall/own.key:ro

  rollcall-agent:
    extends: { file: proxy.yml, service: client }
    image: ${ROLLCALL_IMAGE:-rollcall:local}
    # Containers outlive a stopped agent by the TTL. A long one is safe here, because the only clients
    # are proxies, which check the owner of an address on every connection.
    command: agent --docker --docker-project ${COMPOSE_PROJECT_NAME} --ttl-ms 15m
    environment: { ROLLCALL_TOKEN: "${ROLLCALL_AGENT_TOKEN:-}" }
    # Root owns the socket. Access to it equals root on the host.
    user: root
    # To read a key that uid 1000 owns.
    cap_add: ["DAC_OVERRIDE"]
    volumes: ["${ROLLCALL_DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock"]
    mem_limit: 256m
    # The image's check is for nodes. With `disable`, `up --wait` fails in Compose 2.29.
    healthcheck: { test: ["CMD", "true"] }
    depends_on: [n1, n2, n3]
    hostname: rollcall-agent

networks:
  # Only for the nodes, the agent and the proxies. Docker names it PROJECT_rollcall.
  rollcall:

volumes:
  n1-data:
  n2-data:
  n3-data:
