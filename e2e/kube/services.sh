#!/usr/bin/env bash
# services.sh: routes connections from the host to Services. It runs kube-proxy in a separate network namespace, so
# Services stay reachable when any node is down. up.sh starts it and provides its environment.
set -euo pipefail
. "$root/tools/dev/common.sh"
. "$root/e2e/kube/net.sh"
. "$root/e2e/kube/supervise.sh"

join_network "$services_ip"
cd "$run"
# kube-proxy requires a node name, but only reads that node's address.
start services-proxy "$kube_bin/kube-proxy" --kubeconfig="$state_dir/proxy.kubeconfig" --proxy-mode=iptables \
  --cluster-cidr="$pod_network" --hostname-override=n1 --conntrack-max-per-core=0 --bind-address="$services_ip"
watch_over
