# shellcheck shell=bash
# Runs one stage at a time as a shard, and keeps each shard's latest result in the untracked file
# RESULTS. A script also sets LAST_RELEASE and FINAL_SHARDS, and calls `shard_main "$@"`.
source "$(dirname "${BASH_SOURCE[0]}")/stages.sh"

# read_result SHARD: sets last_commit, last_seed, last_result and last_seconds. Sets age to the
# number of later commits, or to - if this branch has no run of the shard.
read_result() {
  read -r _ last_commit last_seed last_result last_seconds < <(
    grep -s "^$1"$'\t' "$RESULTS" || echo "$1 - - - -"
  )
  age=-
  if git merge-base --is-ancestor -- "$last_commit" HEAD 2>/dev/null; then
    age=$(git rev-list --count "$last_commit..HEAD")
  fi
}

# Whether the result that was read last is a pass, on this branch and after the last release.
passed_since_release() {
  [[ $last_result == passed && $age != - ]] &&
    ! git merge-base --is-ancestor "$last_commit" "$LAST_RELEASE"
}

# is_due SHARD: whether a release needs another run of it.
is_due() {
  read_result "$1"
  passed_since_release || return 0
  [[ " ${FINAL_SHARDS[*]} " == *" $1 "* ]] && ! git diff --quiet "$last_commit" HEAD -- src
}

# Fails if a release needs another run of any shard.
print_status() {
  local shard due=0 release row='%-18s %-9s %5s %11s %-8s %7s  %s\n'
  # shellcheck disable=SC2059
  printf "$row" SHARD COMMIT AGE SEED RESULT SECONDS RELEASE
  for shard in "${STAGES[@]}"; do
    if is_due "$shard"; then release=due due=$((due + 1)); else release=ready; fi
    # shellcheck disable=SC2059
    printf "$row" "$shard" "$last_commit" "$age" "$last_seed" "$last_result" "$last_seconds" $release
  done
  echo "$due of ${#STAGES[@]} shards are due before a release."
  ((due == 0))
}

oldest_shard() {
  local shard
  for shard in "${STAGES[@]}"; do
    read_result "$shard"
    echo "${age/-/inf} $shard"
  done | sort --stable --key 1,1gr | awk 'NR == 1 { print $2 }'
}

has_changes() { [[ -n $(git status --porcelain) ]]; }

run_shard() {
  local commit result=passed was_changed=
  commit=$(git rev-parse --short=8 HEAD)
  if has_changes; then
    echo 'The checkout has uncommitted changes, so this run will not be recorded.'
    was_changed=yes
  fi
  export TEST_SEED=${TEST_SEED:-$((RANDOM * 32768 + RANDOM))}
  echo "shard $1, commit $commit, TEST_SEED=$TEST_SEED"
  read_result "$1"
  if ! run_stages "$1"; then
    result=failed
  elif [[ -s $logs/skips ]] || grep -qE '^\S+ +skipped ' "$logs/table"; then
    result=partial
  fi
  if [[ -n $was_changed || $(git rev-parse --short=8 HEAD) != "$commit" ]] || has_changes; then
    echo 'This run is not recorded, because it did not test one unchanged commit.'
  else
    { grep -sv "^$1"$'\t' "$RESULTS"; printf '%s\t%s\t%s\t%s\t%s\n' "$1" "$commit" "$TEST_SEED" $result $SECONDS; } |
      LC_ALL=C sort --output "$RESULTS"
    echo "Recorded in $RESULTS: $(grep "^$1"$'\t' "$RESULTS")"
  fi
  [[ $result != failed ]] || { echo "To repeat it: TEST_SEED=$TEST_SEED $0 $1"; return 1; }
}

shard_main() {
  if [[ $* == --status ]]; then
    print_status
  elif [[ $* == --next ]]; then
    run_shard "$(oldest_shard)"
  elif is_stage "$*"; then
    run_shard "$1"
  else
    echo "usage: $0 SHARD | --next | --status; the shards are: ${STAGES[*]}" >&2
    exit 2
  fi
}
