#!/usr/bin/env bash
# observer.sh: reports hosts running heartbeat.sh that appeared, left (deleted their key) or vanished (expired).
#
# A wait returns one event. The usual mistake is to wait again without waitIndex: of two hosts that vanish together,
# one goes unreported. The history has 1,000 events, heartbeats included; an older index gets error 401. Then list
# again and compare with the previous list. v2 TTLs elapse while the cluster is down, so a long outage expires all keys.
set -u
alive=http://${ENDPOINT:-localhost:2379}/v2/keys/alive
declare -A known=()
index=

appeared() { [ -n "${known[$1]:-}" ] || echo "appeared $1"; known[$1]=1; }
gone() { [ -z "${known[$2]:-}" ] || echo "$1 $2"; unset 'known[$2]'; }

list() {
  local response names name
  response=$(curl -sS -m 10 "$alive?quorum=true" -w '%header{x-etcd-index}') || return
  # Error 100 (key not found) means that there are no hosts. After any other error, their state is unknown.
  jq -e '.node or .errorCode == 100' <<<"${response%$'\n'*}" >/dev/null || return
  names=$(jq -r '.node.nodes[]?.key | ltrimstr("/alive/")' <<<"${response%$'\n'*}")
  for name in "${!known[@]}"; do grep -qxF -- "$name" <<<"$names" || gone vanished "$name"; done
  while read -r name; do [ -z "$name" ] || appeared "$name"; done <<<"$names"
  index=${response##*$'\n'}
}

while :; do
  [ -n "$index" ] || list || { sleep 1; continue; }
  event=$(curl -s -m 60 "$alive?wait=true&recursive=true&waitIndex=$((index + 1))")
  [ -n "$event" ] || { sleep 1; continue; } # After a timeout or restart, the index is still valid.
  read -r action index name < <(jq -r '"\(.action) \(.node.modifiedIndex) \(.node.key | ltrimstr("/alive/"))"' <<<"$event")
  case $action:$name in
    null:* | *:/alive) index= ;; # an error, or the whole directory
    expire:*) gone vanished "$name" ;;
    delete:*) gone left "$name" ;;
    *) appeared "$name" ;;
  esac
done
