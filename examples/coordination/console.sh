#!/usr/bin/env bash
# console.sh TASK [run | pause | stop]: sets the state of a task; without one, shows the progress of its workers.
#
# The console writes what it wants, not a command. A worker that starts later or was cut off reads the same state.
# The usual mistake is a message to each worker: the console must then know them all, and repeat what they missed.
set -euo pipefail
task=http://${ENDPOINT:-localhost:2379}/v2/keys/tasks/${1:?usage: console.sh TASK [run | pause | stop]}

case ${2:-} in
  run | pause | stop)
    curl -fsS -m 10 "$task/state" -XPUT -d value="$2" | jq -r '"\(.prevNode.value // "new") -> \(.node.value)"'
    ;;
  '')
    # One recursive get is one moment's view. Without quorum=true a member may answer with an older one.
    curl -fsS -m 10 "$task?recursive=true&sorted=true&quorum=true" | jq -r '.. | objects | select(.value) | "\(.key) \(.value)"'
    ;;
  *) echo "the state is run, pause or stop, not '$2'" >&2; exit 2 ;;
esac
