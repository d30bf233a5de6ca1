# ./dev test discovery: new clusters find their members while processes are killed (e2e/discovery), and the same in the simulator.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"

discovery_runs=100
discovery_seeds_per_run=50 # Simulator seeds for each run with real processes.

# discovery_jobs RUNS [SEED]. Five consecutive seeds cover every discovery method.
discovery_jobs() { pytest_job discovery --isolated e2e/discovery "--runs=$1" "--seed=${2:-$((SRANDOM % 1000000000 + 1))}"; }

# discovery_simulation FIRST COUNT
discovery_simulation() {
  local log=$log_dir/discovery-sim-seeds.log code=0
  FAIRLEAD_SEED=$1 FAIRLEAD_SEEDS=$2 "$root/build/tests/sim_discovery_test" >"$log" 2>&1 || code=$?
  if [ $code = 0 ]; then
    grep -E '^ *[0-9]+ [A-Za-z]|^planted' "$log" | sed 's/^/   /'
  else
    grep -v '^seed ' "$log" | tail -n 60
    note "last seed started: $(grep '^seed ' "$log" | tail -n 1)"
  fi
  case_result $code "simulator, $2 seeds from $1"
}

# test_discovery [--runs N] [--seed S]. A seed alone repeats that run.
test_discovery() {
  local runs='' seed=''
  while [ $# -gt 0 ]; do
    case $1 in
      --runs | --seed) [[ ${2:-} =~ ^[1-9][0-9]{0,11}$ ]] || fail "$1 needs a positive number" ;;&
      --runs) runs=$2 ;;
      --seed) seed=$2 ;;
      *) fail "test discovery accepts --runs N and --seed S, not '$1'" ;;
    esac
    shift 2
  done
  [ -z "$seed" ] || runs=${runs:-1}
  runs=${runs:-$discovery_runs} seed=${seed:-$((SRANDOM % 1000000000 + 1))}
  build_programs fairlead
  compile "$root/build" tests/sim_discovery_test
  say "Discovery: $runs runs from seed $seed with a process killed, and the simulator"
  discovery_jobs "$runs" "$seed"
  job discovery-sim counted discovery_simulation "$seed" $((runs * discovery_seeds_per_run))
  run_jobs 2
}
