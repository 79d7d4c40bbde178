# Enables mTLS, with the certificates in ./certs (docs/operations/compose.md):
#   docker compose -f docker-compose.cluster.yml -f cluster/compose/secure.yml up -d
x-caller: &caller
  environment:
    ROLLCALL_TLS_CA: /etc/rollcall/tls/ca.crt
    ROLLCALL_TLS_CERT: /etc/rollcall/tls/client.crt
    ROLLCALL_TLS_KEY: /etc/rollcall/tls/client.key
  volumes:
    - "${ROLLCALL_CERTS:-./certs}/ca.crt:/etc/rollcall/tls/ca.crt:ro"
    - "${ROLLCALL_CERTS:-./certs}/client.crt:/etc/rollcall/tls/client.crt:ro"
    - "${ROLLCALL_CERTS:-./certs}/client.key:/etc/rollcall/tls/client.key:ro"

services:
  # The server, its health check and `docker compose exec` all read these variables.
  n1:
    environment:
      ROLLCALL_TLS_CA: /etc/rollcall/tls/ca.crt
      ROLLCALL_TLS_CERT: /etc/rollcall/tls/n1.crt
      ROLLCALL_TLS_KEY: /etc/rollcall/tls/n1.key
    volumes:
      - "${ROLLCALL_CERTS:-./certs}/ca.crt:/etc/rollcall/tls/ca.crt:ro"
      - "${ROLLCALL_CERTS:-./certs}/n1.crt:/etc/rollcall/tls/n1.crt:ro"
      - "${ROLLCALL_CERTS:-./certs}/n1.key:/etc/rollcall/tls/n1.key:ro"
  n2:
    environment:
      ROLLCALL_TLS_CA: /etc/rollcall/tls/ca.crt
      ROLLCALL_TLS_CERT: /etc/rollcall/tls/n2.crt
      ROLLCALL_TLS_KEY: /etc/rollcall/tls/n2.key
    volumes:
      - "${ROLLCALL_CERTS:-./certs}/ca.crt:/etc/rollcall/tls/ca.crt:ro"
      - "${ROLLCALL_CERTS:-./certs}/n2.crt:/etc/rollcall/tls/n2.crt:ro"
      - "${ROLLCALL_CERTS:-./certs}/n2.key:/etc/rollcall/tls/n2.key:ro"
  n3:
    environment:
      ROLLCALL_TLS_CA: /etc/rollcall/tls/ca.crt
      ROLLCALL_TLS_CERT: /etc/rollcall/tls/n3.crt
      ROLLCALL_TLS_KEY: /etc/rollcall/tls/n3.key
    volumes:
      - "${ROLLCALL_CERTS:-./certs}/ca.crt:/etc/rollcall/tls/ca.crt:ro"
      - "${ROLLCALL_CERTS:-./certs}/n3.crt:/etc/rollcall/tls/n3.crt:ro"
      - "${ROLLCALL_CERTS:-./certs}/n3.key:/etc/rollcall/tls/n3.key:ro"

  # --profile demo
  payment-1: *caller
  payment-2: *caller
  payment-3: *caller
  payment-caller: *caller
