# Runs jobs in parallel. Each job has a log, which is printed when the job finishes.
#
#   job NAME COMMAND...    adds a job, whose last line of output must be "N passed, N failed"
#   run_jobs WIDTH         starts the jobs in order, at most WIDTH at a time

jobs_side_by_side=$((jobs * 2 + 1))
job_names=()
job_commands=()
job() {
  job_names+=("$1")
  shift
  job_commands+=("$(printf '%q ' "$@")")
}

# pytest_job NAME [--isolated] [VARIABLE=VALUE...] ARGUMENT...: adds a job that calls run_pytest.
pytest_job() { job "$1" run_pytest "${@:2}"; }

# counted FUNCTION...: runs a function that calls case_passed and case_failed, and prints its score.
counted() {
  passed=0 failed=0
  "$@"
  print_score || true
}

run_jobs() {
  local width=$1 i=0 pid code name log begin=$SECONDS last=$SECONDS
  local -A running=() began=()
  mkdir -p "$log_dir"
  # Each job has a process group, so that Ctrl-C can be forwarded to all its processes.
  trap 'for pid in "${!running[@]}"; do kill -INT -- "-$pid" 2>/dev/null; done; wait; exit 130' INT TERM
  while [ "$i" -lt "${#job_names[@]}" ] || [ "${#running[@]}" -gt 0 ]; do
    while [ "$i" -lt "${#job_names[@]}" ] && [ "${#running[@]}" -lt "$width" ]; do
      name=${job_names[i]}
      set -m
      (eval "${job_commands[i]}") >"$log_dir/$name.log" 2>&1 </dev/null &
      set +m
      running[$!]=$name began[$!]=$SECONDS
      i=$((i + 1))
    done
    for pid in "${!running[@]}"; do
      ! kill -0 "$pid" 2>/dev/null || continue
      code=0
      wait "$pid" || code=$?
      name=${running[$pid]} log=$log_dir/${running[$pid]}.log
      unset "running[$pid]"
      printf '\n   %s, %d s\n' "$name" $((SECONDS - began[$pid]))
      sed '/^[0-9]* passed, [0-9]* failed$/d; /^$/d; /^== /d' "$log"
      add_score "$log"
      last=$SECONDS
    done
    if [ $((SECONDS - last)) -ge 30 ]; then
      note "$((SECONDS - begin)) s, still running: ${running[*]}"
      last=$SECONDS
    fi
    sleep 0.2
  done
  trap - INT TERM
  job_names=() job_commands=()
}
