# docker-compose.stack.yml with one node, which needs less CPU and memory.
# See docs/operations/containers.md.
services:
  n1:
    extends: {file: docker-compose.stack.yml, service: n1}
    environment:
      ROLLCALL_INITIAL_MEMBERS: n1=n1:7401
      ROLLCALL_JOIN: n1:7400
    # Not n1-data, which belongs to a cluster of three.
    volumes: ["single-data:/var/lib/rollcall"]

  rollcall-dns:
    extends: {file: docker-compose.stack.yml, service: rollcall-dns}
    volumes: ["./cluster/Corefile.single:/etc/coredns/Corefile:ro"]

  rollcall-agent:
    extends: {file: docker-compose.stack.yml, service: rollcall-agent}
    environment: {ROLLCALL_ENDPOINTS: "n1:7400"}
    depends_on: !override [n1]

# The same as in docker-compose.stack.yml.
networks:
  default:
    name: ${ROLLCALL_NETWORK:-rollcall}
    ipam:
      config:
        - subnet: ${ROLLCALL_SUBNET:-10.74}.0.0/22
          ip_range: ${ROLLCALL_SUBNET:-10.74}.2.0/23
          gateway: ${ROLLCALL_SUBNET:-10.74}.0.1

volumes:
  single-data:
