# ./dev bench: Fairlead and the reference etcd side by side; bench/ has the benchmark itself.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=go.sh
. "$root/tools/dev/go.sh"

verb_bench() {
  [ -x "$root/bench/run" ] || fail "there is no bench/run in this checkout"
  case " $* " in *" -h "* | *" --help "*) exec "$root/bench/run" --help ;; esac
  if [ "${1:-}" = backup ]; then
    setup_packages zstd
    build_programs fairlead fairleadctl
    say "A backup and its restore"
    FAIRLEAD_BIN=$bin_dir exec python3 -B "$root/bench/backup.py" "${@:2}"
  fi
  need_go
  build_programs
  go_programs etcd
  if [ "${1:-}" = start ]; then
    shift
    say "From a start to the first write; many starts and stops"
    FAIRLEAD_BIN=$bin_dir ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/start.py" "$@"
  fi
  say "Benchmark"
  FAIRLEAD_BIN=$bin_dir ETCD_BIN=$(etcd_bin_dir) exec "$root/bench/run" "$@"
}
