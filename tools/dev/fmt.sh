# ./dev fmt: formats the C++ and Python files that the linters cover. With --check, it only reports them.

verb_fmt() {
  [[ $* =~ ^(--check)?$ ]] || fail "'./dev fmt $*' is unknown" "./dev fmt [--check]"
  setup_lint
  if [ $# = 0 ]; then
    "$lint_python" -B "$root/tools/tidy/formatting.py" --cache "$cache_dir/formatted" --write || fail "a file could not be formatted" "the reason is above"
  else
    "$lint_python" -B "$root/tools/tidy/formatting.py" --cache "$cache_dir/formatted" || fail "the files above are not formatted" "./dev fmt formats them"
  fi
}
