# Enables mTLS for docker-compose.single.yml, with the certificates of docker-compose.secure.yml.
services:
  n1:
    extends: {file: docker-compose.stack-secure.yml, service: n1}
  rollcall-agent:
    extends: {file: docker-compose.stack-secure.yml, service: rollcall-agent}
