# ./dev test examples: the programs of examples/ against real servers. e2e/examples has the tests.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=clients.sh
. "$root/tools/dev/clients.sh"

# Puts what the examples need into build/examples: the compiled ones, CoreDNS, and a Python with aetcd.
examples_setup() {
  local out=$root/build/examples source client_command client_variants client_toolchain
  mkdir -p "$out"
  go_programs coredns
  ln -sfn "$(module_dir coredns)/coredns" "$out/coredns"
  setup_client_python
  ln -sfn "$(dirname "$(dirname "${client_command[-2]}")")" "$out/venv"
  for source in "$root"/examples/*/*.go; do
    (cd "$root/examples" && locked "$out" quietly "${source#"$root/"}" "$log_dir/go-examples.log" \
      go build -trimpath -o "$out/$(basename "$source" .go)" "$source") ||
      fail "${source#"$root/"} could not be built" "the reason is above"
  done
  configure release
  compile "$root/build" example-subscribe
}

# examples_jobs [--list] [NAME...]: the tests mostly wait, so six run in parallel.
examples_jobs() {
  local word options=()
  for word in "$@"; do
    case $word in
      --list) options+=(--collect-only) ;;
      -*) options+=("$word") ;;
      *) options+=("--example=$word") ;;
    esac
  done
  pytest_job examples -n 6 e2e/examples "${options[@]}"
}

# test_examples [NAME...]
test_examples() {
  build_programs fairlead fairleadctl
  say "Examples"
  examples_setup
  examples_jobs "$@"
  run_jobs 1
}
