# Functions that start nodes. Sourced by up.sh and node_power.sh.

# attach_to_bridge NAME ADDRESS: creates a veth pair from the bridge to eth0 in the network namespace of process NAME.
attach_to_bridge() {
  local unshare_pid child last=${2##*.}
  read -r unshare_pid _ <"$run/$1.pid"
  wait_for 60 "the first process of $1" pgrep -P "$unshare_pid"
  child=$(pgrep -P "$unshare_pid" | sed -n 1p)
  wait_for 60 "the network namespace of $1" not test /proc/self/ns/net -ef "/proc/$child/ns/net"
  # Use a fixed MAC address, because ARP caches keep it for minutes.
  ip link del "fl-$1" 2>/dev/null || true
  ip link add "fl-$1" type veth peer name eth0 address "02:fa:00:00:00:$(printf %02x "$last")" netns "$child"
  ip link set "fl-$1" master "$bridge" up
}

# Clears the state that a reboot would lose, then starts the node.
start_node() {
  use_node "$1"
  rm -rf --one-file-system "$node_dir/containerd-state" "$node_dir/ipam"
  in_background "$node" unshare --mount --propagation private --net --uts --pid --fork --kill-child --mount-proc \
    env "node=$node" bash "$root/e2e/kube/node.sh"
  attach_to_bridge "$node" "$node_ip"
}

# Routes Service addresses from the host through a dedicated kube-proxy.
start_services() {
  in_background services unshare --mount --propagation private --net --pid --fork --kill-child --mount-proc \
    bash "$root/e2e/kube/services.sh"
  attach_to_bridge services "$services_ip"
  ip route add "$service_cidr" via "$services_ip"
}
