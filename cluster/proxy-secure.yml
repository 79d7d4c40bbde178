# Enables mTLS between the proxy of proxy.yml and the nodes. List it after that file.
services:
  rollcall-proxy:
    extends: { file: docker-compose.secure.yml, service: payment-caller }
