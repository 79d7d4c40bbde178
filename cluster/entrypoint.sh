#!/usr/bin/env bash
# The image's entry point. `agent` and `run` start programs, whose orphans Node cannot reap, so they
# run under an init. Other commands are PID 1 themselves (docs/adr/0094-compose-stack.md).
# This needs bash, because dash drops variables with names such as spring.profiles.active.
rollcall=(node --enable-source-maps dist/cli/main.js "$@")

# Skip the options that may precede the command.
while [[ $1 == -* ]]; do
  case $1 in *=* | --json | --all-namespaces | -A | -[no]?*) ;; *) shift ;; esac
  shift
done

# Limit the young generation (docs/adr/0062-heap-size.md). Below 1 GB, V8's own limit is lower.
limit=$(cat /sys/fs/cgroup/memory.max /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null)
if [[ $1 == server && ! $limit =~ ^[0-9]{1,9}$ ]]; then
  export NODE_OPTIONS="--max-semi-space-size=16 $NODE_OPTIONS"
fi

if [[ $$ == 1 && ($1 == agent || $1 == run) ]]; then
  if command -v tini >/dev/null; then exec tini -- "${rollcall[@]}"; fi
  echo 'warning: this image has no tini to reap orphaned processes: use docker run --init' >&2
fi
exec "${rollcall[@]}"
