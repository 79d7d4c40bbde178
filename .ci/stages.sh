# shellcheck shell=bash
# The stage runner of the scripts beside it. A script sets STAGES and LIMIT_MINUTES, defines a
# function stage_NAME for each stage, and calls `main "$@"`. An optional function tools_NAME installs
# the stage's tools, in the background from the start.

export PATH=$PATH:/usr/sbin:/sbin
# A test whose tool is missing fails instead of being skipped, and tools have their pinned versions.
export TEST_REQUIRE_TOOLS=1
unset KUBERNETES_TOOLS UPGRADE_TO
LANES=2
queue=()
background_jobs=()
in_background=
# The verdict does not depend on the table, whose file may be lost.
has_failed=

# record RESULT SECONDS CPU STEP: adds a row to the final table. Lanes share it, so it is a file.
record() { printf '%-12s %-8s %7s %7s  %s\n' "$stage" "$@" >>"$logs/table"; }

# Runs its arguments, and writes their user and system time to the file $0. It outlives SIGTERM, so
# that `timeout` waits for the command.
TIMED='trap : TERM; TIMEFORMAT="%U %S"; { time "$@" 2>&1; } 2>"$0"'

# step MINUTES COMMAND...: fails if the command fails, or exceeds its own timeout or that of the run.
step() {
  local limit=$(($1 * 60)) left=$((LIMIT_MINUTES * 60 - SECONDS)) began=$SECONDS status=124
  shift
  local name=${label:-$*} log running follower cpu result line
  log=$(mktemp -p "$logs")
  echo 0 >"$log.cpu"
  printf '\n== %s: %s\n' "$stage" "$name" >"$log"
  if ((left > 0)); then
    # A file instead of a pipe, which a leaked child process could keep open past the timeout.
    env -u label timeout --kill-after 20 $((limit < left ? limit : left)) \
      bash -c "$TIMED" "$log.cpu" "$@" >>"$log" 2>&1 </dev/null &
    running=$!
    if [[ -z $in_background ]]; then
      tail --pid "$running" --sleep-interval 0.1 --lines +1 --follow "$log" &
      follower=$!
    fi
    wait "$running"
    status=$?
    [[ -z ${follower-} ]] || wait "$follower"
  fi
  [[ -z $in_background ]] || flock "$logs" cat "$log"
  case $status in
    0) result=passed ;;
    124) result=TIMEOUT ;;
    *) result=FAILED ;;
  esac
  cpu=$(awk '{ cpu = $1 + $2 } END { printf "%.0f", cpu }' "$log.cpu")
  record "$result" $((SECONDS - began)) "$cpu" "$name"
  grep -ao 'skipped: .*' "$log" | sort -u | while read -r line; do echo "$name: $line"; done >>"$logs/skips"
  ((status == 0)) && return
  has_failed=yes
  printf '\n== failed: %s\n%s\n' "$name" "$(tail -n +3 "$log" | tail -n 60)" >>"$logs/failures"
  return "$status"
}

# is_selected SUITE: a script can redefine it to leave suites out.
is_selected() { true; }

# suite MINUTES NAME OPTIONS...: `npm run suite` without its rebuild.
suite() {
  is_selected "$2" || return 0
  label="suite ${*:2}" step "$1" node --enable-source-maps build/test/suites.js "${@:2}"
}

# lane step|suite MINUTES ...: queues a step that tolerates a second one beside it.
lane() { queue+=("$2 $(printf '%q ' "stage=$stage" "$@")"); }

# Ends the jobs of this shell. `timeout` has its own process group, which Ctrl-C does not reach.
end_jobs() { jobs -pr | xargs -r kill; }

# background COMMAND...: starts a job whose steps print their output when they end.
background() {
  (
    trap 'end_jobs; exit 130' INT TERM
    in_background=yes
    "$@"
    [[ -z $has_failed ]]
  ) &
  background_jobs+=($!)
}

# A job that fails or is killed fails the run.
await_background() {
  local job
  for job in "${background_jobs[@]}"; do wait "$job" || has_failed=yes; done
}

