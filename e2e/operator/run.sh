# ./dev e2e operator: scenarios with the operator on a real Kubernetes of three nodes.

# shellcheck source=../../tools/dev/image.sh
. "$root/tools/dev/image.sh"
# shellcheck source=../../tools/dev/release.sh
. "$root/tools/dev/release.sh"

oldest_kubernetes=1.30.3 # the oldest version that the charts support

# run_operator [--oldest] [--short | NAME ...]: on the Kubernetes that `./dev e2e kube up --nodes 3` left, or on one of its own.
run_operator() {
  if [ "${1:-}" = --local ]; then
    run_operator_locally "${@:2}"
    return
  fi
  [[ " $* " != *" --local "* ]] || fail "--local comes first" "./dev e2e operator --local [--short | NAME ...]"
  if [ "${1:-}" = --oldest ]; then
    shift
    ! anything_runs || fail "--oldest starts a Kubernetes of its own" "./dev e2e kube down"
    conda_packages "kubernetes-server=$oldest_kubernetes" "kubernetes-client=$oldest_kubernetes"
    export FAIRLEAD_KUBE_BIN=$conda_bin
  fi
  if [ $# = 0 ] || [[ " $* " == *" helm "* ]]; then
    conda_packages kubernetes-helm=4.2.0
    export HELM4=$conda_bin/helm
  fi
  if [ $# = 0 ] || [[ " $* " == *" flux "* ]]; then go_programs flux; fi
  anything_runs || for_test operator
  make_images
  writer=$root/build/e2e-writer
  go_own writer "$writer"
  go_programs helm etcd versitygw
  quietly "the check of roles" "$log_dir/replay-test.log" run_pytest e2e/operator/replay_test.py ||
    fail "e2e/operator/replay_test.py failed" "the reason is above"
  compile "$root/build" crd_contract_test bin/kubectl-fairlead
  kube_up --nodes 3
  import_images
  if [ $# = 0 ] || [[ " $* " == *" release "* ]]; then
    local commit
    export FAIRLEAD_RELEASES=
    for commit in "${released_commits[@]}"; do release_images "$commit"; done
  fi
  say "Scenarios with the operator: ${*:-all}"
  eval "$(kube_env)"
  FAIRLEAD_STATE=$state_dir HELM=$(module_dir helm)/helm run_scenarios "$@"
}

# run_scenarios [OPTION | NAME]...
run_scenarios() {
  local word options=()
  for word in "$@"; do
    if [[ $word == -* ]]; then options+=("$word"); else options+=("--scenario=$word"); fi
  done
  run_pytest "FAIRLEAD_WRITER=$writer" -s e2e/operator --ignore=e2e/operator/replay_test.py "${options[@]}"
}

# Runs the scenarios that need no real node in local mode, without root. It prefers the user's kubectl.
run_operator_locally() {
  build_programs fairlead fairleadctl fairlead-operator fairlead-local
  writer=$root/build/e2e-writer
  go_own writer "$writer"
  go_programs etcd versitygw
  command -v kubectl >/dev/null || go_programs kubernetes
  say "Scenarios with the operator in local mode: ${*:-all}"
  PATH=$(etcd_bin_dir):$PATH:$(module_dir kubernetes) run_scenarios --local "$@"
}

# release_images COMMIT: builds and imports the release's images, and extracts its manifests.
release_images() {
  local dir
  dir=$(release_bin_dir "$1")
  release_programs "$1" fairlead fairleadctl fairlead-operator
  bin_dir=$dir image_dir=$dir make_image server "$dir/fairlead" "localhost/fairlead:$1" "${server_settings[@]}"
  bin_dir=$dir image_dir=$dir make_image operator "$dir/fairlead-operator" "localhost/fairlead-operator:$1" \
    "${operator_settings[@]}"
  git -C "$root" archive "$1" manifests | tar -C "$dir" -x
  import_image "$dir/fairlead.tar" && import_image "$dir/fairlead-operator.tar" || fail "the release's images could not be imported"
  FAIRLEAD_RELEASES+="$1 $dir/manifests"$'\n'
}
