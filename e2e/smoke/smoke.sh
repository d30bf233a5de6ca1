# ./dev e2e smoke: the scenario on a Kubernetes of its own, checked step by step, and taken down afterwards.

# shellcheck source=../../tools/dev/image.sh
. "$root/tools/dev/image.sh"
# shellcheck source=../../tools/dev/scenario.sh
. "$root/tools/dev/scenario.sh"

# smoke_step NAME FUNCTION...: the rest makes no sense after a failure.
smoke_step() {
  local name=$1 code=0
  shift
  "$@" || code=1
  case_result $code "$name"
  return $code
}

smoke_steps() {
  smoke_step "the operator runs" step_operator &&
    smoke_step "a cluster of three is ready" step_cluster &&
    smoke_step "put, get, watch" step_use &&
    smoke_step "Prometheus scrapes the members" step_prometheus &&
    smoke_step "the leader's pod is deleted under load, nothing is lost" leader_dies deleted &&
    smoke_step "metrics in Prometheus" step_figures &&
    smoke_step "the leader is killed under load, nothing is lost" leader_dies killed &&
    smoke_step "helm upgrade replaces all pods under load, nothing is lost" settings_change &&
    smoke_step "a scheduled snapshot is restored" backup_and_restore &&
    smoke_step "the cluster is deleted, no objects remain" step_delete &&
    smoke_step "the operator is removed, no objects remain" step_remove
}
step_prometheus() { start_prometheus && members_are_scraped; }
step_delete() {
  remove_backups || return 1
  typed helm uninstall $cluster || return 1
  typed kubectl delete flc/$cluster --timeout=90s || return 1
  wait_for 60 "members, pods and volumes to be deleted" nothing_left || {
    kn get flm,pods,pvc,services,pdb
    return 1
  }
}
step_remove() {
  local names
  remove_operator || return 1
  names=$(k get namespaces,crd,clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings -o name) || return 1
  ! grep -E 'fairlead(\.io|-operator|-system|-deletion)' <<<"$names"
}
nothing_left() { [ -z "$(kn get flc,flm,pods,pvc,pdb -o name)$(kn get services -o name | grep $cluster-)" ]; }

run_smoke() {
  for_test smoke
  make_images
  go_programs helm
  kube_up
  etcd_bin=$(module_dir "$(etcdctl_module)")
  writer=$root/build/e2e-writer
  go_own writer "$writer"
  import_images
  on_own_kubernetes
  say "Smoke test: installation, failover under load, upgrade and restore"
  check_package_lists --as-installed
  smoke_steps || true
  clean_up
  print_score
}
