#!/usr/bin/env bash
# when_count.sh QUEUE wait COUNT COMMAND...: starts the command, such as fifo, once COUNT parts are ready.
# when_count.sh QUEUE ready PART: marks a part as ready.
#
# The count is the version of the condition key, which each put increments. The usual mistake is to get a number, add 1
# and put it, which loses concurrent updates. Another is to retry a put that timed out and count it twice, so each part
# also creates its own key in the same transaction. Delete /queues/QUEUE/ to reset the count.
set -u
[[ ($# = 3 && $2 = ready && $1$3 =~ ^[[:alnum:]._-]+$) || ($# -ge 4 && $2 = wait && $3 =~ ^[0-9]+$) ]] ||
  { echo "usage: when_count.sh QUEUE wait COUNT COMMAND... | when_count.sh QUEUE ready PART" >&2; exit 2; }
condition=/queues/$1/condition
ctl=(fairleadctl --endpoints "${ENDPOINT:-localhost:2379}")

if [ "$2" = ready ]; then
  until "${ctl[@]}" txn >/dev/null <<END; do sleep 1; done
version("/queues/$1/ready/$3") = "0"

put /queues/$1/ready/$3 yes
put $condition -- $3


END
  exit
fi

while :; do
  found=$("${ctl[@]}" get "$condition" -w json) || { sleep 1; continue; }
  read -r revision count < <(jq -r '"\(.header.revision) \(.kvs[0].version // 0)"' <<<"$found")
  echo "$count of $3 are ready"
  [ "$count" -lt "$3" ] || exec "${@:4}"
  read -r < <(exec timeout --foreground 60 "${ctl[@]}" watch "$condition" --rev $((revision + 1)))
  kill $! 2>/dev/null
done
