#!/usr/bin/env bash
# Runs a command on Linux under the known limits of macOS, as in `macos-limits.sh npm test`.
# On a host that allows no namespaces, it prints a `skipped:` line and runs the command as it is.
set -euo pipefail

LINUX_PROGRAMS=(flock getent ip nproc nsenter prlimit setpriv setsid ss strace tac taskset timeout unshare)

# The only loopback addresses are 127.0.0.1 and ::1, and /proc is empty except for the link by which
# Node finds its executable and libraries. macOS has a system call for that.
RESTRICT='ip link set lo up
  ip route delete table local 127.0.0.0/8
  node=$(node -p process.execPath)
  mount -t tmpfs none /proc
  mkdir /proc/self
  ln -s "$node" /proc/self/exe
  exec "$@"'
restricted=(unshare --net --mount)
((EUID == 0)) || restricted+=(--map-root-user)
restricted+=(sh -ec "$RESTRICT" sh)

if ! reason=$("${restricted[@]}" node -e '' 2>&1); then
  echo "skipped: the limits of macOS need network and mount namespaces: ${reason%%$'\n'*}"
  exec "$@"
fi

# Without /proc, the TypeScript compiler for Linux does not find its own files.
npm run --silent build

root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
chmod 755 "$root"

# Like /var/folders/…/T/, this path is long, ends in a slash and leads through a symbolic link.
folder=folders/zz/0123456789abcdefghijklmnopqrst/T/
mkdir -p "$root/private/var/$folder" "$root/bin"
ln -s private/var "$root/var"

IFS=: read -ra directories <<<"$PATH"
for directory in "${directories[@]}"; do
  # This fails for a name that an earlier directory has, and for a directory that does not exist.
  cp --symbolic-link --no-clobber "$(realpath -m "$directory")"/* "$root/bin" 2>/dev/null || true
done
(cd "$root/bin" && rm -f "${LINUX_PROGRAMS[@]}")

ulimit -S -n 256
"${restricted[@]}" env PATH="$root/bin" TMPDIR="$root/var/$folder" "$@"
