#!/usr/bin/env bash
# node.sh: one node: containerd, kubelet, kube-proxy. Process 1 of its own PID, network and mount
# namespace, so that pods, mounts, network rules and addresses of the node vanish with it.
# Started by nodes.sh with the environment that up.sh prepares; prints nothing.
set -euo pipefail
. "$root/tools/dev/common.sh"
this_node=$node
. "$root/e2e/kube/net.sh"
. "$root/e2e/kube/supervise.sh"
use_node "$this_node"

# Places that container runtimes and kubelet have compiled in: covered, for us alone, by ours.
cover_places() {
  local place
  for place in "${covered_places[@]}"; do
    case $place in
      /tmp/hostpath_pv) mount --bind "$state_dir/volumes" "$place" ;;
      /var/lib/kubelet) mount --bind "$node_dir/kubelet" "$place" ;;
      /etc/kubernetes | /var/lib/etcd) mkdir -p "$node_dir/${place##*/}" && mount --bind "$node_dir/${place##*/}" "$place" ;;
      *) mount -t tmpfs -o mode=755 tmpfs "$place" ;;
    esac
  done
}

# Kubelet sets these for the whole machine; it shall believe that they are set already.
fake_sysctls() {
  local setting file
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$node_dir/sysctl-$(tr / - <<<"${setting%%=*}")
    echo "${setting##*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%%=*}"
  done
}

# Does the job of kubelet's systemd unit: kubelet exits until kubeadm has written its configuration.
kubelet_for_kubeadm() {
  while sleep 1; do
    [ ! -e /var/lib/kubelet/config.yaml ] || "$kube_bin/kubelet" --config=/var/lib/kubelet/config.yaml \
      --kubeconfig=/etc/kubernetes/kubelet.conf --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf \
      --container-runtime-endpoint="unix://$containerd_socket" --cgroup-root="$cgroup_root" --node-ip="$node_ip" || true
  done
}

cover_places
fake_sysctls
join_network "$node_ip"
cd "$node_dir"
# The tests run kubeadm as soon as containerd answers, and kubeadm names the node after its host.
[ -z "${FAIRLEAD_KUBEADM:-}" ] || echo "$node" >/proc/sys/kernel/hostname
start "containerd-$node" containerd -c "$node_dir/containerd.toml"
wait_for 300 "containerd" ctr -a "$containerd_socket" version
if [ -n "${FAIRLEAD_KUBEADM:-}" ]; then
  . "$root/e2e/kube/configs.sh"
  cgroup_root=$(cgroup_root)
  start "kubelet-$node" kubelet_for_kubeadm
  watch_over
fi
start "kubelet-$node" "$kube_bin/kubelet" --config="$node_dir/kubelet.yaml" --kubeconfig="$state_dir/$node.kubeconfig" \
  --node-ip="$node_ip" --hostname-override="$node" --node-labels="topology.kubernetes.io/zone=$zone"
start "proxy-$node" "$kube_bin/kube-proxy" --kubeconfig="$state_dir/proxy.kubeconfig" --proxy-mode=iptables \
  --cluster-cidr="$pod_network" --hostname-override="$node" --conntrack-max-per-core=0 \
  --bind-address="$node_ip"
watch_over
