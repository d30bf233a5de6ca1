#!/usr/bin/env bash
# cert_manager.sh up|down: installs or removes cert-manager's CRDs and controllers for the running test cluster.
# Secrets of ClusterIssuers are in the namespace cert-manager.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/tools/dev/go.sh"
. "$root/e2e/kube/net.sh"

source=$root/e2e/kube/cert_manager
kubectl() { "$(module_dir kubernetes)/kubectl" --kubeconfig "$admin_kubeconfig" "$@"; }

# Builds the controllers unless they are cached, and sets $program.
build() {
  need_go
  program=$cache_dir/cert-manager-$(cat "$source"/* | sha256sum | cut -c 1-12)/cert-manager
  once "$program" cert-manager go build -C "$source" -v -trimpath -ldflags "-s -w" -o "$program.new" .
}

# Prints the directory that contains cert-manager's CRDs.
definitions() {
  local module=github.com/cert-manager/cert-manager
  (cd "$source" && go mod download "$module" && go list -m -f '{{.Dir}}/deploy/crds' "$module")
}

need_root "running cert-manager"
is_running control || fail "the Kubernetes test cluster is not running" "./dev e2e kube up starts one"
case ${1:-} in
  up)
    build
    kubectl apply --server-side -f "$(definitions)" >/dev/null
    kubectl wait --for=condition=Established --timeout=60s -f "$(definitions)" >/dev/null
    kubectl create namespace cert-manager --dry-run=client -o yaml | kubectl apply -f - >/dev/null
    in_background cert-manager "$program" "$admin_kubeconfig"
    ;;
  down)
    end cert-manager TERM
    kubectl delete --ignore-not-found --timeout=120s -f "$(definitions)" >/dev/null
    kubectl delete --ignore-not-found --timeout=120s namespace cert-manager >/dev/null
    ;;
  *) fail "expected up or down, not '${1:-}'" ;;
esac
