# ./dev test docs: the examples, links and figures of the manual.

# shellcheck source=debian.sh
. "$root/tools/dev/debian.sh"

# The guide needs kubectl. Debian's is old but quick to install; the nightly run builds the current one.
docs_setup() {
  go_programs etcd versitygw
  systemd_image
  quietly "the package for the test hosts" "$log_dir/docs-package.log" "$root/dev" package --arch "$host_arch" ||
    fail "./dev package failed" "the reason is above"
  if [ -n "${FAIRLEAD_NIGHTLY:-}" ]; then
    go_programs kubernetes
    guide_kubectl_dir=$(module_dir kubernetes)
  else
    unpack_packages "$cache_dir/debian-kubectl" kubernetes-client
    guide_kubectl_dir=$cache_dir/debian-kubectl/usr/bin
  fi
}
docs_jobs() {
  local variables=("PATH=$guide_kubectl_dir:$PATH" "ETCD_BIN=$(etcd_bin_dir)" "VERSITYGW_BIN=$(module_dir versitygw)")
  pytest_job docs "${variables[@]}" -n 3 e2e/docs "$@"
  [ $# = 0 ] || return 0
  job docs-load "$root/e2e/docs/load_test.sh"
}
