#!/usr/bin/env bash
# heartbeat.sh NAME: reports that a host is alive by refreshing a key with a TTL of 30 s.
#
# A 10 s interval tolerates one lost heartbeat. refresh=true renews the TTL without an event. The usual mistake is a
# plain put: each heartbeat of each host is then an event for each observer. A refresh fails if the key has expired,
# and the host creates it again. A host that stops on purpose deletes its key, so that it is not reported as vanished.
set -u
key=http://${ENDPOINT:-localhost:2379}/v2/keys/alive/${1:?usage: heartbeat.sh NAME} ttl=${TTL:-30}
interval=$(((ttl + 2) / 3))

call() { curl -fs -m $interval -o /dev/null "$key" "$@"; }
trap 'for job in $(jobs -p); do kill "$job" 2>/dev/null; done; call -XDELETE; exit' INT TERM

while :; do
  sleep $interval & # Sleep concurrently, so that a slow request does not delay the next.
  call -XPUT -d ttl="$ttl" -d refresh=true -d prevExist=true || call -XPUT -d ttl="$ttl" -d value="$HOSTNAME" ||
    echo "the heartbeat failed" >&2
  wait $!
done
