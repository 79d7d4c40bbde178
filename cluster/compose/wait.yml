# A service to extend, which exits once all the names in its `command` resolve.
# It needs dns.yml. See docs/operations/compose.md.
services:
  wait:
    image: ${ROLLCALL_IMAGE:-rollcall:local}
    pull_policy: never
    read_only: true
    cap_drop: ["ALL"]
    security_opt: ["no-new-privileges:true"]
    healthcheck: { disable: true }
    dns: ${ROLLCALL_SUBNET:-10.74}.0.53
    environment: { WAIT_SECONDS: "${ROLLCALL_WAIT_SECONDS:-300}" }
    volumes: ["./wait-for-names.sh:/wait-for-names.sh:ro"]
    entrypoint: ["bash", "/wait-for-names.sh"]
