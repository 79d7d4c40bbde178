# Enables mTLS for docker-compose.stack.yml, with the certificates of docker-compose.secure.yml.
services:
  n1:
    extends: {file: docker-compose.secure.yml, service: n1}
  n2:
    extends: {file: docker-compose.secure.yml, service: n2}
  n3:
    extends: {file: docker-compose.secure.yml, service: n3}
  rollcall-agent:
    # Mounts the client certificate. Root needs the capability to read a key that uid 1000 owns.
    extends: {file: docker-compose.secure.yml, service: payment-caller}
    cap_add: ["DAC_OVERRIDE"]
