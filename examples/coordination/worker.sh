#!/usr/bin/env bash
# worker.sh TASK NAME: works while console.sh says "run", and reports its progress in a temporary directory.
#
# The directory has a TTL, and takes all that is in it along: a dead worker leaves no report behind.
# The usual mistake is to wait without waitIndex, or from the key's modifiedIndex. The first misses a change between
# get and wait. The second soon is older than the history of 1,000 events. Wait from the get's X-Etcd-Index plus 1.
set -u
[ $# = 2 ] || { echo "usage: worker.sh TASK NAME" >&2; exit 2; }
task=http://${ENDPOINT:-localhost:2379}/v2/keys/tasks/$1
mine=$task/workers/$2 ttl=${TTL:-30} steps=0

put() { curl -fs -m 10 -o /dev/null -XPUT "$@"; }
report() {
  put "$mine" -d dir=true -d ttl="$ttl" -d prevExist=true -d refresh=true || put "$mine" -d dir=true -d ttl="$ttl"
  # If the directory expires just now, this put makes one without a TTL. So the key has a TTL too.
  put "$mine/progress" -d ttl="$ttl" -d value="$state after $steps steps"
}

while :; do
  # A missing key is an answer too, and has an index.
  answer=$(curl -sS -m 10 "$task/state?quorum=true" -w '%header{x-etcd-index}') || { sleep 1; continue; }
  index=${answer##*$'\n'}
  state=$(jq -r '.node.value // "pause"' <<<"${answer%$'\n'*}")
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
