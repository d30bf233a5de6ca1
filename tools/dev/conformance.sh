# ./dev test conformance: etcd's own black-box tests, first against the reference etcd (kept in the cache), then ours.
# ./dev test conformance --proxy: the same tests, with a grpc-proxy before each member.
# ./dev test conformance kubernetes: the storage tests of Kubernetes' API server.
# ./dev bench apiserver: its storage benchmarks.

# shellcheck source=go.sh
. "$root/tools/dev/go.sh"

conformance_dir() {
  local hash
  hash=$({ cat "$root/e2e/conformance/go.mod" "$root/e2e/conformance/go.sum"
    cd "$root/e2e/conformance" && go env GOVERSION; } | sha256sum | cut -c 1-12)
  echo "$cache_dir/conformance-$hash"
}

# conformance_suite DIR TAGS: builds the suite once. The code comes from the module cache, nothing of it is ours.
conformance_suite() {
  local dir=$1 tags=$2
  once "$dir/common.test" "etcd's tests" \
    go test -C "$root/e2e/conformance" -c -trimpath -vet=off -tags "$tags" -o "$dir/common.test.new" go.etcd.io/etcd/tests/v3/common
}

# conformance_bin REFERENCE SERVER CTL: the programs to judge under etcd's names: ours (a copy: a build meanwhile changes
# nothing) and for the rest the original ones.
conformance_bin() {
  local reference=$1 server=$2 ctl=$3 bin
  bin=$root/build/conformance/bin-$server-$ctl
  mkdir -p "$bin"
  rm -f "$bin"/etcd "$bin"/etcdctl "$bin"/etcdutl
  if [ "$server" = ours ]; then cp "$bin_dir/fairlead" "$bin/etcd"; else ln -s "$reference/etcd" "$bin/etcd"; fi
  if [ "$ctl" = ours ]; then
    cp "$bin_dir/fairleadctl" "$bin/etcdctl"
    cp "$bin_dir/fairleadctl" "$bin/etcdutl"
  else
    ln -s "$reference/etcdctl" "$bin/etcdctl"
    ln -s "$reference/etcdutl" "$bin/etcdutl"
  fi
  echo "$bin"
}

apiserver_version=0.37.3

apiserver_dir() {
  local hash
  hash=$({ echo "$apiserver_version"
    declare -f copy_apiserver
    cd "$root/e2e/conformance" && cat testdata/test_server.go && go env GOVERSION; } | sha256sum | cut -c 1-12)
  echo "$cache_dir/kubernetes-storage-$hash"
}

# copy_apiserver OUT: copies k8s.io/apiserver, replaces the file that starts etcd, and makes the benchmarks' size a variable.
copy_apiserver() {
  local module storage=$1/pkg/storage
  module=$(cd / && go mod download -json "k8s.io/apiserver@v$apiserver_version" | jq -r '.Dir // error(.Error)') &&
    cp -r --no-preserve=mode "$module" "$1" &&
    cp "$root/e2e/conformance/testdata/test_server.go" "$storage/etcd3/testserver/" &&
    sed -i 's|podPerNamespaceCount: 3_000|podPerNamespaceCount: testserver.Pods(b) / 50|' "$storage/etcd3/store_test.go" &&
    sed -i 's|const pods = 150_000|pods := testserver.Pods(b)|; s|^import ($|&"k8s.io/apiserver/pkg/storage/etcd3/testserver"|' \
      "$storage/cacher/cacher_init_bench_test.go"
}

# apiserver_suite DIR PACKAGE...: builds the tests of pkg/storage/PACKAGE once, as DIR/PACKAGE.test.
apiserver_suite() {
  local dir=$1 package
  once "$dir/source" "k8s.io/apiserver" copy_apiserver "$dir/source.new"
  for package in "${@:2}"; do
    once "$dir/$package.test" "Kubernetes' $package tests" \
      go test -C "$dir/source" -c -trimpath -vet=off -o "$dir/$package.test.new" "./pkg/storage/$package"
  done
}

bench_apiserver() {
  local dir bench=(python3 -B "$root/e2e/conformance/apiserver_bench.py" "$@")
  case " $* " in *" -h "* | *" --help "*) exec "${bench[@]}" ;; esac
  build_programs fairlead
  go_programs etcd
  dir=$(apiserver_dir)
  apiserver_suite "$dir" etcd3 cacher
  say "The storage benchmarks of k8s.io/apiserver $apiserver_version"
  FAIRLEAD_BIN=$bin_dir ETCD_BIN=$(etcd_bin_dir) APISERVER_SUITE=$dir \
    REFERENCE_VERSIONS="k8s.io/apiserver $apiserver_version, etcd $etcd_version" "${bench[@]}"
}

