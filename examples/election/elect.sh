#!/usr/bin/env bash
# elect.sh NAME: the first candidate becomes leader. The others register as followers and wait to take over.
#
# The leader's key has a TTL of 60 s and is refreshed every 30 s. Each candidate needs a unique name.
# The usual mistake is a refresh without prevValue: a leader that was paused then overwrites or refreshes its
# successor's key and keeps acting as leader. Here a leader steps down as soon as a refresh fails, before the key
# expires. A paused leader cannot step down in time; share.py shows how to fence its writes.
set -u
me=${1:?usage: elect.sh NAME} ttl=${TTL:-60} role=
keys=http://${ENDPOINT:-localhost:2379}/v2/keys/election

call() { curl -fs -m $(((ttl + 5) / 6)) -o /dev/null "$@"; }
become() { [ "$role" = "$1" ] || echo "$1"; role=$1; }
# Runs the command in the background, so that signals are handled immediately.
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
  response=$(curl -fs -m 10 "$keys/leader?quorum=true" -w '%header{x-etcd-index}') || { pause sleep 1; continue; }
  leader=$(jq -r .node.value <<<"${response%$'\n'*}")
  [ "$leader" != "$me" ] || { pause sleep 1; continue; } # A request or its response was lost.
  become "follower of $leader"
  # Check again when the key changes, or after 30 s. A refresh does not notify watchers.
  pause curl -m $((ttl / 2)) "$keys/leader?wait=true&waitIndex=$((${response##*$'\n'} + 1))"
done
