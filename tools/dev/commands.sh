# ./dev test commands: the rows of e2e/commands/plan.md, each run as it is printed there (e2e/commands).

# commands_select [--short | ROW ...]: sets commands_sections to the section of each row, and commands_options to pytest's options.
commands_select() {
  [ "$*" != --short ] || set -- 1 2 3 4
  commands_sections=$(python3 -B "$root/e2e/commands/page.py" "$@") ||
    fail "no rows to run" "pass either --short, or rows and sections of e2e/commands/plan.md"
  commands_options=("${@/#/--row=}")
}

# commands_setup [--short | ROW ...]: installs the programs that these rows need.
commands_setup() {
  commands_select "$@"
  go_programs etcd
  unpack_packages "$v2_etcd34" etcd-server etcd-client # its etcdctl still has the v2 commands
  [[ $commands_sections != *5* ]] || examples_setup
}

# Runs the selected rows of sections 1 to 4. They mostly wait, so up to ten run in parallel.
commands_run() {
  local rows=${commands_sections//[^1-4]/}
  run_pytest --isolated "ETCD_BIN=$(etcd_bin_dir)" "ETCD34_BIN=$v2_etcd34/usr/bin" -n $((${#rows} < 10 ? ${#rows} : 10)) \
    "$root"/e2e/commands/test_*.py "${commands_options[@]}"
}

# commands_jobs --short
commands_jobs() {
  commands_select "$@"
  job commands commands_run
  pytest_job commands-check --isolated e2e/commands/page_test.py
}

# test_commands [--short | ROW ...]
test_commands() {
  local scripts=e2e/commands/scripts_test.py
  if [[ ${1:-} =~ ^(-h|--help)$ ]]; then
    echo "./dev test commands [--short | ROW ...]: a ROW is a name or section number of e2e/commands/plan.md; --short is sections 1 to 4"
    exit
  fi
  commands_select "$@" # a misspelled row is reported before the build
  build_programs
  commands_setup "$@"
  say "The commands of e2e/commands/plan.md"
  [[ $commands_sections != *[1-4]* ]] || scored "$log_dir/commands.log" commands_run
  [[ $commands_sections != *5* ]] || scored "$log_dir/commands-5.log" run_pytest -n 4 "$scripts::test_example" "${commands_options[@]}"
  [[ $commands_sections != *6* ]] || scored "$log_dir/commands-6.log" run_pytest "$scripts::test_containers" "${commands_options[@]}"
}
