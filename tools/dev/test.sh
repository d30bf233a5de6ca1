# ./dev test: runs the default tests or a named suite, and prints the total score.

# shellcheck source=sim.sh
. "$root/tools/dev/sim.sh"
# shellcheck source=go.sh
. "$root/tools/dev/go.sh"
# shellcheck source=conformance.sh
. "$root/tools/dev/conformance.sh"
# shellcheck source=clients.sh
. "$root/tools/dev/clients.sh"
# shellcheck source=v2_suites.sh
. "$root/tools/dev/v2_suites.sh"
# shellcheck source=v2.sh
. "$root/tools/dev/v2.sh"
# shellcheck source=release.sh
. "$root/tools/dev/release.sh"
# shellcheck source=charts.sh
. "$root/tools/dev/charts.sh"
# shellcheck source=commands.sh
. "$root/tools/dev/commands.sh"
# shellcheck source=examples.sh
. "$root/tools/dev/examples.sh"
# shellcheck source=guide.sh
. "$root/tools/dev/guide.sh"
# shellcheck source=discovery.sh
. "$root/tools/dev/discovery.sh"
# shellcheck source=../../e2e/quickstart/fresh.sh
. "$root/e2e/quickstart/fresh.sh"
# shellcheck source=static.sh
. "$root/tools/dev/static.sh"
# shellcheck source=side_by_side.sh
. "$root/tools/dev/side_by_side.sh"

# The slowest files of e2e/interop start first, which shortens the total time.
interop_longest=(flags_test.sh ctl_test.py tls_test.sh space_test.sh doctor_test.py debug_test.py etcdctl_test.sh backup_test.py)

# run_ctest TREE [OPTION...]
run_ctest() {
  say "Unit and interaction tests"
  local report=$log_dir/ctest.xml
  quietly "ctest" "$log_dir/ctest.log" ctest --test-dir "$@" -j "$jobs" \
    --output-on-failure --no-tests=error --test-output-size-passed 1000000 --output-junit "$report" || true
  python3 "$root/tools/dev/ctest_score.py" "$report" >"$log_dir/ctest.score" || true
  sed '$d' "$log_dir/ctest.score"
  add_score "$log_dir/ctest.score"
}

