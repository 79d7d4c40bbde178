#!/usr/bin/env bash
# Waits up to WAIT_SECONDS until each argument resolves, for wait.yml.
trap 'exit 143' TERM
: "${1:?list the names to wait for in command}"

# Each query goes to a random node, and one of them may be behind.
resolves() { for _ in {1..10}; do getent ahostsv4 "${1%.}." >/dev/null || return; done; }

for name; do
  echo "waiting for $name"
  until resolves "$name"; do
    if ((SECONDS >= WAIT_SECONDS)); then
      echo "$name did not resolve in $WAIT_SECONDS s: check its labels and the log of rollcall-agent" >&2
      exit 1
    fi
    sleep 0.5
  done
done
