# The last part of ./dev package test. It installs the release on Kubernetes as the archive's README describes, using
# only the release archive and the image archive, from a directory outside the checkout.

# shellcheck source=../../tools/dev/e2e.sh
. "$root/tools/dev/e2e.sh"

release_is_unpacked() {
  tar -C "$unpack_dir" -xzf "$package_dir/fairlead-$version-linux-amd64.tar.gz" &&
    cd "$unpack_dir/fairlead-$version-linux-amd64" || return 1
}
node_imports_the_images() {
  gunzip -c "$package_dir/fairlead-$version-images.tar.gz" | ctr -a "$containerd_socket" -n k8s.io images import -
}
helm_installs_the_operator() {
  helm install fairlead-operator charts/fairlead-operator --namespace fairlead-system --create-namespace &&
    kubectl -n fairlead-system rollout status deployment/fairlead-operator --timeout=3m
}
helm_installs_a_cluster() {
  helm install demo charts/fairlead --set spec.storage.fixPermissions=true &&
    kubectl wait flc/demo --for=condition=Ready --timeout=5m
}
etcdctl_puts_and_gets() {
  local file client
  for file in ca.crt tls.crt tls.key; do
    kubectl get secret demo-client -o "go-template={{index .data \"$file\" | base64decode}}" >"$file"
  done
  client=https://$(kubectl get service demo-client -o jsonpath='{.spec.clusterIP}'):2379
  local -x ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=tls.crt ETCDCTL_KEY=tls.key ETCDCTL_ENDPOINTS=$client
  wait_for 30 "the Service to route to a member" ./etcdctl --command-timeout=1s endpoint health &&
    [ "$(./etcdctl put from release)" = OK ] &&
    [ "$(./etcdctl get from --print-value-only)" = release ]
}
helm_uninstalls_both() {
  helm uninstall demo && kubectl delete flc/demo --timeout=2m && helm uninstall fairlead-operator --namespace fairlead-system --wait &&
    wait_for 60 "pods and volumes to be deleted" nothing_runs
}
nothing_runs() { [ -z "$(kubectl get pods,pvc -o name)$(kubectl -n fairlead-system get pods -o name)" ]; }

# Each case depends on the previous one.
test_release_on_kubernetes() {
  local version unpack_dir log=$log_dir/package-kubernetes.log c
  version=$(fairlead_version)
  for_test package
  go_programs helm
  kube_up --nodes 1
  say "Testing the release on Kubernetes"
  unpack_dir=$(mktemp -d)
  export KUBECONFIG=$admin_kubeconfig
  PATH=$(module_dir helm):$(module_dir kubernetes):$PATH
  : >"$log"
  for c in release_is_unpacked node_imports_the_images helm_installs_the_operator helm_installs_a_cluster etcdctl_puts_and_gets \
    helm_uninstalls_both; do
    "$c" >>"$log" 2>&1 || {
      tail -n 20 "$log" | sed 's/^/   | /'
      case_failed "${c//_/ } (log: $log)"
      break
    }
    case_passed "${c//_/ }"
  done
  cd "$root" || return 1
  rm -rf "$unpack_dir"
  clean_up
}
