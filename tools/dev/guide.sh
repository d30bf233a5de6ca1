# ./dev test docs: the shell blocks, links and figures of the manual and the guide.

# shellcheck source=static.sh
. "$root/tools/dev/static.sh"

# The guide needs kubectl. Debian's is old but quick to install; the nightly run builds the current one.
docs_setup() {
  go_programs etcd
  setup_curl "$host_arch" # install.md runs ./dev package without a network.
  if [ -n "${FAIRLEAD_NIGHTLY:-}" ]; then
    go_programs kubernetes
    guide_kubectl_dir=$(module_dir kubernetes)
  else
    unpack_packages "$cache_dir/debian-kubectl" kubernetes-client
    guide_kubectl_dir=$cache_dir/debian-kubectl/usr/bin
  fi
}
docs_jobs() {
  pytest_job docs-manual -n 3 e2e/docs/manual_test.py -k 'not docs/guide/'
  pytest_job docs-guide "PATH=$guide_kubectl_dir:$PATH" e2e/docs/manual_test.py -k docs/guide/
  pytest_job docs-pages e2e/docs --ignore=e2e/docs/manual_test.py bench/
  job docs-load "$root/e2e/docs/load_test.sh"
}
