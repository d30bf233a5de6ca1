#!/usr/bin/env bash
# node_power.sh NODE off|cut|on: simulates the failure and recovery of a node in the test cluster.
#   off: kills its kubelet, containerd and all containers, like a power failure
#   cut: disconnects its network and leaves its processes running
#   on:  restarts or reconnects it
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/tools/dev/go.sh"
. "$root/e2e/kube/net.sh"
. "$root/e2e/kube/nodes.sh"

need_root "simulating a node failure"
name=${1:-}
[ -n "$(node_names)" ] || fail "the Kubernetes test cluster is not running" "./dev e2e kube up --nodes 3 starts one"
[ -n "$name" ] && node_names | has_line -x "$name" || fail "there is no node '$name'" "nodes: $(node_names | paste -sd' ')"
case ${2:-} in
  off)
    touch "$run/$name.off"
    end "$name"
    ;;
  cut) ip link set "fl-$name" down ;;
  on)
    if is_running "$name"; then
      ip link set "fl-$name" up
    else
      export root kube_bin FAIRLEAD_STATE=$state_dir
      kube_bin=${FAIRLEAD_KUBE_BIN:-$(module_dir kubernetes)}
      start_node "$name"
      rm -f "$run/$name.off"
    fi
    ;;
  *) fail "expected off, cut or on, not '${2:-}'" ;;
esac
