#!/usr/bin/env bash
# observer.sh: reports who of heartbeat.sh appeared, who left, and who vanished.
#
# A wait returns one event. The usual mistake is to wait again without waitIndex: of two hosts that vanish together,
# one goes unreported. The history has 1,000 events, heartbeats included; an older index gets error 401. Then list
# again and compare with what you knew. TTLs of v2 pass while the cluster is down: after a long outage, all vanish.
set -u
alive=http://${ENDPOINT:-localhost:2379}/v2/keys/alive
declare -A known=()
index=

appeared() { [ -n "${known[$1]:-}" ] || echo "appeared $1"; known[$1]=1; }
gone() { [ -z "${known[$2]:-}" ] || echo "$1 $2"; unset 'known[$2]'; }

list() {
  local answer names name
  answer=$(curl -sS -m 10 "$alive?quorum=true" -w '%header{x-etcd-index}') || return
  # Error 100, no such directory, is an empty list. Any other error says nothing about the hosts.
  jq -e '.node or .errorCode == 100' <<<"${answer%$'\n'*}" >/dev/null || return
  names=$(jq -r '.node.nodes[]?.key | ltrimstr("/alive/")' <<<"${answer%$'\n'*}")
  for name in "${!known[@]}"; do grep -qxF -- "$name" <<<"$names" || gone vanished "$name"; done
  while read -r name; do [ -z "$name" ] || appeared "$name"; done <<<"$names"
  index=${answer##*$'\n'}
}

while :; do
  [ -n "$index" ] || list || { sleep 1; continue; }
  event=$(curl -s -m 60 "$alive?wait=true&recursive=true&waitIndex=$((index + 1))")
  [ -n "$event" ] || { sleep 1; continue; } # A timeout or a restart: the index is still good.
  read -r action index name < <(jq -r '"\(.action) \(.node.modifiedIndex) \(.node.key | ltrimstr("/alive/"))"' <<<"$event")
  case $action:$name in
    null:* | *:/alive) index= ;; # an error, or the whole directory
    expire:*) gone vanished "$name" ;;
    delete:*) gone left "$name" ;;
    *) appeared "$name" ;;
  esac
done
