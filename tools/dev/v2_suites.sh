# ./dev test v2-clients: other people's clients and tests of the v2 API; e2e/v2-suites runs them.

# shellcheck source=go.sh
. "$root/tools/dev/go.sh"

v2_suites=(python-etcd etcd-3.4 etcdctl ctdb)
v2_sample=(python-etcd etcdctl ctdb)
v2_etcd34=$cache_dir/debian-etcd-3.4
v2_ctdb=$cache_dir/debian-ctdb
v2_e2e=$cache_dir/etcd-3.4-e2e/e2e.test

# unpack_packages FOLDER PACKAGE...: for packages that would add a service, or much that is not needed.
unpack_packages() {
  local folder=$1
  shift
  [ ! -d "$folder" ] || return 0
  quietly "Debian's $* (once)" "$log_dir/unpack-$1.log" unpack_into "$folder.new" "$@" ||
    fail "Debian's $* cannot be had" "is there a network? Then run apt-get update"
  mv -T "$folder.new" "$folder"
}
unpack_into() (
  rm -rf "$1" && mkdir -p "$1" && cd "$1" || exit
  shift
  apt-get download "$@" || { apt-get -q update && apt-get download "$@"; } || exit
  for package in *.deb; do dpkg-deb -x "$package" . && rm "$package" || exit; done
)

v2_setup_e2e() {
  local code=0
  [ ! -x "$v2_e2e" ] || return 0
  quietly "etcd 3.4's tests (Debian's sources, once)" "$log_dir/go-etcd-3.4-e2e.log" v2_build_e2e "$v2_e2e.sources" || code=$?
  rm -rf "$v2_e2e.sources"
  [ $code = 0 ] || fail "etcd 3.4's tests could not be built" "the reason is above"
  mv "$v2_e2e.new" "$v2_e2e"
}
# v2_build_e2e FOLDER: Debian keeps Go sources in a GOPATH, without modules. To install them would bring in systemd's packages.
v2_build_e2e() {
  local packages
  mapfile -t packages < <(apt-get --simulate -o Dir::State::status=/dev/null install --no-install-recommends golang-etcd-server-dev |
    awk '$1 == "Inst" && $2 ~ /^golang-.*-dev$/ { print $2 }')
  unpack_into "$1" "${packages[@]}" &&
    GO111MODULE=off GOPATH=$1/usr/share/gocode go test -c -vet=off -o "$v2_e2e.new" go.etcd.io/etcd/tests/e2e
}

# v2_suites_setup SUITE...: what they need on our server.
v2_suites_setup() {
  local suite
  setup_packages iproute2 openssl python3-etcd python3-nose python3-openssl
  go_programs etcd35
  for suite in "$@"; do
    case $suite in
      ctdb) unpack_packages "$v2_ctdb" ctdb ;;
      etcd-3.4)
        unpack_packages "$v2_etcd34" etcd-server etcd-client
        v2_setup_e2e
        ;;
    esac
  done
}

# test_v2_clients [SUITE...] [--reference] [--short] [--run REGEX]
test_v2_clients() {
  local suites=() options=() all=("${v2_suites[@]}") log=$log_dir/v2-suites.log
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
          fail "test v2-clients does not know '$1'" "it knows ${v2_suites[*]}, --reference, --short and --run REGEX"
        suites+=("$1")
        ;;
    esac
    shift
  done
  [ ${#suites[@]} -gt 0 ] || suites=("${all[@]}")
  say "Clients and tests of the v2 API: ${suites[*]}"
  v2_suites_setup "${suites[@]}"
  mkdir -p "$log_dir"
  python3 -B "$root/e2e/v2-suites/suites.py" "${suites[@]}" "${options[@]}" --ours "$bin_dir" --etcd34 "$v2_etcd34/usr/bin" \
    --etcd35 "$(module_dir etcd35)" --e2e "$v2_e2e" --ctdb "$v2_ctdb/usr/libexec/ctdb/ctdb_etcd_lock" --logs "$log_dir/v2-suites" \
    --exceptions "$root/docs/conformance.md" 2>&1 | tee "$log" | sed -u '/^[0-9]* passed, [0-9]* failed$/d' || true
  add_score "$log"
}
