# Unmodified nginx containers that Rollcall discovers by their labels, and three clients.
# docs/operations/compose.md has the commands to scale, deploy and kill the leader.
name: rollcall-demo

include:
  - path: [../../cluster/compose/stack.yml, ../../cluster/compose/dns.yml]

x-client: &client
  image: ${ROLLCALL_IMAGE:-rollcall:local}
  pull_policy: never
  restart: unless-stopped
  environment: {ROLLCALL_ENDPOINTS: "n1:7400,n2:7410,n3:7420"}
  # The image's health check applies only to nodes. With `disable`, `up --wait` would fail.
  healthcheck: {test: ["CMD", "true"]}
  depends_on: [n1, n2, n3]

services:
  payment: &payment
    image: nginx:1.28-alpine
    deploy: {replicas: 3}
    volumes: ["./${TAG:-v1}.conf:/etc/nginx/conf.d/default.conf:ro"]
    labels: &labels
      rollcall.service: payment
      rollcall.port: "80"
      # The other labels are optional.
      rollcall.version: ${TAG:-v1}
      rollcall.stop-signal: SIGQUIT
    # nginx ignores SIGCONT. The agent drains the container, and then sends rollcall.stop-signal.
    stop_signal: SIGCONT
    stop_grace_period: 20s
    # `down` stops the agent after the containers that it drains.
    depends_on: [rollcall-agent]
    healthcheck:
      test: ["CMD", "wget", "-qO-", "http://127.0.0.1/"]
      interval: 2s

  # A second version that can run beside the first, as for a traffic split.
  payment-v2:
    <<: *payment
    profiles: ["v2"]
    volumes: ["./v2.conf:/etc/nginx/conf.d/default.conf:ro"]
    labels:
      <<: *labels
      rollcall.version: v2

  # A proxy for one service needs no host name: http://127.0.0.1:8000.
  proxy:
    <<: *client
    command: ["proxy", "--http", "--service", "payment", "--listen", "0.0.0.0:8000"]
    ports: ["127.0.0.1:8000:8000"]

  # Streams the changes of `payment` over gRPC.
  watcher:
    <<: *client
    command: ["watch", "payment"]

  caller:
    image: busybox:1.37
    dns: ${ROLLCALL_SUBNET:-10.74}.0.53
    command: ["sh", "/caller.sh", "http://payment.rollcall.internal/", "http://payment.default.svc.cluster.local/"]
    environment: {BODY: amount=1}
    volumes: ["./caller.sh:/caller.sh:ro"]
    depends_on: [rollcall-proxy]
