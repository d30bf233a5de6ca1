# Runs jobs in parallel. Each job has a log, which is printed when the job finishes, with its duration and CPU time.
#
#   job NAME COMMAND...    adds a job, whose last line of output must be "N passed, N failed"
#   cpu_bound COMMAND...   runs a command that adds jobs, and marks each as keeping one CPU busy. Other jobs mostly wait.
#   run_jobs WIDTH         starts the jobs in order: at most WIDTH at a time, of which at most one for each CPU is CPU-bound

jobs_side_by_side=$((jobs * 2 + 1))
job_names=()
job_commands=()
job_cpus=()
job() {
  job_names+=("$1")
  job_cpus+=("${cpus_of_new_jobs:-0}")
  shift
  job_commands+=("$(printf '%q ' "$@")")
}
cpu_bound() {
  local cpus_of_new_jobs=1
  "$@"
}

# pytest_job NAME [--isolated] [VARIABLE=VALUE...] ARGUMENT...: adds a job that calls run_pytest.
pytest_job() { job "$1" run_pytest "${@:2}"; }

# counted FUNCTION...: runs a function that calls case_passed and case_failed, and prints its score.
counted() {
  passed=0 failed=0
  "$@"
  print_score || true
}

# start_job INDEX. Each job has a process group, so that Ctrl-C can be forwarded to all its processes.
start_job() {
  local log=$log_dir/${job_names[$1]}.log TIMEFORMAT='%0R s, %P %% of a CPU'
  set -m
  { set +e && time { (set -e && eval "${job_commands[$1]}") >"$log" 2>&1; }; } 2>"$log.time" </dev/null &
  set +m
}

# report_job NAME
report_job() {
  local log=$log_dir/$1.log
  printf '\n   %s, %s\n' "$1" "$(tail -n 1 "$log.time")"
  rm "$log.time"
  sed '/^[0-9]* passed, [0-9]* failed$/d; /^$/d; /^== /d' "$log"
  add_score "$log"
}

run_jobs() {
  local width=$1 free_cpus=$jobs i pid begin=$SECONDS last=$SECONDS pending=("${!job_names[@]}")
  local -A running=() cpus=()
  mkdir -p "$log_dir"
  trap 'for pid in "${!running[@]}"; do kill -INT -- "-$pid" 2>/dev/null; done; wait; exit 130' INT TERM
  while [ "${#pending[@]}" -gt 0 ] || [ "${#running[@]}" -gt 0 ]; do
    for i in "${pending[@]}"; do
      [ "${#running[@]}" -lt "$width" ] && [ "${job_cpus[i]}" -le "$free_cpus" ] || continue
      start_job "$i"
      running[$!]=${job_names[i]} cpus[$!]=${job_cpus[i]} free_cpus=$((free_cpus - job_cpus[i]))
      unset "pending[$i]"
    done
    for pid in "${!running[@]}"; do
      ! kill -0 "$pid" 2>/dev/null || continue
      wait "$pid" || true
      report_job "${running[$pid]}"
      unset "running[$pid]"
      free_cpus=$((free_cpus + cpus[$pid])) last=$SECONDS
    done
    if [ $((SECONDS - last)) -ge 30 ]; then
      note "$((SECONDS - begin)) s, still running: ${running[*]}"
      last=$SECONDS
    fi
    sleep 0.2
  done
  trap - INT TERM
  job_names=() job_commands=() job_cpus=()
}
