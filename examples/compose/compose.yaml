# Unmodified nginx containers that Rollcall discovers by their labels, and two clients.
# docs/operations/containers.md has the commands to scale, deploy and kill the leader.
name: rollcall-demo

include:
  - path: [../../docker-compose.stack.yml, ../../cluster/proxy.yml]

services:
  payment:
    image: nginx:1.28-alpine
    deploy: {replicas: 3}
    volumes: ["./${TAG:-v1}.conf:/etc/nginx/conf.d/default.conf:ro"]
    labels:
      rollcall.service: payment
      rollcall.port: "80"
      # The other labels are optional.
      rollcall.version: ${TAG:-v1}
      rollcall.stop-signal: SIGQUIT
      rollcall.restart-timeout: 30s
    # nginx ignores SIGCONT. The agent drains the container, and then sends rollcall.stop-signal.
    stop_signal: SIGCONT
    stop_grace_period: 20s
    # `down` stops the agent after the containers that it drains.
    depends_on: [rollcall-agent]
    healthcheck:
      test: ["CMD", "wget", "-qO-", "http://127.0.0.1/"]
      interval: 2s

  # Streams the changes of `payment` over gRPC.
  watcher:
    image: ${ROLLCALL_IMAGE:-rollcall:local}
    pull_policy: never
    restart: unless-stopped
    command: ["watch", "payment"]
    environment: {ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"}
    healthcheck: {disable: true}
    depends_on: [n1, n2, n3]

  caller:
    image: busybox:1.37
    dns: ${ROLLCALL_SUBNET:-10.74}.0.53
    command: ["sh", "/caller.sh", "http://payment.rollcall.internal/", "http://payment.default.svc.cluster.local/"]
    environment: {BODY: amount=1}
    volumes: ["./caller.sh:/caller.sh:ro"]
    depends_on: [rollcall-proxy]
