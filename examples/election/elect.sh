#!/usr/bin/env bash
# elect.sh NAME: the first to come leads. The others follow, announce themselves, and take over when its key goes.
#
# The leader's key has a TTL of 60 s and is refreshed every 30 s. Each candidate needs a name of its own.
# The usual mistake is a refresh without prevValue: a leader that was paused then overwrites its successor, or keeps
# that one's key alive and believes it leads. A leader whose refresh fails steps down at once, before the key expires.
# During a pause it still believes it leads. share.py shows how to make its writes fail then.
set -u
me=${1:?usage: elect.sh NAME} ttl=${TTL:-60} role=
keys=http://${ENDPOINT:-localhost:2379}/v2/keys/election

call() { curl -fs -m $(((ttl + 5) / 6)) -o /dev/null "$@"; }
become() { [ "$role" = "$1" ] || echo "$1"; role=$1; }
# In the background, so that a signal need not wait for it.
pause() { "$@" &>/dev/null & wait $!; }
leave() {
  for job in $(jobs -p); do kill "$job" 2>/dev/null; done
  become stopped
  call "$keys/leader?prevValue=$me" -XDELETE # Followers need not wait for the TTL.
  call "$keys/followers/$me" -XDELETE
  exit 0
}
trap leave INT TERM

while :; do
  if call "$keys/leader" -XPUT -d prevValue="$me" -d ttl="$ttl" -d refresh=true ||
    call "$keys/leader" -XPUT -d prevExist=false -d ttl="$ttl" -d value="$me"; then
    [ "$role" = leader ] || call "$keys/followers/$me" -XDELETE
    become leader
    pause sleep $((ttl / 2))
    continue
  fi
  [ "$role" != leader ] || become candidate
  call "$keys/followers/$me" -XPUT -d ttl="$ttl" -d value="$me"
  answer=$(curl -fs -m 10 "$keys/leader?quorum=true" -w '%header{x-etcd-index}') || { pause sleep 1; continue; }
  leader=$(jq -r .node.value <<<"${answer%$'\n'*}")
  [ "$leader" != "$me" ] || { pause sleep 1; continue; } # Only a call or its answer got lost.
  become "follower of $leader"
  # Check again when the key changes, or after 30 s. A refresh is no change, and wakes nobody.
  pause curl -m $((ttl / 2)) "$keys/leader?wait=true&waitIndex=$((${answer##*$'\n'} + 1))"
done
