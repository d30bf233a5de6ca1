# Names and addresses of our Kubernetes. Sourced by the scripts here and by those in tools/dev that use it.

bridge=br-fairlead
host_ip=10.78.0.1      # our end of the bridge; the API server listens here and nowhere else
services_ip=10.78.0.99 # leads this machine to services, whichever node is away
pod_network=10.244.0.0/16
service_cidr=10.96.0.0/16
api_service_ip=10.96.0.1
dns_ip=10.96.0.10
api_url=https://$host_ip:6443
nodes_max=9 # one digit in names and addresses

# Where everything of a running cluster is.
pki=$state_dir/pki
run=$state_dir/run
logs=$state_dir/log
admin_kubeconfig=$state_dir/admin.kubeconfig

# use_node NAME: the names and addresses of this node (n1, n2, ...). The first one is set when a script begins.
use_node() {
  local number=${1#n}
  node=$1
  node_dir=$state_dir/$node
  node_ip=10.78.0.$((number + 1))
  pod_cidr=10.244.$number.0/24
  zone=$(cut -c $(((number - 1) % 3 + 1)) <<<abc)
  # The node's socket has to be reachable by a short path.
  containerd_socket=$node_dir/containerd.sock
}
use_node n1
# The nodes that up.sh made, also those that are off.
node_names() { cat "$run/nodes" 2>/dev/null; }

# route_pods [OWN_ADDRESS]: to the pods of every node but the one with this address.
route_pods() {
  local name
  for name in $(node_names); do
    (use_node "$name" && { [ "$node_ip" = "${1:-}" ] || ip route replace "$pod_cidr" via "$node_ip"; })
  done
}

# import_image ARCHIVE: into every node that runs.
import_image() {
  local name
  for name in $(node_names); do
    ! is_running "$name" || ctr -a "$state_dir/$name/containerd.sock" -n k8s.io images import "$1" >/dev/null || return 1
  done
}

# Places that container runtimes and kubelet have compiled in; node.sh covers them for itself alone.
covered_places=(/run/containerd /var/lib/cni /var/lib/kubelet /var/log/pods /var/log/containers /tmp/hostpath_pv)
# With FAIRLEAD_KUBEADM set, there is no control plane, and the nodes wait for kubeadm.
[ -z "${FAIRLEAD_KUBEADM:-}" ] || covered_places+=(/etc/kubernetes /var/lib/etcd)

# Processes that outlive a script are recorded by ID and start time, so that no other process, which
# happens to have got the same ID later, is ever ended in their place.
start_time() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d' ' -f20; }
# in_background NAME COMMAND...: one of a name; what a run that failed left behind is ended first.
in_background() {
  local name=$1
  shift
  end "$name"
  setsid "$@" >"$logs/$name.log" 2>&1 </dev/null &
  echo "$! $(start_time $!)" >"$run/$name.pid"
}
# is_running NAME: true if the recorded process still is the one that was started.
is_running() {
  local pid started
  read -r pid started 2>/dev/null <"$run/$1.pid" || return 1
  [ -n "$started" ] && [ "$(start_time "$pid")" = "$started" ]
}
# anything_runs: false also where a demo was up when the machine went down.
anything_runs() {
  local file
  for file in "$run"/*.pid; do
    ! is_running "$(basename "$file" .pid)" || return 0
  done
  return 1
}
# end NAME [SIGNAL]: the process and its children (in_background made a process group of them).
end() {
  local pid
  if is_running "$1"; then
    read -r pid _ <"$run/$1.pid"
    kill -s "${2:-KILL}" -- "-$pid" 2>/dev/null || true
    wait_for 20 "the end of $1" not is_running "$1" || true
  fi
  rm -f "$run/$1.pid"
}
not() { ! "$@"; }
