# ./dev bench: compares Fairlead with etcd. The benchmarks are in bench/.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=conformance.sh
. "$root/tools/dev/conformance.sh"
# shellcheck source=go.sh
. "$root/tools/dev/go.sh"
# shellcheck source=release.sh
. "$root/tools/dev/release.sh"

# bench_baseline ARGUMENT...: builds the server that --baseline or --release names, if any, and exports where it is.
bench_baseline() {
  local name='' flag commit
  while [ $# -gt 0 ]; do
    case $1 in
      --baseline | --release) flag=$1 name=${2:-} ;;
      --baseline=* | --release=*) flag=${1%%=*} name=${1#*=} ;;
    esac
    shift
  done
  [ -n "$name" ] || return 0
  # The cache key is the commit hash, because a branch can move.
  commit=$(git -C "$root" rev-parse --quiet --verify --short=7 "$name^{commit}") ||
    fail "$flag: $name is not a commit in this clone" "check the name, or git fetch --unshallow"
  release_programs "$commit" fairlead
  BASELINE_BIN=$(release_bin_dir "$commit")
  export BASELINE_BIN
}

# bench_programs TOOL...: builds the tools and the server, and exports where they are. FAIRLEAD_SERVER replaces the server.
bench_programs() {
  local tool
  export FAIRLEAD_BIN=$bin_dir
  if [ -z "${FAIRLEAD_SERVER:-}" ]; then
    build_programs fairlead "$@"
    return
  fi
  [[ -f $FAIRLEAD_SERVER && -x $FAIRLEAD_SERVER ]] || fail "FAIRLEAD_SERVER: $FAIRLEAD_SERVER is not a program"
  build_programs "$@"
  FAIRLEAD_BIN=$bin_dir-bench
  mkdir -p "$FAIRLEAD_BIN"
  ln -sf "$(realpath "$FAIRLEAD_SERVER")" "$FAIRLEAD_BIN/fairlead"
  for tool in "$@"; do ln -sf "$bin_dir/$tool" "$FAIRLEAD_BIN/$tool"; done
}

bench_kubernetes() {
  bench_baseline "$@"
  bench_programs fairleadctl fairlead-bench
  go_programs etcd
  say "The Kubernetes workload"
  ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/kubernetes/kubernetes.py" "$@"
}

bench_publish() {
  local commit suite publish=(python3 -B "$root/bench/published/publish.py" "$@")
  PYTHONPATH+=:$root/e2e/conformance
  case " $* " in *" -h "* | *" --help "* | *" --render "*) exec "${publish[@]}" ;; esac
  commit=$(git -C "$root" rev-parse HEAD)
  bench_programs fairlead-bench
  go_programs etcd
  suite=$(apiserver_dir)
  apiserver_suite "$suite" etcd3 cacher
  say "The published comparison with etcd"
  FAIRLEAD_BUILT_FROM=$commit ETCD_BIN=$(etcd_bin_dir) APISERVER_SUITE=$suite exec "${publish[@]}"
}

verb_bench() {
  [ -x "$root/bench/run" ] || fail "there is no bench/run in this checkout"
  export PYTHONPATH=$root/bench/lib:$root/bench/suite:$root/bench/kubernetes
  if [ "${1:-}" = publish ]; then
    bench_publish "${@:2}"
    return
  fi
  if [ "${1:-}" = apiserver ]; then
    bench_apiserver "${@:2}"
    return
  fi
  if [ "${1:-}" = console ]; then
    [[ " $* " =~ \ (-h|--help)\  ]] || bench_programs fairleadctl fairlead-bench
    exec /usr/bin/python3 -B "$root/bench/features/console.py" "${@:2}" # Debian's Python has Selenium.
  fi
  case " $* " in *" -h "* | *" --help "*)
    case $1 in
      archive | elections | everyday | replication | sharing | swap) exec python3 -B "$root/bench/features/$1.py" --help ;;
      kubernetes | zookeeper) exec python3 -B "$root/bench/$1/$1.py" --help ;;
    esac
    exec "$root/bench/run" --help
    ;;
  esac
  if [ "${1:-}" = kubernetes ]; then
    bench_kubernetes "${@:2}"
    return
  fi
  if [ "${1:-}" = backup ]; then
    bench_programs fairleadctl
    say "Backup and restore"
    exec python3 -B "$root/bench/features/backup.py" "${@:2}"
  fi
  if [ "${1:-}" = replication ] || [ "${1:-}" = archive ]; then
    bench_programs fairleadctl fairlead-bench
    say "The $1 benchmark"
    exec python3 -B "$root/bench/features/$1.py" "${@:2}"
  fi
  if [ "${1:-}" = sharing ]; then
    bench_programs fairlead-bench
    go_programs etcd
    say "Sharing a member"
    ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/features/sharing.py" "${@:2}"
  fi
  if [ "${1:-}" = elections ]; then
    bench_baseline "$@"
    bench_programs fairlead-bench
    go_programs etcd
    say "Elections under difficult conditions"
    ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/features/elections.py" "${@:2}"
  fi
  if [ "${1:-}" = everyday ]; then
    bench_baseline "$@"
    bench_programs fairleadctl fairlead-bench
    go_programs etcd
    go_own mix "$root/build/mix-client"
    say "CPU time and latency at everyday rates"
    ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/features/everyday.py" "${@:2}"
  fi
  if [ "${1:-}" = swap ]; then
    bench_programs fairleadctl
    go_programs etcd
    say "Replacing etcd in place"
    ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/features/swap.py" "${@:2}"
  fi
  if [ "${1:-}" = v2 ]; then
    bench_programs fairlead-bench
    go_programs etcd35
    say "v2 API writes, compared with etcd 3.5"
    ETCD35_BIN=$(module_dir etcd35) exec python3 -B "$root/bench/features/v2.py" "${@:2}"
  fi
  if [ "${1:-}" = zookeeper ]; then
    bench_programs fairleadctl fairlead-bench
    say "Three members, compared with three ZooKeeper servers"
    exec python3 -B "$root/bench/zookeeper/zookeeper.py" "${@:2}"
  fi
  bench_baseline "$@"
  bench_programs fairleadctl fairlead-bench fairlead-bench-grpc
  go_programs etcd
  if [ "${1:-}" = start ]; then
    shift
    say "Time from startup to the first write; repeated starts and stops"
    ETCD_BIN=$(etcd_bin_dir) exec python3 -B "$root/bench/features/start.py" "$@"
  fi
  say "Benchmark"
  ETCD_BIN=$(etcd_bin_dir) exec "$root/bench/run" "$@"
}
