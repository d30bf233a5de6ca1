# ./dev test charts: the Helm charts, without a Kubernetes or on one; see e2e/charts/.

# module_files MODULE PATH: the folder with the files of this Go module, in the version that MODULE names.
module_files() {
  (cd "$go_modules/$1" && go mod download "$2" && go list -m -f '{{.Dir}}' "$2") || fail "cannot download the Go module $2" "the reason is above"
}

charts_setup() {
  go_programs helm
  HELM=$(module_dir helm)/helm
  KUBERNETES=$(module_files kubernetes k8s.io/kubernetes)
  PROMETHEUS_OPERATOR=$(module_files prometheus-operator github.com/prometheus-operator/prometheus-operator)
  export HELM KUBERNETES PROMETHEUS_OPERATOR
}
charts_jobs() { pytest_job charts e2e/charts/charts_test.py "$@"; }

# Starts three nodes with this checkout's images. They are removed when the script exits.
charts_kubernetes() {
  # shellcheck source=e2e.sh
  . "$root/tools/dev/e2e.sh"
  # shellcheck source=image.sh
  . "$root/tools/dev/image.sh"
  for_test charts-live
  make_images
  kube_up --nodes 3
  import_images
  export FAIRLEAD_OWN_KUBERNETES=1
}

# test_charts [NAME | --rewrite | --live [KUBECONFIG]]
test_charts() {
  say "Helm charts"
  charts_setup
  case ${1:-} in
    --rewrite)
      "$root/e2e/charts/render.py"
      charts_jobs
      ;;
    --live)
      if [ $# = 1 ]; then
        charts_kubernetes
        set -- --live "$admin_kubeconfig"
      fi
      [ -f "$2" ] || fail "the kubeconfig '$2' does not exist" "eval \"\$(./dev e2e kube env)\" sets KUBECONFIG"
      PATH=$(module_dir kubernetes):$PATH
      command -v kubectl >/dev/null || fail "there is no kubectl" "put it into PATH; ./dev e2e kube up builds one"
      go_own writer "$root/build/e2e-writer"
      pytest_job charts-live "KUBECONFIG=$(realpath "$2")" "PATH=$PATH" "FAIRLEAD_WRITER=$root/build/e2e-writer" \
        -s e2e/charts/live_test.py
      ;;
    *) charts_jobs "$@" ;;
  esac
  run_jobs 1
}
