#!/usr/bin/env bash
# services.sh: leads connections of this machine to services. A kube-proxy in a network namespace without pods, so that
# services can be reached while any node is away. Started by up.sh with the environment that up.sh prepares.
set -euo pipefail
. "$root/tools/dev/common.sh"
. "$root/e2e/kube/net.sh"
. "$root/e2e/kube/supervise.sh"

join_network "$services_ip"
cd "$run"
# It needs the name of some node, of which it only reads the address.
start services-proxy "$kube_bin/kube-proxy" --kubeconfig="$state_dir/proxy.kubeconfig" --proxy-mode=iptables \
  --cluster-cidr="$pod_network" --hostname-override=n1 --conntrack-max-per-core=0 --bind-address="$services_ip"
watch_over
