#!/usr/bin/env bash
# The image's entry point. `agent` and `run` start programs, whose orphans Node cannot reap, so they
# run under an init. Other commands are PID 1 themselves (docs/design/integrations.md).
# This needs bash, because dash drops variables with names such as spring.profiles.active.
rollcall=(node --enable-source-maps dist/cli/main.js "$@")

# Skip the options that may precede the command.
while [[ $1 == -* ]]; do
  case $1 in *=* | --json | --all-namespaces | -A | -[no]?*) ;; *) shift ;; esac
  shift
done

if [[ $$ == 1 && ($1 == agent || $1 == run) ]]; then
  if command -v tini >/dev/null; then exec tini -- "${rollcall[@]}"; fi
  echo 'warning: this image has no tini to reap orphaned processes: use docker run --init' >&2
fi
exec "${rollcall[@]}"
