# ./dev nightly: everything that is too long for each change, one part after another. A part that fails does not end the rest.

# Name, then the verb of ./dev. The order is by what one wants to know first. The nightly workflow on GitHub runs one job for each.
nightly_parts=(
  "asan            test --sanitize asan"
  "tsan            test --sanitize tsan"
  "test            test all"
  "fresh           test fresh"
  "debian13        test fresh debian13 clone"
  "conda           test fresh conda clone"
  "cmake           test fresh cmake clone"
  "cross           test cross"
  "clients         test clients"
  "reference       test clients --reference"
  "v2              test v2 --sequences 20000 --seed fresh"
  "v2-clients      test v2-clients"
  "v2-reference    test v2-clients --reference"
  "commands        test commands"
  "discovery       test discovery"
  "conformance     test conformance"
  "proxy           test conformance --proxy"
  "tools           test conformance --ctl ours --server etcd"
  "both            test conformance --ctl ours"
  "kubernetes      test conformance kubernetes"
  "upgrade         test upgrade"
  "swap            test swap"
  "memory          test memory"
  "heavy           test heavy"
  "soak            test soak"
  "bench           bench --quick --ignore-targets"
  "housekeeping    bench --quick --ignore-targets --contender Fairlead --only housekeeping --only large"
  "published       bench publish --quick"
  "workload        bench kubernetes --quick"
  "zookeeper       bench zookeeper --quick"
  "seeds           test sim --seconds 1200"
  "standbys        sim --seeds 2000 --replication"
  "histories       sim --seeds 5000 --histories"
  "planted         sim planted"
  "sequences       test histories -n 2"
  "failpoints      test failpoints"
  "alerts          e2e alerts"
  "smoke           e2e smoke"
  "prebuilt        e2e smoke --prebuilt"
  "operator        e2e operator"
  "kubeadm         e2e swap"
  "oldest          e2e operator --oldest hostile"
  "charts          test charts --live"
  "matrix          test matrix"
  "fuzz            fuzz --seconds 300"
  "package         package test"
  "dockerfile      image --dockerfile"
)

# nightly_part NAME VERB...: its log is $log_dir/nightly-NAME.log; one without a score counts by its exit code.
nightly_part() {
  local name=$1 begin=$SECONDS code=0 log=$log_dir/nightly-$1.log line
  shift
  say "./dev $*"
  "$root/dev" "$@" >"$log" 2>&1 </dev/null || code=$?
  grep -E '^ +FAIL ' "$log" || true
  if grep -qE '^[0-9]+ passed, [0-9]+ failed$' "$log"; then add_score "$log"; else case_result $code "$name"; fi
  line=$(grep -E '^[0-9]+ passed, [0-9]+ failed$' "$log" | tail -n 1) || true
  nightly_summary+=("$(printf '%6d s  %-12s %s' $((SECONDS - begin)) "$name" "${line:-exit $code}")")
  note "${nightly_summary[-1]}"
}

# selected_parts [NAME...]: their lines of nightly_parts; without a name, all.
selected_parts() {
  local part name known=${nightly_parts[*]%% *}
  for name in "$@"; do
    [[ " $known " == *" $name "* ]] || fail "unknown nightly part '$name'" "valid parts: $known"
  done
  for part in "${nightly_parts[@]}"; do
    if [ $# = 0 ] || [[ " $* " == *" ${part%% *} "* ]]; then echo "$part"; fi
  done
}

nightly_requirements() {
  local words
  [ "$*" != --list ] || return 0
  # verb_nightly reports an unknown name.
  while read -ra words; do requirements_of "${words[@]:1}"; done < <(selected_parts "$@" 2>/dev/null)
}

verb_nightly() {
  local parts words
  if [ "$*" = --list ]; then
    printf '%s\n' "${nightly_parts[@]%% *}"
    return
  fi
  nightly_summary=()
  parts=$(selected_parts "$@") || exit
  export FAIRLEAD_NIGHTLY=1 # scripts leave nothing out
  note "logs: $log_dir/nightly-PART.log"
  while read -ra words; do nightly_part "${words[@]}"; done <<<"$parts"
  say "Summary"
  printf '   %s\n' "${nightly_summary[@]}"
  print_score
}
