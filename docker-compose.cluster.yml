# Three nodes in containers, the same as `rollcall dev` runs as processes (held equal by test/unit/programs/cli/compose-file.test.ts).
# For compose v2 (`docker compose`), and correct under docker-compose 1.29. How to: docs/operations/containers.md.
x-container: &container
  image: ${ROLLCALL_IMAGE:-rollcall:local}
  # What died is started again; what was stopped stays stopped.
  restart: unless-stopped
  # A node writes to its volume, and commands to /tmp.
  read_only: true
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: "20m", max-file: "3"}

x-node: &node
  <<: *container
  # Longer than --shutdown-ms, so that a node ends by itself and is not killed.
  stop_grace_period: 15s
  # In memory, and counted as such: `restore`, `recover` and `check-data` look at a copy of the state there.
  tmpfs: ["/tmp:size=256m"]
  # One core runs the loop, the other its disk threads and the health check. docs/reference/configuration.md says what a node needs.
  cpus: ${ROLLCALL_CPUS:-2}
  mem_limit: ${ROLLCALL_MEMORY:-2g}
  pids_limit: 128
  # No more often: each check is a process of its own.
  healthcheck:
    test: ["CMD", "node", "dist/cli/main.js", "status", "--timeout-ms", "3000"]
    interval: 15s
    timeout: 5s
    start_period: 30s
    retries: 3

x-sample: &sample
  <<: *container
  profiles: ["demo"]
  cpus: 0.5
  mem_limit: 256m
  pids_limit: 64
  # It is no node: nothing answers here.
  healthcheck: {disable: true}
  environment:
    ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"

services:
  n1:
    <<: *node
    # The only one that builds: builds of one image beside each other get in each other's way.
    build:
      context: .
      dockerfile: cluster/Dockerfile
      args:
        BASE: ${ROLLCALL_BASE_IMAGE:-node:24-bookworm-slim}
    hostname: n1
    command: ["server", "--config", "/etc/rollcall/n1.yaml"]
    environment: {ROLLCALL_ENDPOINTS: "127.0.0.1:7400"}
    ports: ["127.0.0.1:7400:7400", "127.0.0.1:7402:7402", "127.0.0.1:7453:7453/udp", "127.0.0.1:7453:7453"]
    volumes: ["n1-data:/var/lib/rollcall"]
  n2:
    <<: *node
    hostname: n2
    command: ["server", "--config", "/etc/rollcall/n2.yaml"]
    environment: {ROLLCALL_ENDPOINTS: "127.0.0.1:7410"}
    ports: ["127.0.0.1:7410:7410", "127.0.0.1:7412:7412", "127.0.0.1:7463:7463/udp", "127.0.0.1:7463:7463"]
    volumes: ["n2-data:/var/lib/rollcall"]
  n3:
    <<: *node
    hostname: n3
    command: ["server", "--config", "/etc/rollcall/n3.yaml"]
    environment: {ROLLCALL_ENDPOINTS: "127.0.0.1:7420"}
    ports: ["127.0.0.1:7420:7420", "127.0.0.1:7422:7422", "127.0.0.1:7473:7473/udp", "127.0.0.1:7473:7473"]
    volumes: ["n3-data:/var/lib/rollcall"]

  # --profile demo: three services that register themselves, and a client that follows them in its log.
  payment-1:
    <<: *sample
    command: ["register", "--service", "payment", "--id", "payment-1", "--host", "payment-1", "--port", "8080", "--ttl-ms", "6000", "--keep"]
  payment-2:
    <<: *sample
    command: ["register", "--service", "payment", "--id", "payment-2", "--host", "payment-2", "--port", "8080", "--ttl-ms", "6000", "--keep"]
  payment-3:
    <<: *sample
    command: ["register", "--service", "payment", "--id", "payment-3", "--host", "payment-3", "--port", "8080", "--ttl-ms", "6000", "--keep"]
  payment-caller:
    <<: *sample
    command: ["watch", "payment"]

volumes:
  n1-data:
  n2-data:
  n3-data:
