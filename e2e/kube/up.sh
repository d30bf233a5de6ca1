#!/usr/bin/env bash
# up.sh [NODES]: a real Kubernetes on this machine, in seconds, without a registry. Can be repeated: a
# cluster that is up stays as it is. Everything it makes is in the state folder; down.sh ends it.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/tools/dev/go.sh"
. "$root/e2e/kube/net.sh"
. "$root/e2e/kube/pki.sh"
. "$root/e2e/kube/configs.sh"
. "$root/e2e/kube/nodes.sh"

kube_bin=${FAIRLEAD_KUBE_BIN:-$(module_dir kubernetes)}
store_program=${store_program:-$root/build/bin/fairlead} # what keeps the API server's objects
coredns_bin=$(module_dir coredns)
cni_plugins=/usr/lib/cni
kubectl() { "$kube_bin/kubectl" --kubeconfig "$admin_kubeconfig" "$@"; }
api_ready() { kubectl get --raw /readyz; }
nodes_ready() {
  [ "$(kubectl get nodes -o jsonpath='{.items[*].status.conditions[?(@.type=="Ready")].status}' | grep -ow True | wc -l)" = "$1" ]
}
dns_ready() { [ "$(kubectl -n kube-system get daemonset coredns -o jsonpath='{.status.numberReady}')" = "$1" ]; }
# is_up: every process runs; a node that node_power.sh switched off is no fault.
is_up() {
  local name
  is_running control && is_running services && [ -n "$(node_names)" ] && api_ready || return 1
  for name in $(node_names); do [ -e "$run/$name.off" ] || is_running "$name" || return 1; done
}

check_machine() {
  need_linux
  need_root "a Kubernetes of our own"
  local p
  for p in containerd runc ip iptables openssl nsenter unshare python3; do need_program "$p"; done
  [ -x $cni_plugins/bridge ] || fail "the CNI plugins are missing" "./dev setup installs containernetworking-plugins"
  unshare --mount --net --pid --fork true 2>/dev/null || fail "cannot create Linux namespaces on this machine" \
    "run it on a machine or virtual machine, or in a privileged container"
  local group
  group=$(find /sys/fs/cgroup -maxdepth 3 -name kubepods -type d 2>/dev/null | sed -n 1p)
  if [ -n "$group" ] && find "$group" -name cgroup.procs -exec cat {} + 2>/dev/null | has_line .; then
    fail "a kubelet runs pods on this machine already (see $group)" "./dev demo --context NAME uses an existing cluster"
  fi
  [ -z "$(ip route show root "$pod_network")$(ip route show root "$service_cidr")" ] || fail \
    "this machine has routes to $pod_network or $service_cidr already" "another cluster may be running here"
}

make_folders() {
  mkdir -p "$state_dir"
  touch "$state_dir/.fairlead-state" # down.sh removes only a folder that has this
  mkdir -p "$run" "$logs" "$state_dir"/{volumes,etcd}
  seq -f 'n%g' "$1" >"$run/nodes"
  chmod 700 "$state_dir/etcd"
  chmod 755 "$state_dir" "$state_dir/volumes"
  local place
  for place in "${covered_places[@]}"; do
    [ -d "$place" ] || echo "$place" >>"$run/made_places"
    mkdir -p "$place"
  done
}

make_network() {
  ip link add "$bridge" type bridge
  ip addr add "$host_ip/24" dev "$bridge"
  ip link set "$bridge" up
  route_pods
}

prepare_node() {
  use_node "$1"
  mkdir -p "$node_dir"/{kubelet,cni,volume-plugins}
  make_cgroup_root
  containerd_config
  kubelet_config
  kubeconfig "$node"
}
# Volumes that belong to one node, as on its own disk: made in advance, bound when a pod is scheduled.
local_volumes() {
  local i
  for i in 1 2 3 4 5 6 7 8; do
    mkdir -p "$node_dir/disks/$i"
    cat <<YAML
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $node-disk-$i}
spec:
  storageClassName: local
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: Retain
  local: {path: $node_dir/disks/$i}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [$node]}]
YAML
  done
}

start_control() {
  export root kube_bin store_program FAIRLEAD_STATE=$state_dir
  etcd_port=$(free_port) etcd_peer_port=$(free_port)
  export etcd_port etcd_peer_port
  in_background control unshare --mount --propagation private --pid --fork --kill-child --mount-proc \
    bash "$root/e2e/kube/control.sh"
}

pause_image() {
  local archive=$cache_dir/pause-1.tar folder
  if [ ! -f "$archive" ]; then
    folder=$(mktemp -d)
    gcc -O2 -static -o "$folder/pause" "$root/e2e/kube/pause.c"
    python3 "$root/packaging/image/mkimage.py" --name localhost/pause:1 --root "$folder" --out "$archive" \
      --user 65532 --entrypoint '["/pause"]'
    rm -rf "$folder"
  fi
  import_image "$archive"
}
coredns_image() {
  local archive=$coredns_bin/coredns.tar folder
  if [ ! -f "$archive" ]; then
    folder=$(mktemp -d)
    cp "$coredns_bin/coredns" "$folder/"
    python3 "$root/packaging/image/mkimage.py" --name localhost/coredns:dev --root "$folder" --out "$archive" \
      --user 65532 --entrypoint '["/coredns"]'
    rm -rf "$folder"
  fi
  import_image "$archive"
}

explain_and_fail() {
  note "supervisor: $(cat "$logs/supervisor.log" 2>/dev/null || echo 'no output')"
  fail "$1" "logs are in $logs"
}

count=${1:-}
if is_up >/dev/null 2>&1; then
  up=$(node_names | wc -l)
  [ "${count:-$up}" = "$up" ] || fail "a $up-node Kubernetes is already running; requested nodes: $count" "stop it with ./dev e2e kube down"
  note "Kubernetes is already running"
  exit 0
fi
count=${count:-1}
"$root/e2e/kube/down.sh" >/dev/null
check_machine
begin=$SECONDS
make_folders "$count"
make_pki
for name in admin controller-manager scheduler proxy; do kubeconfig "$name"; done
for name in $(node_names); do prepare_node "$name"; done
make_network
if [ -n "${FAIRLEAD_KUBEADM:-}" ]; then
  export root kube_bin FAIRLEAD_STATE=$state_dir
  for name in $(node_names); do
    start_node "$name"
    wait_for 300 "containerd" ctr -a "$containerd_socket" version || explain_and_fail "containerd of $name did not start"
  done
  pause_image
  exit 0
fi
start_control
start_services
for name in $(node_names); do start_node "$name"; done
wait_for 300 "the API server" api_ready || explain_and_fail "the API server did not start"
note "API server ready after $((SECONDS - begin)) s"
for name in $(node_names); do
  use_node "$name"
  wait_for 300 "containerd" ctr -a "$containerd_socket" version || explain_and_fail "containerd of $name did not start"
  local_volumes
done | kubectl apply -f "$root/e2e/kube/addons.yaml" -f - >/dev/null
pause_image
coredns_image
wait_for 300 "the nodes" nodes_ready "$count" || explain_and_fail "not all nodes became Ready"
note "all nodes ready after $((SECONDS - begin)) s"
wait_for 300 "cluster DNS" dns_ready "$count" || explain_and_fail "cluster DNS did not become ready"
note "cluster DNS ready after $((SECONDS - begin)) s"
