#!/usr/bin/env bash
# when_notified.sh QUEUE ROUND COMMAND...: starts the command, such as fifo, once the controller gives notice.
#
#   fairleadctl put /queues/QUEUE/notice 7    the controller: rounds up to 7 may start
#
# The notice is an increasing number that is never deleted. The usual mistake is a flag that the controller sets and
# clears: a late worker misses it, and an early worker reads the flag of the previous round.
set -u
[[ $# -ge 3 && $2 =~ ^[0-9]+$ ]] || { echo "usage: when_notified.sh QUEUE ROUND COMMAND..." >&2; exit 2; }
notice=/queues/$1/notice
ctl=(fairleadctl --endpoints "${ENDPOINT:-localhost:2379}")

while :; do
  found=$("${ctl[@]}" get "$notice" -w json) || { sleep 1; continue; }
  read -r revision round < <(jq -r '"\(.header.revision) \(.kvs[0].value // "" | @base64d | tonumber? // 0)"' <<<"$found")
  [ "$round" -ge "$2" ] && exec "${@:3}"
  echo "round $2 waits, the notice is for $round"
  # Read the key again after an event, a compaction or a one-minute timeout.
  read -r < <(exec timeout --foreground 60 "${ctl[@]}" watch "$notice" --rev $((revision + 1)))
  kill $! 2>/dev/null
done
