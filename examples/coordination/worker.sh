#!/usr/bin/env bash
# worker.sh TASK NAME: works while the state set by console.sh is "run", and reports progress in a v2 directory.
#
# The directory has a TTL and expires with its contents, so a dead worker leaves no stale report.
# The usual mistake is to wait without waitIndex, or from the key's modifiedIndex. The first misses changes between the
# get and the wait. The second soon falls out of the 1,000-event history. Wait from the get's X-Etcd-Index plus 1.
set -u
[ $# = 2 ] || { echo "usage: worker.sh TASK NAME" >&2; exit 2; }
task=http://${ENDPOINT:-localhost:2379}/v2/keys/tasks/$1
mine=$task/workers/$2 ttl=${TTL:-30} steps=0

put() { curl -fs -m 10 -o /dev/null -XPUT "$@"; }
report() {
  put "$mine" -d dir=true -d ttl="$ttl" -d prevExist=true -d refresh=true || put "$mine" -d dir=true -d ttl="$ttl"
  # If the directory has just expired, this put recreates it without a TTL, so the key needs its own TTL.
  put "$mine/progress" -d ttl="$ttl" -d value="$state after $steps steps"
}

while :; do
  # The response has an index even if the key does not exist.
  response=$(curl -sS -m 10 "$task/state?quorum=true" -w '%header{x-etcd-index}') || { sleep 1; continue; }
  index=${response##*$'\n'}
  state=$(jq -r '.node.value // "pause"' <<<"${response%$'\n'*}")
  case $state in
    run)
      sleep 0.5 # the work
      steps=$((steps + 1))
      report
      ;;
    stop)
      curl -s -m 10 -o /dev/null "$mine?recursive=true" -XDELETE
      echo "stopped after $steps steps"
      exit
      ;;
    *)
      report
      curl -s -m $(((ttl + 2) / 3)) -o /dev/null "$task/state?wait=true&waitIndex=$((index + 1))"
      ;;
  esac
done
