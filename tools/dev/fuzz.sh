# ./dev fuzz: runs each fuzz target for a fixed time (see fuzz/README.md). It shares a build with ./dev test --sanitize asan.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=side_by_side.sh
. "$root/tools/dev/side_by_side.sh"

fuzz_tree=$root/build/asan
fuzz_names() { targets_of "$fuzz_tree" | sed -n 's/^targets\/\(.*\)_fuzz: .*/\1/p' | sort -u; }

# With a complete server under test, entropic scheduling costs several times as much as running the inputs.
fuzz_target() {
  local name=$1 seconds=$2 code=0 log=$log_dir/fuzz-$1-inputs.log
  mkdir -p "$fuzz_tree/corpus/$name" "$fuzz_tree/found/$name"
  quietly "$name" "$log" "$fuzz_tree/targets/${name}_fuzz" -max_total_time="$seconds" -entropic=0 -timeout=60 -rss_limit_mb=1024 \
    -artifact_prefix="$fuzz_tree/found/$name/" -print_final_stats=1 "$fuzz_tree/corpus/$name" "$root/fuzz/corpus/$name" || code=$?
  case_result $code "fuzz $name: $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") inputs"
  [ $code = 0 ] || note "the input is in $fuzz_tree/found/$name; add it to fuzz/corpus/$name with the fix"
}

verb_fuzz() {
  local seconds=60 name names=()
  while [ $# -gt 0 ]; do
    case $1 in
      --seconds) seconds=$2 && shift 2 ;;
      -*) fail "'./dev fuzz $1' is unknown" "./dev fuzz [NAME ...] [--seconds S]" ;;
      *) names+=("$1") && shift ;;
    esac
  done
  configure asan
  [ ${#names[@]} -gt 0 ] || mapfile -t names < <(fuzz_names)
  # Undefined behavior must fail the run.
  export UBSAN_OPTIONS="print_stacktrace=1 halt_on_error=1"
  PATH=$PATH:$("llvm-config$clang_suffix" --bindir) # llvm-symbolizer adds source lines to reports
  say "Building ${#names[@]} fuzz targets"
  compile "$fuzz_tree" "${names[@]/%/_fuzz}"
  say "Running each for $seconds s, $jobs at a time"
  for name in "${names[@]}"; do job "fuzz-$name" counted fuzz_target "$name" "$seconds"; done
  run_jobs "$jobs"
  print_score
}
