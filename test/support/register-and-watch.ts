// A smoke test for any installation that has `rollcall` on the PATH: a host, a container or a pod.

/** Fails unless an open watch reports a new instance. It needs no writable directory. */
export const REGISTER_AND_WATCH: readonly string[] = [
  'sh',
  '-ec',
  `sh -c 'echo $$; exec timeout 100 rollcall watch smoke --json' | {
    read -r watcher
    trap 'kill $watcher' EXIT
    read -r initial_state
    rollcall register --service smoke --id smoke-1 --host 127.0.0.1 --port 8080 </dev/null
    grep -q smoke-1
  }`,
];