# Runs the entries of the queue that no other lane has taken.
take_from_queue() {
  local position
  for position in "${!queue[@]}"; do
    if mkdir "$logs/taken-$position" 2>/dev/null; then
      eval "${queue[position]#* }" || has_failed=yes
    elif [[ ! -d $logs/taken-$position ]]; then
      has_failed=yes
    fi
  done
}

# Starts the suite with the longest timeout first, so that the lanes end together.
start_lanes() {
  ((${#queue[@]} > 0)) || return 0
  mapfile -t queue < <(printf '%s\n' "${queue[@]}" | sort --stable --key 1,1nr)
  for _ in $(seq "$LANES"); do background take_from_queue; done
}

# debian PROGRAM:PACKAGE...: installs the packages of the programs that are missing.
debian() {
  local pair missing=()
  for pair; do command -v "${pair%:*}" >/dev/null || missing+=("${pair#*:}"); done
  ((${#missing[@]} == 0)) || apt_install "${missing[@]}"
}

apt_install() {
  label="install $*" DEBIAN_FRONTEND=noninteractive step 8 sh -c \
    'apt-get update -qq && apt-get install -y -qq --no-install-recommends "$@"' sh "$@"
}

# conda PROGRAM VERSION [PACKAGE]: installs the program from conda-forge, and puts it on the PATH.
conda() {
  local prefix=$PWD/.tmp/$1-$2
  PATH=$prefix/bin:$PATH
  [[ -x $prefix/bin/$1 ]] || label="install $1 $2" step 5 \
    micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "${3:-$1}=$2"
}

# has_docker STEP: if the host lacks this capability, records the step as skipped.
has_docker() {
  if ! timeout 20 docker info &>/dev/null; then
    record skipped 0 0 "$1: this host has no Docker engine"
  elif ! docker compose version &>/dev/null && ! docker-compose version &>/dev/null; then
    record skipped 0 0 "$1: this host has no Docker Compose"
  else return 0; fi
  return 1
}

stage_setup() {
  step 1 .ci/check-toolchains &&
    step 8 npm ci --no-audit --no-fund &&
    step 5 npm run --silent build:tools
}

install_tools() {
  for stage; do
    if declare -F "tools_$stage" >/dev/null; then "tools_$stage"; fi
    touch "$logs/tools-$stage"
  done
}

# await_tools [STAGE]: waits for the tools of that stage, or of all stages.
await_tools() {
  while [[ ! -e $logs/tools-${1-} ]] && kill -0 "$installer" 2>/dev/null; do sleep 0.1; done
}

is_stage() { [[ " ${STAGES[*]} " == *" $1 "* ]] && declare -F "stage_$1" >/dev/null; }

# run_stages STAGE...: runs them, prints the table, and fails if a step did.
run_stages() {
  logs=$(mktemp -d)
  touch "$logs/table" "$logs/skips" "$logs/failures"
  trap 'end_jobs; rm -rf "$logs"' EXIT
  trap 'exit 130' INT TERM
  stage=setup
  if stage_setup; then
    background install_tools "$@"
    installer=$!
    for stage; do await_tools "$stage" && "stage_$stage"; done
    await_tools
    start_lanes
    await_background
  fi
  cut -c -400 "$logs/failures"
  printf '\n%-12s %-8s %7s %7s  %s\n' STAGE RESULT SECONDS CPU STEP
  cat "$logs/table" "$logs/skips"
  local failed took
  failed=$(awk '$2 != "passed" && $2 != "skipped" && !seen[$1]++ { printf " %s", $1 }' "$logs/table")
  took="$SECONDS s, with $(awk '{ cpu += $4 } END { print cpu + 0 }' "$logs/table") s of CPU"
  [[ -z $has_failed ]] || { echo "failed after $took:$failed"; return 1; }
  echo "passed in $took: $*"
}

main() {
  (($# > 0)) || set -- "${STAGES[@]}"
  for stage; do
    is_stage "$stage" && continue
    echo "usage: $0 ${USAGE-[STAGE...]}; the stages are: ${STAGES[*]}" >&2
    exit 2
  done
  run_stages "$@"
}
