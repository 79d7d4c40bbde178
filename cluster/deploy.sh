#!/bin/sh
# Replaces the containers of a Compose service without a pause. The old ones stop only once the
# registry lists each new one as healthy. See docs/operations/containers.md.
# shellcheck disable=SC2046,SC2086 # Lists of ids are split into words.
set -eu

usage() {
  echo "usage: $0 SERVICE [TIMEOUT]
Run it in the Compose project's directory, or set COMPOSE_FILE. TIMEOUT is in seconds (default: 60)."
  exit "$1"
}
fail() {
  echo "deploy: $*" >&2
  exit 1
}

case ${1-} in -h | --help) usage 0 ;; '' | -*) usage 2 >&2 ;; esac
[ $# -le 2 ] || usage 2 >&2
service=$1 timeout=${2:-60}
timeout=${timeout%s}
case $timeout in '' | 0* | *[!0-9]*) fail "invalid timeout \"$2\": use seconds, such as 90" ;; esac

# Compose prints normalized YAML, which also has the service's dependencies.
config=$(docker compose config "$service") || exit 1
section() { printf '%s\n' "$config" | sed -n "/^$1:/,/^[a-z]/p"; }
project=$(printf '%s\n' "$config" | sed -n 's/^name: //p' | tr -d '"')
definition=$(section services | awk -v name="$service" '/^  [^ ]/ { on = $0 ~ "^  \"?" name "\"?:$" } on')
# setting INDENT KEY: the values of a key of the service. Older versions do not indent lists.
setting() { printf '%s\n' "$definition" | sed -n "s/^ \{$1\}$2: //p" | tr -d '"'; }

reject() { fail "two containers of $service cannot share $1: remove it, or use docker compose up -d"; }
[ -z "$(setting 4 container_name)" ] || reject container_name
[ -z "$(setting 4 network_mode)" ] || reject network_mode
[ -z "$(setting 8 'ipv[46]_address')" ] || reject 'a fixed address'
setting 6,8 published | grep -qx '[1-9][0-9]*' && reject 'a fixed published port'
replicas=$({ setting 4 scale && setting 6 replicas && echo 1; } | head -n 1)
[ "$replicas" -gt 0 ] || fail "$service has 0 replicas: use docker compose up -d"

# The agent's container has the CLI, with the registry's addresses and credentials.
agent=$(docker ps -q -f label=com.docker.compose.service=rollcall-agent -f status=running \
  $(section networks | sed -n 's/^    name: /-f network=/p' | tr -d '"') | head -n 1)
[ -n "$agent" ] ||
  fail "rollcall-agent is not running in a network of $service: docker compose up -d rollcall-agent"

containers() {
  docker ps -aq -f "label=com.docker.compose.project=$project" \
    -f "label=com.docker.compose.service=$service" -f label=com.docker.compose.oneoff=False "$@"
}
added() { containers | grep -vxF "${old:-none}" || true; }
label() { docker inspect -f "{{index .Config.Labels \"rollcall.$2\"}}" "$1"; }
registered_as() {
  set -- "$(label "$1" namespace)" "$(label "$1" service)"
  echo "${2:+${1:-default}/$2}"
}
# The agent drains a container that stops. The second attempt follows an interrupt of the first.
remove() { { docker stop "$@" || docker stop "$@"; } >/dev/null && docker rm "$@" >/dev/null; }

roll_back() {
  trap '' HUP INT TERM
  new=${new:-$(added)}
  [ -z "$new" ] || remove $new || fail "cannot remove the new containers:" $new
  fail "$service is not deployed${old:+, and its old containers keep running}"
}

fail_with_logs() {
  docker logs --tail 20 "$1" >&2 || true
  docker inspect -f '{{with .State.Health}}{{range .Log}}HEALTHCHECK: {{println .Output}}{{end}}{{end}}' \
    "$1" | grep . | tail -n 5 >&2
  fail "$2"
}

# await ID: waits in short steps, so that a crash or an invalid label ends the wait early.
await() {
  name=$(docker inspect -f '{{slice .Name 1}}' "$1")
  target=$(registered_as "$1")
  [ -n "$target" ] || fail "$name has no label rollcall.service: add it"
  for one in $old; do
    case $(registered_as "$one") in '' | "$target") ;; *)
      fail "$name registers as $target, which would leave $(registered_as "$one") without instances:" \
        'correct the labels, or use docker compose up -d'
      ;;
    esac
  done
  until cause=$(docker exec "$agent" rollcall instances "${target#*/}" --namespace "${target%%/*}" \
    --healthy --meta "rollcall-address-owner=$1" --wait 3s 2>&1); do
    [ "$(docker inspect -f '{{.State.Status}} {{.RestartCount}}' "$1")" = 'running 0' ] ||
      fail_with_logs "$1" "$name has exited"
    skipped=$(docker logs --since "$(docker inspect -f '{{.Created}}' "$1")" "$agent" 2>&1 |
      grep -F "container $name: skipped" || true)
    [ -z "$skipped" ] || fail "$skipped"
    [ "$(date +%s)" -lt "$deadline" ] ||
      fail_with_logs "$1" "$name is not healthy after $timeout s: ${cause%?rollcall: no instance*}"
    sleep 1
  done
}

# Compose would start a stopped container again, with its old settings.
stopped=$(containers -f status=exited -f status=created -f status=dead)
[ -z "$stopped" ] || docker rm $stopped >/dev/null
old=$(containers) new=''
trap roll_back EXIT
trap 'exit 1' HUP INT TERM
set -- $old
docker compose up -d --no-deps --no-recreate --scale "$service=$(($# + replicas))" "$service"
new=$(added)
set -- $new
[ $# -eq "$replicas" ] || fail "Compose started $# of $replicas containers"
echo "deploy: waiting up to $timeout s until the registry lists" $new
deadline=$(($(date +%s) + timeout))
for id in $new; do await "$id"; done
# One may have failed during the wait for another.
[ $# -eq 1 ] || for id in $new; do await "$id"; done

trap - EXIT
trap '' HUP INT TERM
if [ -n "$old" ]; then
  echo 'deploy: draining' $old
  remove $old || fail 'the new containers serve, but these remain:' $old
fi
echo "deploy: $service is deployed"
