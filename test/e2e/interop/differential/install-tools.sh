#!/bin/sh
# Installs what the differential suite needs, where it is missing: Debian's haproxy, nginx-light
# and curl. Needs root.
set -eu
wanted=''
for pair in haproxy:haproxy nginx:nginx-light curl:curl; do
  PATH="$PATH:/usr/sbin:/sbin" command -v "${pair%%:*}" >/dev/null || wanted="$wanted ${pair##*:}"
done
[ -n "$wanted" ] || exit 0
if [ "$(id -u)" -ne 0 ]; then
  echo "install-tools.sh: installing$wanted needs root" >&2
  exit 2
fi
apt-get update -q
# shellcheck disable=SC2086
DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends $wanted
