# ./dev package test: installs and runs the files of a release outside the checkout.

# shellcheck source=../../tools/dev/e2e.sh
. "$root/tools/dev/e2e.sh"
# shellcheck source=debian.sh
. "$root/e2e/package/debian.sh"

# release_tests NAME: runs NAME_test.py.
release_tests() {
  local log=$log_dir/package-$1.log
  run_pytest "e2e/package/$1_test.py" 2>&1 | tee "$log" | sed '/^$/d; / passed, /d' || true
  add_score "$log"
}

setup_release_tests() {
  go_programs helm versitygw
  unpack_packages "$cache_dir/debian-registry" docker-registry
  PATH=$(module_dir helm):$(module_dir kubernetes):$cache_dir/debian-registry/usr/bin:$PATH
}

test_on_kubernetes() {
  local pid
  for_test package
  kube_up --nodes 1
  say "Testing the release on Kubernetes"
  read -r pid _ <"$run/$node.pid"
  KUBECONFIG=$admin_kubeconfig CONTAINERD_ADDRESS=$containerd_socket VERSITYGW_BIN=$(module_dir versitygw) \
    NODE_PID=$(pgrep -o -P "$pid") release_tests kubernetes
  clean_up
}

# test_release ARCHITECTURE...
test_release() {
  [ "$1" = "$host_arch" ] || fail "./dev package test needs the packages for this machine" "omit --arch, or use --arch $host_arch"
  make_packages "$@"
  setup_release_tests
  say "Testing the contents of the release, and pushing it"
  check_package_lists
  release_tests contents
  release_tests push
  test_on_debian bookworm
  test_on_debian trixie
  test_on_kubernetes
  print_score
}
