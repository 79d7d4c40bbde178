#!/bin/sh
# Replaces the containers of a Compose service without a pause. Once the registry lists each new one
# as healthy, it drains the old ones, and then stops them. See docs/guides/compose.md.
# shellcheck disable=SC2046,SC2086 # Lists of ids are split into words.
set -eu
trap 'exit 1' HUP INT TERM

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
config=$(docker compose config --format json "$service") || exit 1

# The agent's container has Node, and the CLI with the registry's addresses and credentials.
# The agent of a shared stack is in another project.
agent=$(docker compose ps -q --status running rollcall-agent 2>/dev/null ||
  docker ps -q -f label=com.docker.compose.service=rollcall-agent -f "network=${ROLLCALL_NETWORK:-rollcall}")
[ -n "$agent" ] || fail 'rollcall-agent is not running: docker compose up -d rollcall-agent'

plan=$(printf '%s' "$config" | docker exec -i "$agent" node -p '
  const { name, services: { [process.argv[1]]: own } } = JSON.parse(fs.readFileSync(0));
  const replicas = own.scale ?? own.deploy?.replicas ?? 1;
  const problem = Object.entries({
    "is a proxy: name the service that has the label rollcall.service": own.labels?.["rollcall.proxy"],
    "has 0 replicas": replicas === 0,
    "has a container_name, which two containers cannot share": own.container_name,
    "has a network_mode, which two containers cannot share": own.network_mode,
    "has a fixed address, which two containers cannot share":
      Object.values(own.networks ?? {}).some((one) => one?.ipv4_address || one?.ipv6_address),
    "has a fixed published port: move it to the proxy": own.ports?.some((one) => one.published > 0),
  }).find(([, applies]) => applies);
  [name, replicas, problem?.[0]].join(" ")' "$service")
read -r project replicas problem <<END
$plan
END
[ -z "$problem" ] || fail "$service $problem"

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
rollcall() { docker exec "$agent" rollcall "$@"; }

# remove ID...: a container stops even if its drain is incomplete, or it was never registered.
remove() {
  for id; do
    rollcall set-status "$(registered_as "$id")-$id" draining --force --drain-ms "${timeout}s" >/dev/null &
  done
  wait
  # The second attempt follows an interrupt of the first.
  { docker stop "$@" || docker stop "$@"; } >/dev/null && docker rm "$@" >/dev/null
}

roll_back() {
  trap '' HUP INT TERM
  new=${new:-$(added)}
  [ -z "$new" ] || remove $new 2>/dev/null || fail "cannot remove the new containers:" $new
  fail "$service is not deployed${old:+, and its old containers keep running}"
}

fail_with_logs() {
  docker logs --tail 20 "$1" >&2 || true
  docker logs --tail 20 --since "$(docker inspect -f '{{.Created}}' "$1")" "$agent" >&2 || true
  docker inspect -f '{{with .State.Health}}{{range .Log}}HEALTHCHECK: {{println .Output}}{{end}}{{end}}' \
    "$1" | grep . | tail -n 5 >&2
  fail "$2"
}

# await ID: waits in short steps, so that a crash ends the wait early.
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
  until cause=$(rollcall instances "${target#*/}" --namespace "${target%%/*}" \
    --healthy --meta "rollcall-address-owner=$1" --wait 3s 2>&1); do
    [ "$(docker inspect -f '{{.State.Status}} {{.RestartCount}}' "$1")" = 'running 0' ] ||
      fail_with_logs "$1" "$name has exited"
    [ "$(date +%s)" -lt "$deadline" ] || fail_with_logs "$1" "$name is not healthy after $timeout s: $cause"
    sleep 1
  done
}

# Compose would start a stopped container again, with its old settings.
stopped=$(containers -f status=exited -f status=created -f status=dead)
[ -z "$stopped" ] || docker rm $stopped >/dev/null
old=$(containers) new=''
trap roll_back EXIT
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
