# A three-node cluster with the ports of `rollcall dev`, for Compose v2 or docker-compose 1.29.
# cluster/compose/stack.yml adds container discovery. See docs/operations/compose.md.
x-container: &container
  image: ${ROLLCALL_IMAGE:-rollcall:local}
  # Restart after a crash or reboot, but not after `docker stop`.
  restart: unless-stopped
  # Only volumes and tmpfs mounts are writable.
  read_only: true
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: "20m", max-file: "3"}

x-node: &node
  <<: *container
  # Longer than --shutdown-ms, so that a graceful shutdown can finish.
  stop_grace_period: 15s
  # `restore`, `recover` and `check-data` copy the state here. It counts toward mem_limit.
  tmpfs: ["/tmp:size=256m"]
  # One core for the event loop, and one for disk I/O.
  cpus: ${ROLLCALL_CPUS:-2}
  mem_limit: ${ROLLCALL_MEMORY:-2g}
  pids_limit: 128
  # Half-closes a connection and waits for the node to close it, which a hung process does not. This
  # needs no credentials and logs no warning. Every Debian image has perl. The script is inline so
  # that it also works with an older image.
  healthcheck:
    test:
      - CMD
      - bash
      - -c
      - >-
        hash perl || exec node dist/cli/main.js status --timeout-ms 3000;
        for at in $${ROLLCALL_ENDPOINTS//,/ }; do at=$${at//[^[:alnum:]:._-]};
        perl -e 'alarm 3; shutdown STDIN, 1; getc' </dev/tcp/$${at%:*}/$${at##*:} && exit;
        done; exit 1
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
  # The image's health check applies only to nodes. With `disable`, `up --wait` would fail.
  healthcheck: {test: ["CMD", "true"]}
  environment:
    ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"

services:
  n1:
    <<: *node
    # Only n1 builds the shared image, because concurrent builds of one tag conflict.
    build:
      context: .
      dockerfile: cluster/Dockerfile
      args:
        BASE: ${ROLLCALL_BASE_IMAGE:-node:26-bookworm-slim}
    hostname: n1
    command: ["server", "--config", "/etc/rollcall/n1.yaml"]
    environment: {ROLLCALL_ENDPOINTS: "127.0.0.1:7400"}
    ports:
      - "127.0.0.1:${ROLLCALL_N1_GRPC_PORT:-7400}:7400"
      - "127.0.0.1:${ROLLCALL_N1_HTTP_PORT:-7402}:7402"
      - "127.0.0.1:${ROLLCALL_N1_CONSUL_PORT:-7403}:7403"
      - "127.0.0.1:${ROLLCALL_N1_DNS_PORT:-7453}:7453/udp"
      - "127.0.0.1:${ROLLCALL_N1_DNS_PORT:-7453}:7453"
    volumes: ["n1-data:/var/lib/rollcall"]
  n2:
    <<: *node
    hostname: n2
    command: ["server", "--config", "/etc/rollcall/n2.yaml"]
    environment: {ROLLCALL_ENDPOINTS: "127.0.0.1:7410"}
    ports:
      - "127.0.0.1:${ROLLCALL_N2_GRPC_PORT:-7410}:7410"
      - "127.0.0.1:${ROLLCALL_N2_HTTP_PORT:-7412}:7412"
      - "127.0.0.1:${ROLLCALL_N2_CONSUL_PORT:-7413}:7413"
      - "127.0.0.1:${ROLLCALL_N2_DNS_PORT:-7463}:7463/udp"
      - "127.0.0.1:${ROLLCALL_N2_DNS_PORT:-7463}:7463"
    volumes: ["n2-data:/var/lib/rollcall"]
  n3:
    <<: *node
    hostname: n3
    command: ["server", "--config", "/etc/rollcall/n3.yaml"]
    environment: {ROLLCALL_ENDPOINTS: "127.0.0.1:7420"}
    ports:
      - "127.0.0.1:${ROLLCALL_N3_GRPC_PORT:-7420}:7420"
      - "127.0.0.1:${ROLLCALL_N3_HTTP_PORT:-7422}:7422"
      - "127.0.0.1:${ROLLCALL_N3_CONSUL_PORT:-7423}:7423"
      - "127.0.0.1:${ROLLCALL_N3_DNS_PORT:-7473}:7473/udp"
      - "127.0.0.1:${ROLLCALL_N3_DNS_PORT:-7473}:7473"
    volumes: ["n3-data:/var/lib/rollcall"]

  # --profile demo: sample records with a TTL, and a watch. examples/compose has real traffic.
  payment-1:
    <<: *sample
    command: ["register", "--service", "payment", "--id", "payment-1", "--host", "127.0.0.1", "--port", "8080", "--ttl-ms", "6000", "--keep"]
  payment-2:
    <<: *sample
    command: ["register", "--service", "payment", "--id", "payment-2", "--host", "127.0.0.2", "--port", "8080", "--ttl-ms", "6000", "--keep"]
  payment-3:
    <<: *sample
    command: ["register", "--service", "payment", "--id", "payment-3", "--host", "127.0.0.3", "--port", "8080", "--ttl-ms", "6000", "--keep"]
  payment-caller:
    <<: *sample
    command: ["watch", "payment"]

volumes:
  n1-data:
  n2-data:
  n3-data:
