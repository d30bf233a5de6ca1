# ./dev demo: the whole of Fairlead on a real Kubernetes, told step by step; it stays up afterwards.

# shellcheck source=e2e.sh
. "$root/tools/dev/e2e.sh"
# shellcheck source=image.sh
. "$root/tools/dev/image.sh"
# shellcheck source=scenario.sh
. "$root/tools/dev/scenario.sh"
# shellcheck source=demo_local.sh
. "$root/tools/dev/demo_local.sh"

# tell TEXT STEP...: what is done now, then the step; a step that fails ends the demo with what is known.
tell() {
  say "$1"
  shift
  "$@" || fail "demo step '$1' failed" "logs: $logs; ./dev demo down${context:+ --context $context} removes the demo"
}

own_kubernetes() {
  build_programs kubectl-fairlead
  make_images
  go_programs helm
  kube_up
  import_images
  on_own_kubernetes
}

# A Kubernetes of the user's: nothing is assumed of its network, everything goes through its API server.
use_context() {
  command -v kubectl >/dev/null || fail "program 'kubectl' was not found" \
    "put the one that you use with context '$context' into PATH"
  go_programs helm
  kubectl=(kubectl --context "$context") helm=("$(module_dir helm)/helm" --kube-context "$context")
  namespace=fairlead-demo here=(--namespace=fairlead-demo) reach=forward
  state_dir=${FAIRLEAD_STATE:-$cache_dir/demo-$context}
  # shellcheck source=../kube/net.sh
  . "$root/e2e/kube/net.sh"
}
need_answer() {
  k get --raw /readyz >/dev/null || fail "the API server of context '$context' is not responding" \
    "the reason is above; kubectl config get-contexts lists the contexts"
}
context_kubernetes() {
  need_answer
  mkdir -p "$run" "$logs"
  touch "$state_dir/.fairlead-state"
  if [ -n "${FAIRLEAD_IMAGE:-}" ] && [ -n "${FAIRLEAD_OPERATOR_IMAGE:-}" ]; then
    note "images: $FAIRLEAD_IMAGE, $FAIRLEAD_OPERATOR_IMAGE"
  else
    build_programs kubectl-fairlead
    make_images
    bring_images
  fi
  k get namespace $namespace >/dev/null 2>&1 || k create namespace $namespace >/dev/null
}
nodes_have_images() {
  k get nodes -o json | jq -e --arg tag "$(fairlead_version)" '[.items[].status.images[]?.names[]?] |
    contains(["localhost/fairlead:" + $tag, "localhost/fairlead-operator:" + $tag])' >/dev/null
}
# Local clusters take image archives; for others the user has to say where the images are.
bring_images() {
  local archive
  for archive in "$root"/build/images/{fairlead,fairlead-operator}.tar; do
    case $context in
      kind-*) kind load image-archive "$archive" --name "${context#kind-}" ;;
      k3d-*) k3d image import "$archive" -c "${context#k3d-}" ;;
      minikube*) minikube -p "$context" image load "$archive" ;;
      *)
        # A kubelet reports what it has a while after it got it.
        nodes_have_images || wait_for 30 "the nodes to report the images" nodes_have_images ||
          fail "the nodes of '$context' do not have the images" "on each node: ctr -n k8s.io images import FILE, for both files in build/images; or push the images to a registry that the nodes use and set FAIRLEAD_IMAGE and FAIRLEAD_OPERATOR_IMAGE"
        return
        ;;
    esac || fail "the image $archive could not be loaded into '$context'"
  done
}

