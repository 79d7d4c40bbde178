# Opens stack.yml to containers that use the registry themselves: DNS at 10.74.0.53, a proxy that
# routes by host name, and the nodes' ports. List it after that file.
# See docs/operations/compose.md.

# For a stack that is started separately. A project that includes this file keeps its own name.
name: rollcall

services:
  # The addresses are fixed because `dns:` and CoreDNS accept no host names.
  n1:
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.11" } }
    ports:
      - "127.0.0.1:${ROLLCALL_N1_GRPC_PORT:-7400}:7400"
      - "127.0.0.1:${ROLLCALL_N1_HTTP_PORT:-7402}:7402"
      - "127.0.0.1:${ROLLCALL_N1_CONSUL_PORT:-7403}:7403"
      - "127.0.0.1:${ROLLCALL_N1_DNS_PORT:-7453}:7453/udp"
      - "127.0.0.1:${ROLLCALL_N1_DNS_PORT:-7453}:7453"
  n2:
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.12" } }
    ports:
      - "127.0.0.1:${ROLLCALL_N2_GRPC_PORT:-7410}:7410"
      - "127.0.0.1:${ROLLCALL_N2_HTTP_PORT:-7412}:7412"
      - "127.0.0.1:${ROLLCALL_N2_CONSUL_PORT:-7413}:7413"
      - "127.0.0.1:${ROLLCALL_N2_DNS_PORT:-7463}:7463/udp"
      - "127.0.0.1:${ROLLCALL_N2_DNS_PORT:-7463}:7463"
  n3:
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.13" } }
    ports:
      - "127.0.0.1:${ROLLCALL_N3_GRPC_PORT:-7420}:7420"
      - "127.0.0.1:${ROLLCALL_N3_HTTP_PORT:-7422}:7422"
      - "127.0.0.1:${ROLLCALL_N3_CONSUL_PORT:-7423}:7423"
      - "127.0.0.1:${ROLLCALL_N3_DNS_PORT:-7473}:7473/udp"
      - "127.0.0.1:${ROLLCALL_N3_DNS_PORT:-7473}:7473"

  rollcall-agent:
    command: ["agent", "--docker", "--docker-network", "${ROLLCALL_NETWORK:-rollcall}"]
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.10" } }

  rollcall-dns:
    image: coredns/coredns:1.13.1
    command: ["-conf", "/etc/coredns/Corefile"]
    environment: { ROLLCALL_SUBNET: "${ROLLCALL_SUBNET:-10.74}" }
    volumes: ["./Corefile:/etc/coredns/Corefile:ro"]
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.53" } }
    restart: unless-stopped
    read_only: true
    cap_drop: ["ALL"]
    cap_add: ["NET_BIND_SERVICE"]
    security_opt: ["no-new-privileges:true"]
    mem_limit: 256m
    logging:
      driver: json-file
      options: { max-size: "20m", max-file: "3" }

  rollcall-proxy:
    extends: { file: proxy.yml, service: proxy }
    command: ["--http", "--namespace", "*", "--listen", "0.0.0.0:80"]
    ports: ["127.0.0.1:${ROLLCALL_PROXY_PORT:-7480}:80"]
    healthcheck: { test: ["CMD", "bash", "-c", "</dev/tcp/127.0.0.1/80"] }
    networks: { default: { ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.80" } }

networks:
  # This is also the default network of a project that includes this file.
  default:
    name: ${ROLLCALL_NETWORK:-rollcall}
    ipam:
      config:
        # Other containers get addresses from ip_range, so none takes that of a stopped node.
        - subnet: ${ROLLCALL_SUBNET:-10.74}.0.0/22
          ip_range: ${ROLLCALL_SUBNET:-10.74}.2.0/23
          gateway: ${ROLLCALL_SUBNET:-10.74}.0.1
