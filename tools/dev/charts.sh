# ./dev test charts: the Helm charts, without a Kubernetes or on one; see e2e/charts/.

# module_files MODULE PATH: the folder with the files of this Go module, in the version that MODULE names.
module_files() {
  (cd "$go_modules/$1" && go mod download "$2" && go list -m -f '{{.Dir}}' "$2") || fail "the Go module $2 could not be had" "the reason is above"
}

charts_setup() {
  setup_packages python3-yaml prometheus
  go_programs helm
  HELM=$(module_dir helm)/helm
  KUBERNETES=$(module_files kubernetes k8s.io/kubernetes)
  PROMETHEUS_OPERATOR=$(module_files prometheus-operator github.com/prometheus-operator/prometheus-operator)
  export HELM KUBERNETES PROMETHEUS_OPERATOR
}
charts_jobs() { job charts python3 -B "$root/e2e/charts/charts_test.py" "$@"; }

# test_charts [NAME | --rewrite | --live KUBECONFIG]
test_charts() {
  say "Helm charts"
  charts_setup
  case ${1:-} in
    --rewrite)
      "$root/e2e/charts/render.py"
      charts_jobs
      ;;
    --live)
      [ -f "${2:-}" ] || fail "--live needs a kubeconfig, and '${2:-}' is no file" "eval \"\$(./dev e2e kube env)\" sets KUBECONFIG"
      PATH=$(module_dir kubernetes):$PATH
      command -v kubectl >/dev/null || fail "there is no kubectl" "put it into PATH; ./dev e2e kube up builds one"
      job charts-live env "KUBECONFIG=$(realpath "$2")" "PATH=$PATH" python3 -B "$root/e2e/charts/live_test.py"
      ;;
    *) charts_jobs "$@" ;;
  esac
  run_jobs 1
}
