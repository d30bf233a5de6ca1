# ./dev fmt: formats the C++ and Python files that the linters cover.

verb_fmt() {
  [ $# = 0 ] || fail "./dev fmt takes no arguments"
  setup_lint
  "$lint_python" -B "$root/tools/tidy/formatting.py" --write || fail "a file could not be formatted" "the reason is above"
}
