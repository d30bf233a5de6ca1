# ./dev tidy: checks layering, file and class sizes, vocabulary, and that raft, mvcc and plan do no I/O. It also lints
# the scripts, the GitHub workflows and new files, and checks the formatting of new files.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=go.sh
. "$root/tools/dev/go.sh"
# shellcheck source=side_by_side.sh
. "$root/tools/dev/side_by_side.sh"

# check_purity NAME FOLDER...: checks that these libraries import only the symbols in purity.allow.
check_purity() {
  local name=$1 folder libraries=() targets=()
  shift
  for folder in "$@"; do
    if [ ! -f "$root/$folder/CMakeLists.txt" ]; then
      note "skipped: purity of $name ($folder is not here yet)"
      return
    fi
    targets+=("fairlead_$(basename "$folder")")
    libraries+=("$root/build/$folder/libfairlead_$(basename "$folder").a")
  done
  compile "$root/build" "${targets[@]}" >/dev/null
  if python3 "$root/tools/tidy/purity.py" "$log_dir" "${libraries[@]}" >"$log_dir/purity.log" 2>&1; then
    case_passed "purity of $name ($(tail -n 1 "$log_dir/purity.log"))"
  else
    sed 's/^/   | /' "$log_dir/purity.log" >&2
    case_failed "purity of $name"
  fi
}

# check_with SCRIPT TITLE [ARGUMENT...]: runs a script of tools/tidy, whose last line is a summary.
check_with() {
  local log=$log_dir/$1.log
  if "$lint_python" -B "$root/tools/tidy/$1.py" "${@:3}" >"$log" 2>&1; then
    case_passed "$2 ($(tail -n 1 "$log"))"
  else
    sed 's/^/   | /' "$log" >&2
    case_failed "$2"
  fi
}

check_scripts() {
  if (cd "$root" && git ls-files -co --exclude-standard -- dev .ci/run '*.sh' |
    xargs -P "$jobs" -n 10 shellcheck -s bash -S warning -e SC2154,SC2034,SC2119,SC2120) \
    >"$log_dir/shellcheck.log" 2>&1; then
    case_passed "shellcheck"
  else
    sed 's/^/   | /' "$log_dir/shellcheck.log" | sed -n 1,60p >&2
    case_failed "shellcheck"
  fi
}

# actionlint also runs shellcheck on the scripts in the workflows.
check_workflows() {
  local code=0
  go_programs actionlint
  quietly "actionlint" "$log_dir/actionlint.log" env -C "$root" "$(module_dir actionlint)/actionlint" -no-color || code=$?
  case_result $code "GitHub workflows"
}

# Lints the files added after the commit SINCE in new_files.py.
check_new_files() {
  local linter headers
  configure lint
  mapfile -t headers < <(targets_of "$root/build/lint" | sed -n 's/^\(generated\/[^:]*\.pb\.h\): .*/\1/p')
  compile "$root/build/lint" "${headers[@]}" >/dev/null
  for linter in clang-tidy ruff mypy; do
    if "$lint_python" -B "$root/tools/tidy/new_files.py" $linter --cache "$cache_dir/tidy" --jobs "$jobs" >"$log_dir/$linter.log" 2>&1; then
      case_passed "$linter ($(tail -n 1 "$log_dir/$linter.log"))"
    else
      sed 's/^/   | /' "$log_dir/$linter.log" >&2
      case_failed "$linter"
    fi
  done
}

# Runs Biome, the TypeScript compiler and the unit tests on a copy, which keeps node_modules out of the source tree.
check_console() {
  local copy code=0
  copy=$(mktemp -d)
  tar -C "$root/server/console/web" --exclude=node_modules -c . | tar -C "$copy" -x
  quietly "web console" "$log_dir/console-lint.log" env -C "$copy" sh -c 'npm ci --include=dev && npm run check' || code=$?
  rm -rf "$copy"
  case_result $code "Biome, TypeScript and the console's unit tests"
}

verb_tidy() {
  setup_lint
  say "Tidy"
  configure release
  check_with layers "layers, cycles, file sizes"
  check_with classes "class sizes, READMEs"
  check_with flags "every flag has a test"
  check_with rules "every rule of the API has a test"
  check_with words "vocabulary"
  check_with formatting "formatting" --cache "$cache_dir/formatted"
  check_purity "raft, mvcc" server/raft server/mvcc base
  check_purity plan operator/plan base/timeline base
  check_scripts
  check_workflows
  check_console
  check_new_files
  pytest_job tidy-tests "LINT_PYTHON=$lint_python" tools/tidy
  run_jobs 1
  print_score
}
