#!/usr/bin/env bash
# services.sh: routes connections from the host to Services. It runs kube-proxy in a separate network namespace, so
# Services stay reachable when any node is down. up.sh starts it and provides its environment.
set -euo pipefail
. "$root/tools/dev/common.sh"
. "$root/e2e/kube/net.sh"
. "$root/e2e/kube/supervise.sh"

# kube-proxy requires a node name, and exits when that Node is deleted or registers again. Its rules stay in force while it restarts.
run_proxy() {
  until "$kube_bin/kube-proxy" --kubeconfig="$state_dir/proxy.kubeconfig" --proxy-mode=iptables \
    --cluster-cidr="$pod_network" --hostname-override=n1 --conntrack-max-per-core=0 --bind-address="$services_ip"; do
    tail -n 3 "$logs/services-proxy.log" | has_line -E 'Node is being deleted|NodeIPs changed' || return 1
  done
}

join_network "$services_ip"
cd "$run"
start services-proxy run_proxy
watch_over
