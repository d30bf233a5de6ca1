#!/usr/bin/env bash
# console.sh TASK [run | pause | stop]: sets the state of a task; without one, shows the progress of its workers.
#
# The console writes the desired state, not a command, so workers that start late or reconnect read the same state. The
# usual mistake is to message each worker: the console must then track all workers and resend missed messages.
set -euo pipefail
task=http://${ENDPOINT:-localhost:2379}/v2/keys/tasks/${1:?usage: console.sh TASK [run | pause | stop]}

case ${2:-} in
  run | pause | stop)
    curl -fsS -m 10 "$task/state" -XPUT -d value="$2" | jq -r '"\(.prevNode.value // "new") -> \(.node.value)"'
    ;;
  '')
    # A recursive get returns a consistent snapshot. Without quorum=true, it may be stale.
    curl -fsS -m 10 "$task?recursive=true&sorted=true&quorum=true" | jq -r '.. | objects | select(.value) | "\(.key) \(.value)"'
    ;;
  *) echo "the state is run, pause or stop, not '$2'" >&2; exit 2 ;;
esac
