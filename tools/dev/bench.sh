# ./dev bench: compares Fairlead with etcd. The benchmarks are in bench/.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=go.sh
. "$root/tools/dev/go.sh"
# shellcheck source=release.sh
. "$root/tools/dev/release.sh"

# bench_baseline ARGUMENT...: builds the server that --baseline names, if any, and exports where it is.
bench_baseline() {
  local name='' commit
  while [ $# -gt 0 ]; do
    case $1 in
      --baseline) name=${2:-} ;;
      --baseline=*) name=${1#*=} ;;
    esac
    shift
  done
  [ -n "$name" ] || return 0
  # The cache key is the commit hash, because a branch can move.
  commit=$(git -C "$root" rev-parse --quiet --verify --short=7 "$name^{commit}") ||
    fail "--baseline: $name is not a commit in this clone" "check the name, or git fetch --unshallow"
  release_programs "$commit" fairlead
  BASELINE_BIN=$(release_bin_dir "$commit")
  export BASELINE_BIN
}

verb_bench() {
  [ -x "$root/bench/run" ] || fail "there is no bench/run in this checkout"
  case " $* " in *" -h "* | *" --help "*)
    [ "$1" != zookeeper ] || exec python3 -B "$root/bench/zookeeper.py" --help
    exec "$root/bench/run" --help
    ;;
  esac
  if [ "${1:-}" = backup ]; then
    build_programs fairlead fairleadctl
    say "Backup and restore"
    FAIRLEAD_BIN=$bin_dir exec python3 -B "$root/bench/backup.py" "${@:2}"
  fi
  if [ "${1:-}" = v2 ]; then
    build_programs fairlead fairlead-bench
    go_programs etcd35
    say "v2 API writes, compared with etcd 3.5"
    FAIRLEAD_BIN=$bin_dir ETCD35_BIN=$(module_dir etcd35) exec python3 -B "$root/bench/v2.py" "${@:2}"
  fi
  if [ "${1:-}" = zookeeper ]; then
    build_programs fairlead fairleadctl fairlead-bench
    say "Three members, compared with three ZooKeeper servers"
    FAIRLEAD_BIN=$bin_dir exec python3 -B "$root/bench/zookeeper.py" "${@:2}"
  fi
  bench_baseline "$@"
  build_programs fairlead fairleadctl fairlead-bench fairlead-bench-grpc
  go_programs etcd
  if [ "${1:-}" = start ]; then
    shift
    say "Time from startup to the first write; repeated starts and stops"
    FAIRLEAD_BIN=$bin_dir ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/start.py" "$@"
  fi
  say "Benchmark"
  FAIRLEAD_BIN=$bin_dir ETCD_BIN=$(etcd_bin_dir) exec "$root/bench/run" "$@"
}
