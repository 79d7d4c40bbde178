# shellcheck shell=bash
# The stage runner of the scripts beside it. A script sets STAGES and LIMIT_MINUTES, defines a
# function stage_NAME for each stage, and calls `main "$@"`. With `resume_from`, it skips the steps
# that have passed before.

export PATH=$PATH:/usr/sbin:/sbin
# A test whose tool is missing fails instead of being skipped, and tools have their pinned versions.
export TEST_REQUIRE_TOOLS=1
unset KUBERNETES_TOOLS UPGRADE_TO
table=()
skips=()
failed=()
progress=

# record RESULT SECONDS STEP: adds a row to the final table.
record() {
  table+=("$(printf '%-12s %-8s %7s  %s' "$stage" "$@")")
  case $1 in
    passed | earlier | skipped) ;;
    *) [[ " ${failed[*]-} " == *" $stage "* ]] || failed+=("$stage") ;;
  esac
}

# resume_from FILE: records each passed step there, one tab-separated line with its commit, seed,
# stage, name, seconds and skipped tests. TEST_SEED defaults to this commit's last seed or a new one.
resume_from() {
  commit=$(git rev-parse HEAD)
  if [[ -z $(git status --porcelain) ]]; then
    progress=$1
    mkdir -p "$(dirname "$progress")" && touch "$progress"
    : "${TEST_SEED:=$(grep "^$commit" "$progress" | tail -n 1 | cut -f 2)}"
  else
    echo 'The checkout has uncommitted changes, so this run is neither resumed nor recorded.'
    commit+=-dirty
  fi
  export TEST_SEED=${TEST_SEED:-$((RANDOM * 32768 + RANDOM))}
  subject="commit $commit, TEST_SEED=$TEST_SEED"
  echo "$subject"
}

# step MINUTES COMMAND...: runs a check, unless it has passed with this commit and seed.
step() {
  [[ -n $progress ]] || { run_command "$@"; return; }
  local name=${label:-${*:2}} began=$SECONDS skipped=${#skips[@]} key fields
  printf -v key '%s\t' "$commit" "$TEST_SEED" "$stage" "$name"
  if IFS=$'\t' read -ra fields < <(grep -F "$key" "$progress"); then
    record earlier "${fields[4]}" "$name"
    skips+=("${fields[@]:5}")
  else
    run_command "$@" || return
    fields=($((SECONDS - began)) "${skips[@]:skipped}")
    (IFS=$'\t' && echo "$key${fields[*]}") >>"$progress"
  fi
}

# run_command MINUTES COMMAND...: fails if the command fails, or exceeds its own timeout or that of
# the run. Installations call it directly, because a resumed run needs them too.
run_command() {
  local limit=$(($1 * 60)) left=$((LIMIT_MINUTES * 60 - SECONDS)) began=$SECONDS status=124 line
  shift
  local name=${label:-$*} log=$logs/${#table[@]}.log
  printf '\n== %s: %s\n' "$stage" "$name"
  : >"$log"
  if ((left > 0)); then
    # A file instead of a pipe, which a leaked child process could keep open past the timeout.
    timeout --kill-after 20 $((limit < left ? limit : left)) "$@" >>"$log" 2>&1 </dev/null &
    running=$!
    tail --pid "$running" --sleep-interval 0.1 --lines +1 --follow "$log" &
    wait "$running"
    status=$?
    running=
    wait
  fi
  while read -r line; do skips+=("$name: $line"); done < <(grep -ao 'skipped: .*' "$log" | sort -u)
  case $status in
    0) record passed $((SECONDS - began)) "$name" ;;
    124) record TIMEOUT $((SECONDS - began)) "$name" ;;
    *) record FAILED $((SECONDS - began)) "$name" ;;
  esac
  ((status == 0)) || { printf '\n== failed: %s\n' "$name" && tail -n 60 "$log"; } >>"$logs/failures"
  return "$status"
}

# suite MINUTES NAME OPTIONS...: `npm run suite` without its rebuild.
suite() { label="suite ${*:2}" step "$1" node --enable-source-maps build/test/suites.js "${@:2}"; }

# debian PROGRAM:PACKAGE...: installs the packages of the programs that are missing.
debian() {
  local pair missing=()
  for pair; do command -v "${pair%:*}" >/dev/null || missing+=("${pair#*:}"); done
  ((${#missing[@]} == 0)) || apt_install "${missing[@]}"
}

apt_install() {
  label="install $*" DEBIAN_FRONTEND=noninteractive run_command 8 sh -c \
    'apt-get update -qq && apt-get install -y -qq --no-install-recommends "$@"' sh "$@"
}

# python_venv: installs Python with its venv module, which Debian packages separately.
python_venv() { python3 -c 'import ensurepip, venv' 2>/dev/null || apt_install python3-venv; }

# conda PROGRAM VERSION [PACKAGE]: installs the program from conda-forge, and puts it on the PATH.
conda() {
  local prefix=$PWD/.tmp/$1-$2
  PATH=$prefix/bin:$PATH
  [[ -x $prefix/bin/$1 ]] || label="install $1 $2" run_command 5 \
    micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "${3:-$1}=$2"
}

# has_docker STEP: if the host lacks this capability, records the step as skipped.
has_docker() {
  if ! timeout 20 docker info &>/dev/null; then
    record skipped 0 "$1: this host has no Docker engine"
  elif ! docker compose version &>/dev/null && ! docker-compose version &>/dev/null; then
    record skipped 0 "$1: this host has no Docker Compose"
  else return 0; fi
  return 1
}

stage_setup() {
  run_command 8 npm ci --no-audit --no-fund && run_command 5 npm run --silent build:tools
}

main() {
  (($# > 0)) || set -- "${STAGES[@]}"
  for stage; do
    [[ " ${STAGES[*]} " == *" $stage "* ]] && declare -F "stage_$stage" >/dev/null && continue
    echo "usage: $0 [STAGE...]; the stages are: ${STAGES[*]}" >&2
    exit 2
  done
  logs=$(mktemp -d)
  # `timeout` has its own process group, which Ctrl-C does not reach.
  trap '[[ -z ${running-} ]] || kill "$running"; rm -rf "$logs"' EXIT
  trap 'exit 130' INT TERM
  stage=setup
  if stage_setup; then for stage; do "stage_$stage"; done; fi
  [[ ! -f $logs/failures ]] || cut -c -400 "$logs/failures"
  [[ -z ${subject-} ]] || printf '\n%s\n' "$subject"
  printf '\n%-12s %-8s %7s  %s\n' STAGE RESULT SECONDS STEP
  printf '%s\n' "${table[@]}" "${skips[@]}"
  ((${#failed[@]} == 0)) || { echo "failed after $SECONDS s: ${failed[*]}"; exit 1; }
  echo "passed in $SECONDS s: $*"
}
