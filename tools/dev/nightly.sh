# ./dev nightly: runs the daily or the release tier, one part after another. A part that fails does not stop the others.

# shellcheck source=parts.sh
. "$root/tools/dev/parts.sh"

nightly_usage='./dev nightly [--daily] [--since COMMIT] [--resume] [--list] [PART ...]'

# read_nightly_options ARGUMENT...: sets the variables nightly_*.
read_nightly_options() {
  local known=${nightly_parts[*]%% *}
  nightly_daily='' nightly_since='' nightly_resume='' nightly_list='' nightly_names=()
  while [ $# -gt 0 ]; do
    case $1 in
      --daily) nightly_daily=1 ;;
      --resume) nightly_resume=1 ;;
      --list) nightly_list=1 ;;
      --since=*) set -- '' --since "${1#*=}" "${@:2}" ;;
      --since)
        [ -n "${2:-}" ] || fail "--since needs a commit" "$nightly_usage"
        nightly_since=$(git -C "$root" rev-parse --verify --quiet --end-of-options "$2^{commit}") ||
          fail "'$2' is not a commit of this clone" "--since needs a git clone; in a shallow one, run git fetch --unshallow"
        shift
        ;;
      -*) fail "unknown option '$1'" "$nightly_usage" ;;
      *)
        [[ " $known " == *" $1 "* ]] || fail "unknown nightly part '$1'" "valid parts: $known"
        nightly_names+=("$1")
        ;;
    esac
    shift
  done
  [ -z "$nightly_daily" ] || [ ${#nightly_names[@]} = 0 ] || fail "--daily cannot be combined with the names of parts" "$nightly_usage"
}

# changed_paths COMMIT: prints the paths that differ in the work tree, including new files and both names of a renamed one.
changed_paths() {
  git -C "$root" -c core.quotePath=false diff --no-renames --name-only "$1" &&
    git -C "$root" -c core.quotePath=false ls-files --others --exclude-standard
}

# parts_affected_by PATH: prints names of parts and groups.
parts_affected_by() {
  local line pattern patterns
  for line in "${affected_parts[@]}"; do
    read -ra patterns <<<"${line%%=*}"
    for pattern in "${patterns[@]}"; do
      # shellcheck disable=SC2053 # a pattern
      [[ $1 != $pattern ]] || { echo "${line#*=}" && return; }
    done
  done
  echo "${nightly_parts[*]%% *}"
}

# Prints the name and the command of each part that the options select.
selected_parts() {
  local name tier group command paths path affected=' '
  if [ -n "$nightly_since" ]; then
    paths=$(changed_paths "$nightly_since") || fail "cannot list the changes since $nightly_since" "the reason is above"
    while read -r path; do [ -z "$path" ] || affected+="$(parts_affected_by "$path") "; done <<<"$paths"
  fi
  while read -r name tier group command; do
    [ -z "$nightly_daily" ] || [ "$tier" = daily ] || continue
    [ ${#nightly_names[@]} = 0 ] || [[ " ${nightly_names[*]} " == *" $name "* ]] || continue
    [ -z "$nightly_since" ] || [[ $affected == *" $name "* || $affected == *" $group "* ]] || continue
    echo "$name $command"
  done < <(printf '%s\n' "${nightly_parts[@]}")
}

# Prints a hash of the sources in the work tree, committed or not. Without git it prints nothing.
hash_of_sources() (
  cd "$root" && [ -e .git ] || exit 0
  { git rev-parse 'HEAD^{tree}' && git diff --no-ext-diff --binary HEAD &&
    git ls-files -z --others --exclude-standard | xargs -0 --no-run-if-empty sha256sum --; } | sha256sum | cut -c 1-32
)

# Each part that passed has a file here, with the hash of the sources that it tested.
nightly_passed=$root/build/nightly-passed
# has_passed NAME HASH
has_passed() { [ -n "$2" ] && [ "$(cat "$nightly_passed/$1" 2>/dev/null)" = "$2" ]; }

# Prints the selected parts, except those that --resume skips.
remaining_parts() {
  local parts name command sources=''
  parts=$(selected_parts) || exit
  [ -z "$nightly_resume" ] || [ -e "$root/.git" ] || fail "--resume needs a git clone" "name the remaining parts instead"
  [ -z "$nightly_resume" ] || sources=$(hash_of_sources) || exit
  while read -r name command; do
    [ -z "$name" ] || has_passed "$name" "$sources" || echo "$name $command"
  done <<<"$parts"
}

# nightly_part NAME VERB...: runs a part with its output in $log_dir/nightly-NAME.log.
nightly_part() {
  local name=$1 begin=$SECONDS code=0 log=$log_dir/nightly-$1.log failed_before=$failed sources score
  shift
  say "./dev $*"
  sources=$(hash_of_sources)
  mkdir -p "$nightly_passed" && rm -f "$nightly_passed/$name"
  "$root/dev" "$@" >"$log" 2>&1 </dev/null || code=$?
  grep -aE '^ +FAIL ' "$log" || true
  score=$(grep -aE '^[0-9]+ passed, [0-9]+ failed$' "$log" | tail -n 1) || true
  if [ -n "$score" ]; then add_command_score "$log" "$code"; else case_result $code "$name"; fi
  [ "$failed" != "$failed_before" ] || echo "$sources" >"$nightly_passed/$name"
  nightly_summary+=("$(printf '%6d s  %-12s %s' $((SECONDS - begin)) "$name" "${score:-exit $code}")")
  note "${nightly_summary[-1]}"
}

nightly_requirements() {
  local words
  # verb_nightly reports invalid arguments.
  while read -ra words; do requirements_of "${words[@]:1}"; done < <(
    exec 2>/dev/null
    read_nightly_options "$@"
    [ -n "$nightly_list" ] || remaining_parts
  )
}

verb_nightly() {
  local parts words nightly_summary=()
  read_nightly_options "$@"
  parts=$(remaining_parts) || exit
  if [ -n "$nightly_list" ]; then
    [ -z "$parts" ] || cut -d ' ' -f 1 <<<"$parts"
    return
  fi
  if [ -z "$parts" ]; then
    say "No part needs to run"
    return
  fi
  export FAIRLEAD_NIGHTLY=1 # scripts leave nothing out
  note "parts: $(cut -d ' ' -f 1 <<<"$parts" | xargs)"
  note "logs: $log_dir/nightly-PART.log"
  [ -n "$nightly_resume" ] || note "after a failure or an interruption, add --resume to skip the parts that passed on these sources"
  while read -ra words; do nightly_part "${words[@]}"; done <<<"$parts"
  say "Summary"
  printf '   %s\n' "${nightly_summary[@]}"
  print_score
}