# read_sim_seconds DEFAULT [--seconds N]: sets sim_seconds.
read_sim_seconds() {
  sim_seconds=$1
  shift
  [ $# -gt 0 ] || return 0
  [[ $* =~ ^--seconds[\ =]([0-9]+)$ ]] || fail "invalid arguments '$*'" "the only option is --seconds N, with a whole number"
  sim_seconds=${BASH_REMATCH[1]}
}

# simulate NAME ARGUMENT...: runs the simulator as one test case.
simulate() {
  local log=$log_dir/sim-$1-seeds.log code=0
  quietly "$1" "$log" "$bin_dir/fairlead-sim" "${@:2}" || code=$?
  case_result $code "simulator, $1, $(sed -n 's/^seeds from .*/&, /p' "$log")$(tail -n 1 "$log")"
}
simulate_regressions() { simulate regression --seed-list "$root/server/sim/seeds.txt"; }

# Runs the regression seeds, new seeds for about sim_seconds, and 300 new sequences of administrative commands.
test_sim() {
  say "Simulator: regression seeds, then random ones for about $sim_seconds s"
  simulate_regressions
  simulate random --seconds "$sim_seconds" --jobs "$jobs"
  simulate histories --histories --seeds 300 --jobs "$jobs"
}

interop_setup() {
  go_programs etcd etcd35 etcd36 versitygw
  unpack_packages "$v2_etcd34" etcd-server etcd-client
  go_own interop/api/goclient "$root/build/interop-goclient"
}
# interop_jobs [FILE] [ARGUMENT...]: adds a job for each test file whose name contains FILE, or whose folder is FILE. The arguments are
# for run_pytest.
interop_jobs() {
  local file files options variables=("ETCD_BIN=$(etcd_bin_dir)" "ETCD34_BIN=$v2_etcd34/usr/bin" "ETCD35_BIN=$(module_dir etcd35)"
    "ETCD36_BIN=$(module_dir etcd36)" "VERSITYGW_BIN=$(module_dir versitygw)" "GOCLIENT=$root/build/interop-goclient")
  mapfile -t files < <(interop_files "${1:-}")
  if [ ${#files[@]} = 0 ]; then
    note "no file name contains '$1'; selecting among the Python tests only"
    pytest_job interop --isolated "${variables[@]}" e2e/interop "$@"
  elif [ $# -gt 1 ]; then
    mapfile -t files < <(printf '%s\n' "${files[@]}" | grep '\.py$')
    [ ${#files[@]} -gt 0 ] || fail "'$1' matches only shell tests, which take no arguments"
    pytest_job interop --isolated "${variables[@]}" "${files[@]}" "${@:2}"
  else
    for file in "${files[@]}"; do
      if [[ $file == *.sh ]]; then
        job "interop-${file##*/}" env "FAIRLEAD_BIN=$bin_dir" "${variables[@]}" "$file"
      else
        options=("${variables[@]}")
        ! grep -qE 'private_(network|mounts)' "$file" || options=(--isolated "${options[@]}")
        [[ $file != */v2_data_test.py ]] || options+=(-n 3) # These tests mostly wait for etcd.
        pytest_job "interop-${file##*/}" "${options[@]}" "$file"
      fi
    done
  fi
}
interop_files() (
  cd "$root/e2e/interop" || exit
  for file in $(printf '*/%s ' "${interop_longest[@]}") */*_test.sh */*_test.py; do
    [[ ${file#*/} != *"$1"* && ${file%/*} != "${1%/}" ]] || echo "$PWD/$file"
  done | awk '!seen[$0]++'
)

test_interop() {
  say "Interop: third-party clients, and comparisons with etcd $etcd_version"
  interop_setup
  interop_jobs "$@"
  run_jobs "$jobs_side_by_side"
}

# Runs the operator's complete crash matrix: every fault at every step.
test_matrix() {
  local code=0
  say "The operator's complete crash matrix"
  # Small allocations take half of the time, and jemalloc makes them a third faster than glibc.
  quietly "crash matrix" "$log_dir/matrix.log" env FAIRLEAD_FULL_MATRIX=1 LD_PRELOAD=libjemalloc.so.2 \
    "$root/build/tests/operator_crash_matrix_test" || code=$?
  case_result $code "crash matrix, $(grep -cE '^\[ +OK \] .*/' "$log_dir/matrix.log") scenarios"
}

# Breaks each of the operator's safety rules in a separate build. The tests must detect every one.
test_planted_rules() {
  local log=$log_dir/planted-rules.log code=0 line
  say "The operator's rules, broken one at a time"
  configure planted
  compile "$root/build/planted" operator_planted_rules
  quietly "planted rules" "$log" "$root/build/planted/tests/operator_planted_rules" || code=$?
  while read -r line; do
    case $line in *': not caught') case_failed "$line" ;; *) case_passed "$line" ;; esac
  done < <(grep '^rule ' "$log")
  [ $code = 0 ] || grep -q '^rule .*: not caught$' "$log" || case_failed "planted rules: exited with code $code"
}

# Tests each failpoint, using a separate build.
test_failpoints() {
  say "Failpoints: members panic or sleep at each one"
  configure failpoints
  compile "$root/build/failpoints" bin/fairlead
  pytest_job failpoints e2e/failpoints "$@"
  run_jobs 1
}

# Tests the build for the other architecture under qemu-user. With arguments, it runs only the matching tests of e2e/cross.
test_cross() {
  build_programs fairlead fairleadctl fairlead-sim
  say "Building for $cross_arch"
  configure_cross
  compile "$root/build/cross"
  build_static "$cross_arch" "$root/build/cross"
  [ $# -gt 0 ] || run_ctest "$root/build/cross"
  say "$host_arch and $cross_arch together"
  pytest_job cross "FAIRLEAD_EMULATOR=qemu-$cross_cpu -L $sysroot" e2e/cross -n "$jobs" "$@"
  run_jobs 1
}

test_docs() {
  say "Documents"
  docs_setup
  docs_jobs "$@"
  [ $# -gt 0 ] || bench_jobs
  run_jobs "$jobs_side_by_side"
}

upgrade_setup() {
  local commit
  for commit in "${released_commits[@]}"; do release_programs "$commit" fairlead; done
  for commit in b3cbb97 2f3848bf; do release_programs "$commit" fairleadctl; done
  go_programs etcd etcd35 etcd36
}
test_upgrade() {
  say "Upgrade from the releases ${released_commits[*]} under load"
  upgrade_setup
  upgrade_jobs "$@"
  run_jobs 1
}

backup_jobs() { pytest_job backup e2e/backup "$@"; }
bench_jobs() { pytest_job docs-bench bench/; }
cluster_jobs() { pytest_job cluster e2e/cluster --ignore=e2e/cluster/long_running_test.py "$@"; }
console_jobs() { pytest_job console e2e/console "$@"; }
dev_jobs() { pytest_job dev e2e/dev "$@"; }
heavy_jobs() {
  go_own heavy/client "$root/build/heavy-client"
  pytest_job heavy e2e/heavy "$@"
}
histories_jobs() { pytest_job histories e2e/replication/histories_test.py "$@"; }
local_jobs() { pytest_job local e2e/local "$@"; }
long_running_jobs() { pytest_job long-running e2e/cluster/long_running_test.py "$@"; }
memory_jobs() { pytest_job memory e2e/memory "$@"; }
released_jobs() { pytest_job released --isolated e2e/released "$@"; }
replication_jobs() { pytest_job replication e2e/replication "$@"; }
soak_jobs() {
  go_own mix "$root/build/mix-client"
  pytest_job soak e2e/mix "$@"
}
swap_jobs() {
  go_own swap/client "$root/build/swap-client"
  pytest_job swap -n 3 e2e/swap "$@"
}
upgrade_jobs() { pytest_job upgrade e2e/upgrade "$@"; }

# Members have I/O threads by default from three CPUs on, and the other suites use the default. These jobs set the count.
io_threads_jobs() {
  local count counts=(2)
  [ "$(nproc)" -lt 3 ] || counts+=(0)
  for count in "${counts[@]}"; do
    pytest_job "io-threads-$count" "ETCD_FAIRLEAD_IO_THREADS=$count" -n 3 e2e/cluster e2e/replication "$@"
  done
}
test_io_threads() {
  build_programs fairlead fairleadctl fairlead-bench
  say "The cluster and replication suites with a given number of I/O threads"
  io_threads_jobs "$@"
  run_jobs 1
}

# The end-to-end tests of the first run, longest first.
first_run_jobs() {
  local file
  pytest_job standby -n 2 e2e/replication/standby_test.py
  local_jobs
  for file in "$root"/e2e/cluster/*_test.py; do
    # The tests of I/O threads need the load generator, which the first run does not build.
    [[ $file == */io_threads_test.py ]] || pytest_job "cluster-$(basename "$file" _test.py)" "$file"
  done
  pytest_job console-http e2e/console/http_test.py
  backup_jobs
}

# The first run builds only what it executes. With sim_seconds, the simulator also runs new seeds.
test_first_run() {
  build_programs "${user_programs[@]}" fairlead-sim
  say "Building the unit tests"
  compile "$root/build" first_run_tests
  run_ctest "$root/build" --label-regex first_run_tests
  [ -z "$sim_seconds" ] || test_sim
  say "End-to-end tests with real processes, and the simulator with fixed seeds"
  first_run_jobs
  cpu_bound job simulator counted simulate fixed --first-seed 1 --seeds 10
  run_jobs "$jobs_side_by_side"
}

# The gate's samples of other suites. They use fixed seeds, and need no earlier release, package or second build tree.
test_samples() {
  build_programs "${user_programs[@]}" fairlead-bench fairlead-sim
  compile "$root/build" gate_tests
  commands_setup --short
  charts_setup
  run_ctest "$root/build" --label-regex gate_tests
  say "Released data, and samples of other suites"
  pytest_job io-threads ETCD_FAIRLEAD_IO_THREADS=2 e2e/cluster/{cluster,io_threads}_test.py
  cpu_bound commands_jobs --short
  cpu_bound released_jobs
  cpu_bound job sim-regression counted simulate_regressions
  cpu_bound job sim-histories counted simulate histories --histories --first-seed 1 --seeds 300
  cpu_bound dev_jobs
  cpu_bound histories_jobs
  discovery_jobs 5 1
  cpu_bound charts_jobs
  cpu_bound pytest_job pages e2e/docs/{pages,generated}_test.py
  run_jobs "$jobs_side_by_side"
}

external_setup() {
  say "Third-party programs and earlier releases"
  interop_setup
  docs_setup
  upgrade_setup
  v2_suites_setup "${v2_sample[@]}"
  v2_differential_setup
  commands_setup --short
  examples_setup
  charts_setup
}

# Runs the tests that need third-party programs, git history or root. Long suites are sampled; ./dev nightly runs them completely.
test_external() {
  # This also checks that the benchmarks compile.
  build_programs "${user_programs[@]}" fairlead-bench fairlead-bench-grpc fairlead-client-cases mvcc_bench
  say "In parallel: interop, clients, conformance, documents, charts, releases"
  job conformance counted both_conformances
  job v2 v2_differential_run
  interop_jobs
  console_jobs pages_test
  memory_jobs --short
  swap_jobs --short
  pytest_job migration e2e/replication/{etcd,apiserver,primaries}_test.py
  histories_jobs
  commands_jobs --short
  examples_jobs
  discovery_jobs 5
  upgrade_jobs --short
  job clients-go counted test_clients go # ./dev nightly runs all six languages
  job clients-python counted test_clients python
  job v2-clients counted test_v2_clients --short
  released_jobs
  docs_jobs
  charts_jobs
  run_jobs "$jobs_side_by_side"
  # These suites run alone, because their bursts of large writes and TLS handshakes must end within the product's timeouts.
  heavy_jobs --short
  bench_jobs
  run_jobs 1
}
both_conformances() {
  test_conformance --short
  test_conformance --short --ctl ours
}

verb_test() {
  case ${1:-} in
    '' | --seconds*)
      read_sim_seconds '' "$@"
      test_first_run
      say "This was the first of four tiers of tests. e2e/testing.md describes the others"
      ;;
    all)
      read_sim_seconds 150 "${@:2}"
      external_setup
      build_all
      run_ctest "$root/build"
      test_sim
      say "End-to-end tests with real processes"
      first_run_jobs
      dev_jobs
      run_jobs "$jobs_side_by_side"
      test_external
      test_io_threads
      ;;
    external | samples)
      [ $# = 1 ] || fail "'./dev test $1' takes no arguments" "./dev help lists the suites that it runs"
      [ "$1" = samples ] || external_setup
      "test_$1"
      ;;
    backup | cluster | console | dev | heavy | histories | long-running | memory | released | replication | soak | swap)
      [ "$1" != histories ] || [ -n "${FAIRLEAD_SEED:-}" ] || export FAIRLEAD_SEEDS=${FAIRLEAD_SEEDS:-100}
      [ "$1" = dev ] || build_programs fairlead fairleadctl
      [ "$1" != cluster ] || build_programs fairlead-bench
      "${1//-/_}_jobs" "${@:2}"
      run_jobs 1
      ;;
    io-threads)
      test_io_threads "${@:2}"
      ;;
    upgrade)
      shift
      build_programs fairlead fairleadctl
      test_upgrade "$@"
      ;;
    local)
      build_programs
      local_jobs "${@:2}"
      run_jobs 1
      ;;
    docs)
      build_programs "${user_programs[@]}" fairlead-bench
      test_docs "${@:2}"
      ;;
    commands | cross | examples | discovery | fresh)
      "test_$1" "${@:2}"
      ;;
    charts)
      shift
      test_charts "$@"
      ;;
    unit)
      build_all
      run_ctest "$root/build"
      ;;
    sim)
      read_sim_seconds 150 "${@:2}"
      build_programs fairlead-sim
      test_sim
      ;;
    interop)
      build_programs
      test_interop "${@:2}"
      ;;
    clients)
      shift
      build_programs fairlead
      test_clients "$@"
      ;;
    v2)
      shift
      build_programs fairlead
      test_v2 "$@"
      ;;
    v2-clients)
      shift
      build_programs fairlead fairleadctl
      test_v2_clients "$@"
      ;;
    failpoints)
      shift
      build_programs fairlead
      test_failpoints "$@"
      ;;
    ctl)
      build_programs fairlead fairleadctl
      test_interop ctl_test
      test_interop utl_test
      ;;
    conformance)
      shift
      build_programs fairlead
      test_conformance "$@"
      ;;
    matrix)
      configure release
      compile "$root/build" operator_crash_matrix_test
      test_matrix
      test_planted_rules
      ;;
    --sanitize | --sanitize=*)
      # shellcheck source=sanitize.sh
      . "$root/tools/dev/sanitize.sh"
      case $1 in --sanitize) test_sanitize "${2:-}" ;; *) test_sanitize "${1#*=}" ;; esac
      ;;
    *)
      fail "'./dev test $1' is unknown" "./dev help lists the suites"
      ;;
  esac
  print_score
}
