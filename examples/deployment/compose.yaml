# A deployment without a failed request. The repository's README has the commands.
include: [../../cluster/compose/stack.yml]   # three nodes and an agent
services:
  # The name that callers use belongs to a proxy.
  payment:
    extends: {file: ../../cluster/compose/proxy.yml, service: proxy}
    command: --service payment --listen 0.0.0.0:80
    networks: [default]
  # The agent registers the server because of its label.
  payment-app:
    image: node:26-bookworm-slim
    volumes: ["../compose:/app:ro"]
    command: node /app/server.mjs ${TAG:-v1}
    expose: [80]
    labels: {rollcall.service: payment}
  # The caller sends POSTs, and never retries.
  shop:
    image: node:26-bookworm-slim
    volumes: ["../compose:/app:ro"]
    command: node /app/caller.mjs http://payment/
