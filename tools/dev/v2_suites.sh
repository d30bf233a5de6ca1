# ./dev test v2-clients: other people's clients and tests of the v2 API; e2e/v2-suites runs them.

# shellcheck source=go.sh
. "$root/tools/dev/go.sh"

v2_suites=(python-etcd etcd-3.4 etcdctl ctdb)
v2_sample=(python-etcd etcdctl ctdb)
v2_etcd34=$cache_dir/debian-etcd-3.4
v2_ctdb=$cache_dir/debian-ctdb
v2_e2e=$cache_dir/etcd-3.4-tests

# v2_build_e2e DIR: builds the tests with and without a v2 proxy in front of each member.
# Debian keeps Go sources in a GOPATH, without modules. To install them would bring in systemd's packages.
v2_build_e2e() {
  local packages sources=$1/sources
  local -x GO111MODULE=off GOPATH=$sources/usr/share/gocode
  mapfile -t packages < <(apt-get --simulate -o Dir::State::status=/dev/null install --no-install-recommends golang-etcd-server-dev |
    awk '$1 == "Inst" && $2 ~ /^golang-.*-dev$/ { print $2 }')
  # The tests wait for a log message of the proxy. Fairlead logs it without etcd 3.4's package prefix.
  unpack_into "$sources" "${packages[@]}" &&
    sed -i 's/"httpproxy: endpoints found"/"endpoints found"/' "$GOPATH/src/go.etcd.io/etcd/tests/e2e/cluster_proxy_test.go" &&
    go test -c -vet=off -o "$1/direct.test" go.etcd.io/etcd/tests/e2e &&
    go test -c -vet=off -tags cluster_proxy -o "$1/proxy.test" go.etcd.io/etcd/tests/e2e && rm -rf "$sources"
}

# v2_suites_setup SUITE...: installs the programs that these suites need.
v2_suites_setup() {
  local suite
  go_programs etcd35
  for suite in "$@"; do
    case $suite in
      ctdb) unpack_packages "$v2_ctdb" ctdb ;;
      etcd-3.4)
        unpack_packages "$v2_etcd34" etcd-server etcd-client
        once "$v2_e2e" "etcd 3.4's tests" v2_build_e2e "$v2_e2e.new"
        ;;
    esac
  done
}

# test_v2_clients [SUITE...] [--reference] [--short] [--run REGEX]
test_v2_clients() {
  local suites=() options=() all=("${v2_suites[@]}") files
  while [ $# -gt 0 ]; do
    case $1 in
      --reference) options+=("$1") && unpack_packages "$v2_etcd34" etcd-server etcd-client ;;
      --short) options+=("$1") all=("${v2_sample[@]}") ;;
      --run=*) options+=("$1") ;;
      --run)
        [ $# -gt 1 ] || fail "--run needs a value"
        options+=("--run=$2") && shift
        ;;
      *)
        [[ " ${v2_suites[*]} " == *" $1 "* ]] ||
          fail "unknown argument '$1'" "test v2-clients accepts ${v2_suites[*]}, --reference, --short and --run REGEX"
        suites+=("$1")
        ;;
    esac
    shift
  done
  [ ${#suites[@]} -gt 0 ] || suites=("${all[@]}")
  say "Clients and tests of the v2 API: ${suites[*]}"
  v2_suites_setup "${suites[@]}"
  mkdir -p "$log_dir"
  mapfile -t files < <(printf 'e2e/v2-suites/%s_test.py\n' "${suites[@]}" | sed 's/python-etcd/python_etcd/; s/etcd-3.4/etcd34/' | sort -u)
  scored "$log_dir/v2-suites.log" run_pytest --isolated "ETCD34_TESTS=$v2_e2e" "CTDB_LOCK=$v2_ctdb/usr/libexec/ctdb/ctdb_etcd_lock" \
    -n 2 "${files[@]}" "${options[@]}"
}
