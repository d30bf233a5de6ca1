#!/usr/bin/env bash
# when_task.sh QUEUE JOB COMMAND...: starts the command, such as fifo, once the given job is in the queue.
#
# Get the key; if it is missing, watch it from the next revision. The usual mistake is to poll, which misses a job that
# is added and taken by another worker between two gets. A watch delivers every event.
# After a lost connection the watch begins at the same revision. Only a compaction forces a new get.
set -u
[ $# -ge 3 ] || { echo "usage: when_task.sh QUEUE JOB COMMAND..." >&2; exit 2; }
url=http://${ENDPOINT:-localhost:2379}/v3
key=$(printf %s "/queues/$1/jobs/$2" | base64 -w0) # The JSON gateway takes bytes in base64.
revision=

while :; do
  if [ -z "$revision" ]; then
    found=$(curl -fsS -m 10 "$url/kv/range" -d "{\"key\": \"$key\"}") || { sleep 1; continue; }
    jq -e .kvs <<<"$found" >/dev/null && break
    revision=$(jq -r .header.revision <<<"$found")
    echo "waiting for $2"
  fi
  # Each response is one line. The first only confirms that the watch was created.
  exec 3< <(exec curl -sN -m 60 "$url/watch" \
    -d "{\"create_request\": {\"key\": \"$key\", \"start_revision\": $((revision + 1))}}")
  response=$(grep -m1 -E '"(events|canceled)"' <&3)
  kill $! 2>/dev/null
  exec 3<&-
  case $response in
    *'"events"'*) break ;;
    *'"canceled"'*) revision= ;;
    *) sleep 1 ;;
  esac
done
exec "${@:3}"