# test_kubernetes_storage [--server ours|etcd] [--run REGEX]
test_kubernetes_storage() {
  local dir server=$bin_dir/fairlead run=. log=$log_dir/kubernetes-storage.log
  while [ $# -gt 0 ]; do
    case $1 in
      --server=* | --run=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" ;;
      --server | --run)
        [ $# -gt 1 ] || fail "$1 needs a value"
        if [ "$1" = --run ]; then run=$2; elif [ "$2" = etcd ]; then
          go_programs etcd
          server=$(etcd_bin_dir)/etcd
        elif [ "$2" != ours ]; then fail "--server is ours or etcd, not '$2'"; fi
        shift 2
        ;;
      *) fail "test conformance kubernetes knows --server ours|etcd and --run REGEX, not '$1'" ;;
    esac
  done
  say "Conformance: the storage tests of k8s.io/apiserver $apiserver_version on $(basename "$server")"
  need_go
  dir=$(apiserver_dir)
  apiserver_suite "$dir" etcd3
  (cd "$dir/source/pkg/storage/etcd3" && FAIRLEAD_STORE=$server quietly "storage tests" "$log" \
    nice "$dir/etcd3.test" -test.v -test.run "$run" -test.timeout 20m) || true
  grep -E '^--- FAIL|^panic:' "$log" | sed 's/^/   /' || true
  grep -q '^--- ' "$log" || echo "panic: no test has run" >>"$log"
  # A panic ends the program, and with it tests that say nothing.
  echo "$(grep -c '^--- PASS' "$log") passed, $(grep -cE '^--- FAIL|^panic:' "$log") failed" >>"$log"
  add_score "$log"
}

# Runs share build/conformance and the cached results of the reference.
test_conformance() { locked "$cache_dir/conformance" run_conformance "$@"; }
run_conformance() {
  [ "${1:-}" != kubernetes ] || {
    shift
    test_kubernetes_storage "$@"
    return
  }
  local dir reference folder name log server=ours ctl=original proxy="" tags=e2e rest=() run=. fresh="" short="" workers=2 results
  while [ $# -gt 0 ]; do
    case $1 in
      --ctl | --server | --run | --jobs) [ $# -gt 1 ] || fail "$1 needs a value" ;;&
      --ctl) ctl=$2 && shift ;;
      --ctl=*) ctl=${1#*=} ;;
      --server) server=$2 && shift ;;
      --server=*) server=${1#*=} ;;
      --run) run=$2 && shift ;;
      --run=*) run=${1#*=} ;;
      --jobs) workers=$2 && shift ;;
      --jobs=*) workers=${1#*=} ;;
      --fresh) fresh=1 ;;
      --short) short=1 ;;
      --proxy) proxy=-proxy tags=e2e,cluster_proxy ;;
      *) rest+=("$1") ;;
    esac
    shift
  done
  [[ $server =~ ^(ours|etcd)$ ]] || fail "--server is ours or etcd, not '$server'"
  [[ $ctl =~ ^(ours|original)$ ]] || fail "--ctl is ours or original, not '$ctl'"
  [ "$server$ctl" != etcdoriginal ] || fail "--server etcd --ctl original is the reference itself" "--fresh repeats that"
  [ "$ctl" = original ] || build_programs fairleadctl
  say "Conformance: etcd's tests/common${proxy:+ through grpc-proxy}, etcd $etcd_version first; then the server: $server, the tools: $ctl"
  go_programs etcd
  name=$([ $server = ours ] && echo fairlead || echo etcd)$([ $ctl = original ] || echo +fairleadctl) log=$log_dir/conformance$proxy-$name.log
  dir=$(conformance_dir)$proxy
  conformance_suite "$dir" "$tags"
  reference=$(etcd_bin_dir)
  folder=$(cd "$root/e2e/conformance" && go list -m -f '{{.Dir}}' go.etcd.io/etcd/tests/v3)/common
  results=$log_dir/conformance$proxy/$name${short:+.short}.json
  scored "$log" run_pytest --isolated "ETCD_BIN=$reference" "CONFORMANCE_SUITE=$dir/common.test" "CONFORMANCE_SOURCES=$folder" \
    "CONFORMANCE_BIN=$(conformance_bin "$reference" "$server" "$ctl")" "CONFORMANCE_BASELINE=$dir/baseline${short:+.minimal}.json" \
    "CONFORMANCE_LOGS=$log_dir/conformance$proxy/$name" "CONFORMANCE_RESULTS=$results" "CONFORMANCE_RUN=$run" "CONFORMANCE_FRESH=$fresh" \
    -n "$workers" e2e/conformance ${short:+--short} "${rest[@]}"
  [ ! -f "$results" ] || note "$name: $(jq -r '[to_entries[] | select(.key | contains("/") | not).value[0]] | group_by(.) |
    map("\(length) \(.[0] | ascii_downcase)") | join(", ")' "$results"); each test: $results"
}
