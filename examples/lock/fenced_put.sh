#!/usr/bin/env bash
# fenced_put.sh KEY VALUE: a put that succeeds only while the caller's lock is held.
#
#   exclusive.sh report fenced_put.sh /report/state done
#
# The usual mistake is to check the lock and then write: the holder can pause between the two. Here the check and the
# put are one transaction. The lock's key may exist again for a successor, but never with the same create revision.
# An external resource must do the check itself, by rejecting a LOCK_REVISION below the highest that it has received.
set -euo pipefail
[[ $# = 2 && -v LOCK_KEY && -v LOCK_REVISION ]] || { echo "usage: exclusive.sh NAME fenced_put.sh KEY VALUE" >&2; exit 2; }

response=$(jq -n --arg key "$1" --arg value "$2" '{
  compare: [{key: env.LOCK_KEY | @base64, target: "CREATE", result: "EQUAL", create_revision: env.LOCK_REVISION}],
  success: [{request_put: {key: $key | @base64, value: $value | @base64}}]
}' | curl -fsS -m 10 "http://${ENDPOINT:-localhost:2379}/v3/kv/txn" -d @-)
jq -e .succeeded <<<"$response" >/dev/null || { echo "refused: the lock is lost" >&2; exit 1; }
