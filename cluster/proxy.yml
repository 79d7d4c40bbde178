# Adds an HTTP proxy to either stack, which serves http://SERVICE.rollcall.internal/ to containers with
# the stack's DNS. List it after the stack's file. See docs/operations/containers.md.
services:
  rollcall-proxy:
    image: ${ROLLCALL_IMAGE:-rollcall:local}
    pull_policy: never
    command: ["proxy", "--http", "--namespace", "*", "--listen", "0.0.0.0:80"]
    environment:
      ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"
      ROLLCALL_TOKEN: ${ROLLCALL_PROXY_TOKEN:-}
    ports: ["127.0.0.1:${ROLLCALL_PROXY_PORT:-7480}:80"]
    restart: unless-stopped
    read_only: true
    cap_drop: ["ALL"]
    security_opt: ["no-new-privileges:true"]
    sysctls: { net.ipv4.ip_unprivileged_port_start: 0 }
    mem_limit: 512m
    logging:
      driver: json-file
      options: { max-size: "20m", max-file: "3" }
    healthcheck: { test: ["CMD", "bash", "-c", "</dev/tcp/127.0.0.1/80"], interval: 5s }
    depends_on: [n1, rollcall-dns]
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.80" } }

  rollcall-dns:
    command: ["-conf", "/etc/coredns/Corefile.proxy"]
    # Relative to the first file, the stack's.
    volumes: ["./cluster/Corefile.proxy:/etc/coredns/Corefile.proxy:ro"]
