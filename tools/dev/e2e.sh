# ./dev e2e: tests with real processes on a real Kubernetes.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=go.sh
. "$root/tools/dev/go.sh"
# shellcheck source=../kube/net.sh
. "$root/e2e/kube/net.sh"

# kube_up [--store ours|etcd] [--nodes N]: what keeps the API server's objects, and how many nodes there are.
kube_up() {
  local store=ours nodes=
  while [ $# -gt 0 ]; do
    case $1 in
      --store=*) store=${1#*=} ;;
      --nodes=*) nodes=${1#*=} ;;
      --store) store=${2:-} && shift ;;
      --nodes) nodes=${2:-none} && shift ;;
      *) fail "e2e kube up knows --store ours|etcd and --nodes N, not '$1'" ;;
    esac
    [ $# = 0 ] || shift
  done
  [[ $store =~ ^(ours|etcd)$ ]] || fail "--store is ours or etcd, not '$store'"
  [[ $nodes =~ ^([1-$nodes_max]|)$ ]] || fail "--nodes is a number from 1 to $nodes_max, not '$nodes'"
  [ "$store" = etcd ] || build_programs fairlead
  say "Preparing Kubernetes, CoreDNS and etcdctl"
  go_programs "$(etcdctl_module)" kubernetes coredns
  [ "$store" = ours ] || go_programs etcd
  store_program=$bin_dir/fairlead
  [ "$store" = ours ] || store_program=$(etcd_bin_dir)/etcd
  export store_program
  say "$("${FAIRLEAD_KUBE_BIN:-$(module_dir kubernetes)}/kube-apiserver" --version) on $(basename "$store_program")"
  "$root/e2e/kube/up.sh" "$nodes"
  echo "${FAIRLEAD_PREBUILT:-0}" >"$state_dir/prebuilt"
}
kube_down() {
  say "Taking everything down"
  "$root/e2e/kube/down.sh"
}

import_images() {
  local archive
  for archive in "$root"/build/images/{fairlead,fairlead-operator}.tar; do
    import_image "$archive" || fail "the image $archive could not be imported"
  done
}

# for_test NAME: the next kube_up is for one test: it is taken down when this script ends, and its logs go to $log_dir/NAME.
for_test() {
  ! anything_runs || fail "a demo is up on this machine" "./dev demo down ends it"
  test_name=$1
  state_dir=${FAIRLEAD_SMOKE_STATE:-/var/lib/fairlead-smoke}
  # shellcheck source=../kube/net.sh
  . "$root/e2e/kube/net.sh"
  export FAIRLEAD_STATE=$state_dir
  trap clean_up EXIT
}
clean_up() {
  trap - EXIT
  if [ -d "$logs" ]; then
    mkdir -p "$log_dir/$test_name"
    rm -rf "$log_dir/$test_name/kube"
    cp -r "$logs" "$log_dir/$test_name/kube"
  fi
  "$root/e2e/kube/down.sh"
}

# For use as: eval "$(./dev e2e kube env)"
kube_env() {
  [ -e "$admin_kubeconfig" ] || fail "no Kubernetes of ours is up" "./dev demo or ./dev e2e kube up starts one"
  need_go # it names the folders that programs are kept in
  local path
  path=$(module_dir kubernetes):$(module_dir "$(etcdctl_module)"):$(module_dir helm):$bin_dir
  echo "export KUBECONFIG='$admin_kubeconfig' PATH='$path':\"\$PATH\""
}

verb_e2e() {
  # A running cluster keeps the programs that it was started with.
  if [ "${1:-}" = kube ] && [ -r "$state_dir/prebuilt" ]; then
    FAIRLEAD_PREBUILT=$(<"$state_dir/prebuilt")
    export FAIRLEAD_PREBUILT
  fi
  case "${1:-} ${2:-}" in
    "kube up") kube_up "${@:3}" ;;
    "kube down") kube_down ;;
    "kube node") "$root/e2e/kube/node_power.sh" "${@:3}" ;;
    "kube env") kube_env ;;
    "alerts "*)
      # shellcheck source=alerts.sh
      . "$root/tools/dev/alerts.sh"
      run_alerts "${@:2}"
      ;;
    "operator "*)
      # shellcheck source=../operator/run.sh
      . "$root/e2e/operator/run.sh"
      run_operator "${@:2}"
      ;;
    "swap "*)
      # shellcheck source=../../e2e/drop-in/run.sh
      . "$root/e2e/drop-in/run.sh"
      run_swap "${@:2}"
      ;;
    "smoke "*)
      # shellcheck source=../../e2e/smoke/smoke.sh
      . "$root/e2e/smoke/smoke.sh"
      [ "${2:-}" != --prebuilt ] || export FAIRLEAD_PREBUILT=1
      run_smoke
      ;;
    *) fail "'./dev e2e $*' is unknown" \
      "./dev e2e smoke | alerts | operator [--local] | swap | kube up [--store ours|etcd] [--nodes N] | kube node NAME off|cut|on | kube down | kube env" ;;
  esac
}
