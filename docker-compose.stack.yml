# The cluster of docker-compose.cluster.yml, an agent that registers labelled containers, and DNS at
# 10.74.0.53. Include this file, or start it and join the network `rollcall`.
# See docs/operations/containers.md.
x-container: &container
  restart: unless-stopped
  read_only: true
  cap_drop: ["ALL"]
  security_opt: ["no-new-privileges:true"]
  mem_limit: 256m
  logging:
    driver: json-file
    options: {max-size: "20m", max-file: "3"}

services:
  # The addresses are fixed because `dns:` and CoreDNS accept no host names.
  n1:
    extends: {file: docker-compose.cluster.yml, service: n1}
    # n1 builds the image.
    pull_policy: never
    networks: {default: {ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.11"}}
  n2:
    extends: {file: docker-compose.cluster.yml, service: n2}
    pull_policy: never
    networks: {default: {ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.12"}}
  n3:
    extends: {file: docker-compose.cluster.yml, service: n3}
    pull_policy: never
    networks: {default: {ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.13"}}

  rollcall-dns:
    <<: *container
    image: coredns/coredns:1.13.1
    command: ["-conf", "/etc/coredns/Corefile"]
    cap_add: ["NET_BIND_SERVICE"]
    environment: {ROLLCALL_SUBNET: "${ROLLCALL_SUBNET:-10.74}"}
    volumes: ["./cluster/Corefile:/etc/coredns/Corefile:ro"]
    networks: {default: {ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.53"}}

  rollcall-agent:
    <<: *container
    image: ${ROLLCALL_IMAGE:-rollcall:local}
    pull_policy: never
    command: ["agent", "--docker", "--docker-network", "${ROLLCALL_NETWORK:-rollcall}"]
    environment:
      ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"
      ROLLCALL_TOKEN: ${ROLLCALL_AGENT_TOKEN:-}
    # Root owns the socket. Access to it equals root on the host.
    user: root
    volumes: ["${ROLLCALL_DOCKER_SOCKET:-/var/run/docker.sock}:/var/run/docker.sock"]
    # The image's check is for nodes. With `disable`, `up --wait` fails in Compose 2.29.
    healthcheck: {test: ["CMD", "true"]}
    depends_on: [n1, n2, n3]
    # A recreated agent finds its records by its name and address.
    hostname: rollcall-agent
    networks: {default: {ipv4_address: "${ROLLCALL_SUBNET:-10.74}.0.10"}}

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

volumes:
  n1-data:
  n2-data:
  n3-data:
