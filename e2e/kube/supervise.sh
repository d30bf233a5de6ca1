# Sourced by control.sh, node.sh and services.sh, each of which is process 1 of a PID namespace of its own: when
# that process is killed, the kernel kills all others in it. That is how down.sh misses nothing.

# start NAME COMMAND...: runs it with its log in the log folder.
start() {
  local name=$1
  shift
  "$@" >"$logs/$name.log" 2>&1 </dev/null &
  names[$!]=$name
}

# watch_over: waits for ever; a component that ends is named, and then everything ends, so that the
# demo never goes on with half a cluster. Reaps what is orphaned, as process 1 must.
watch_over() {
  local pid code
  while true; do
    pid='' code=0
    wait -n -p pid || code=$?
    if [ -n "${pid:-}" ] && [ -n "${names[$pid]:-}" ]; then
      echo "${names[$pid]} exited with code $code; its log is $logs/${names[$pid]}.log" >>"$logs/supervisor.log"
      exit 1
    fi
    [ -n "${pid:-}" ] || sleep 1
  done
}
declare -A names

# join_network ADDRESS: sets up the cable that nodes.sh plugs in, with routes to the pods of all nodes.
join_network() {
  wait_for 60 "the network link" ip link show eth0
  ip link set lo up
  ip addr replace "$1/24" dev eth0
  ip link set eth0 up
  ip route replace default via "$host_ip"
  echo 1 >/proc/sys/net/ipv4/ip_forward
  route_pods "$1"
}
