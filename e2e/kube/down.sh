#!/usr/bin/env bash
# down.sh: ends the Kubernetes of up.sh, and only that, by the process IDs that up.sh recorded. Can be repeated.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/e2e/kube/net.sh"

[ -e "$state_dir/.fairlead-state" ] || {
  note "Kubernetes is not running"
  exit 0
}
need_root "ending the demo"

# Whatever else the demo left running (a load, Prometheus), then nodes and control plane: each is
# process 1 of its own PID namespace, and everything inside ends with it.
for file in "$run"/*.pid; do
  [ -e "$file" ] || continue
  name=$(basename "$file" .pid)
  case $name in n[0-9] | services | control) ;; *) end "$name" TERM ;; esac
done
for name in $(node_names) services control; do end "$name" & done
wait

# The network links go with their namespaces, the routes with the bridge.
for name in $(node_names) services; do ip link del "fl-$name" 2>/dev/null || true; done
ip link del "$bridge" 2>/dev/null || true

# Control groups of the pods, deepest first. They are empty: all pods have ended.
find /sys/fs/cgroup -depth -type d \( -path '*/kubepods' -o -path '*/kubepods/*' -o -name 'fairlead-n[0-9]' \) \
  -exec rmdir {} \; 2>/dev/null || true

if [ -f "$run/made_places" ]; then
  sort -r "$run/made_places" | while read -r place; do rmdir "$place" 2>/dev/null || true; done
fi
rm -rf --one-file-system "$state_dir"
note "Kubernetes was stopped and its state removed"