demo_down() {
  if [ -n "$context" ]; then
    use_context
    say "Deleting the demo from context $context"
    need_answer
    local file
    for file in "$run"/*.pid; do [ ! -e "$file" ] || end "$(basename "$file" .pid)" TERM; done
    rm -rf "$state_dir"
    if k get crd fairleadclusters.fairlead.io >/dev/null 2>&1; then
      h uninstall $cluster "${here[@]}" --ignore-not-found >/dev/null || true
      kn delete flc $cluster --ignore-not-found --timeout=120s || true
      # Other clusters of the user's need operator and kinds; deleting the kinds would delete them too.
      if [ -n "$(k get flc -A -o name)" ]; then note "there are other FairleadClusters, so the operator and the CRDs are kept"; else remove_operator; fi
    fi
    k delete namespace $namespace --ignore-not-found --timeout=60s >/dev/null || fail "namespace $namespace could not be deleted"
    note "the demo has been removed"
    return
  fi
  kube_down
}

step_show() {
  echo
  kn get flc $cluster | sed 's/^/   /'
  echo
  kn get pods -o wide | cut -c 1-110 | sed 's/^/   /'
}

step_console() {
  local path command=(kubectl-fairlead ui "$cluster" -n "$namespace" --open=false)
  path=$bin_dir:$(dirname "$(command -v "${kubectl[0]}")"):$PATH
  console="install the kubectl plugin, and run: kubectl fairlead ui $cluster -n $namespace"
  PATH=$path command -v kubectl-fairlead >/dev/null || return 0 # A demo with given images compiles nothing.
  if [ -n "$context" ]; then command+=(--context "$context"); else command+=(--kubeconfig "$admin_kubeconfig"); fi
  in_background console env "PATH=$path" "${command[@]}"
  wait_for 60 "the web console" grep -q '^http' "$logs/console.log" && console=$(grep -m 1 '^http' "$logs/console.log")
}

next_steps() {
  local prefix="kubectl --context $context -n $namespace"
  [ -n "$context" ] || prefix=kubectl
  say "The cluster keeps running. Three things to try:"
  echo
  if [ -z "$context" ]; then
    echo "   eval \"\$($root/dev e2e kube env)\"        # sets up kubectl, its fairlead plugin and helm in this shell"
    echo
  fi
  echo "   1. $prefix get flc,flm,pods,pvc    # includes the volumes that a restore keeps"
  echo "   2. $prefix exec svc/$cluster-client -- etcdctl put color blue"
  echo "      $prefix exec svc/$cluster-client -- etcdctl get color"
  echo "   3. $prefix delete pod $(leader_pod) && $prefix get flc demo -w"
  echo
  echo "   Console:    $console"
  echo "   Prometheus: http://127.0.0.1:$prometheus_port/graph?g0.expr=etcd_mvcc_put_total&g0.tab=0"
  echo "   Clean up:   ./dev demo down${context:+ --context $context}"
  echo
}

interrupted() {
  say "Interrupted. Components that have started keep running; ./dev demo down${context:+ --context $context} removes the demo"
}
run_demo() {
  local begin=$SECONDS
  on_interrupt=interrupted
  trap 'interrupted; exit 130' INT TERM
  if [ -n "$context" ]; then context_kubernetes; else own_kubernetes; fi
  go_programs "$(etcdctl_module)"
  etcd_bin=$(module_dir "$(etcdctl_module)")
  writer=$root/build/e2e-writer
  go_own writer "$writer"
  tell "Installing the operator with Helm" step_operator
  tell "Creating a cluster of three members" step_cluster
  tell "Writing and reading with etcdctl $("$etcd_bin/etcdctl" version | sed -n 's/^etcdctl version: //p')" step_use
  start_prometheus # it has scraped the members when its figures are shown
  tell "Deleting the leader's pod under write load" leader_dies deleted
  tell "Changing a setting on all members under write load" settings_change
  tell "Deleting a member's volume under write load" volume_is_lost
  tell "Taking a scheduled snapshot and restoring it" backup_and_restore
  tell "Querying Prometheus" step_figures
  tell "Starting the web console: kubectl fairlead ui $cluster" step_console
  tell "kubectl get flc" step_show
  next_steps
  note "the demo took $((SECONDS - begin)) s"
}

verb_demo() {
  local action=run where=kubernetes
  context=
  while [ $# -gt 0 ]; do
    case $1 in
      down) action=down ;;
      --local) where=local ;;
      --context)
        [ -n "${2:-}" ] || fail "--context needs a name" "kubectl config get-contexts lists them"
        context=$2 && shift
        ;;
      --context=*) context=${1#*=} ;;
      *) fail "./dev demo does not accept '$1'" "./dev demo [down] [--local | --context NAME]" ;;
    esac
    shift
  done
  [ $where != local ] || [ -z "$context" ] || fail "--local and --context cannot be used together"
  ! has_conda || export FAIRLEAD_PREBUILT=${FAIRLEAD_PREBUILT:-1}
  [ -z "$context" ] || use_context
  case $where-$action in
    kubernetes-run) run_demo ;;
    kubernetes-down) demo_down ;;
    local-run) run_local_demo ;;
    local-down)
      local_down
      note "no local demo remains"
      [ -z "${ETCDCTL_CACERT:-}" ] || note 'this shell still has client settings; to clear them: unset "${!ETCDCTL_@}"'
      ;;
  esac
}
