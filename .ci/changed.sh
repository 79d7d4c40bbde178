# shellcheck shell=bash
# Selects tests and suites by the changed files, from the table of folders in CONTRIBUTING.md.

# select_changed BASE: sets changed_tests and changed_suites. Sets unlisted to the changed files that
# are neither in a folder of the table, nor tests of the gate, nor documentation.
select_changed() {
  local files file rows folder tests suites is_listed
  files=$(git diff --name-only --no-renames "$1" -- && git ls-files --others --exclude-standard) || return
  # shellcheck disable=SC2016
  rows=$(sed -nE 's/^\| `([^`]+)` \| `npx vitest run ([^`]+)` \|(.*)\|$/\1|\2|\3/p' CONTRIBUTING.md | tr -d '`,')
  changed_tests=() changed_suites=() unlisted=()
  while read -r file; do
    is_listed=
    while IFS='|' read -r folder tests suites; do
      [[ $file == "$folder"/* ]] || continue
      # shellcheck disable=SC2206
      is_listed=yes changed_tests+=($tests) changed_suites+=($suites)
    done <<<"$rows"
    case $file in
      *.campaign.test.ts) unlisted+=("$file") ;;
      *.test.ts) [[ ! -e $file ]] || changed_tests+=("$file") ;;
      '' | *.md | docs/*) ;;
      *) [[ -n $is_listed ]] || unlisted+=("$file") ;;
    esac
  done <<<"$files"
  mapfile -t changed_tests < <(printf '%s\n' "${changed_tests[@]}" | sort -u | grep .)
  mapfile -t changed_suites < <(printf '%s\n' "${changed_suites[@]}" | sort -u | grep .)
}

# report_unchecked SCRIPT: adds a row for each changed file and affected suite that the script's
# steps do not cover.
report_unchecked() {
  local name
  for name in "${unlisted[@]}"; do
    record skipped 0 0 "$name: it has no row in CONTRIBUTING.md; run the stages or shards that use it"
  done
  for name in "${changed_suites[@]}"; do
    grep -qE "suite [0-9]+ $name( |$)" "$1" || record skipped 0 0 "suite $name: it is in .ci/extended"
  done
}
