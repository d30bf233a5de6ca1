#!/usr/bin/env bash
# exclusive.sh NAME COMMAND...: runs the command while it holds a lock. `fairleadctl lock` is the ready-made form.
#
# A transaction creates the key if there is none. The key has a lease, so the lock of a dead holder ends by itself.
# The usual mistake is to believe that the holder is alone. One that pauses beyond the TTL wakes up beside its
# successor. So the command gets LOCK_KEY and LOCK_REVISION, which grows with each holder: see fenced_put.sh.
# Each release wakes all waiters, and any of them may win. For many waiters, ordered.go is better.
set -u
[ $# -ge 2 ] || { echo "usage: exclusive.sh NAME COMMAND..." >&2; exit 2; }
export LOCK_KEY=/locks/$1 LOCK_REVISION
shift
url=http://${ENDPOINT:-localhost:2379}/v3 ttl=${TTL:-15} key=$(printf %s "$LOCK_KEY" | base64 -w0) lease=0
beat=$((ttl / 5))
[ $beat -ge 1 ] || { echo "TTL must be at least 5" >&2; exit 2; }

call() { curl -fsS -m $beat "$url/$1" -d "$2"; }
# Prints the TTL: 0 if the lease is gone, nothing without an answer. 64-bit numbers are strings in this JSON.
renew() { call lease/keepalive "{\"ID\": \"$lease\"}" | jq -r 'select(.result).result.TTL // 0'; }
# Revoke the lease; never delete the key, which may be the successor's by now.
trap 'for job in $(jobs -p); do kill "$job" 2>/dev/null; done; wait; call lease/revoke "{\"ID\": \"$lease\"}" &>/dev/null' EXIT

while :; do
  renewed=$SECONDS
  case $(renew) in
    0) lease=$(call lease/grant "{\"TTL\": $ttl}" | jq -r .ID); lease=${lease:-0}; continue ;;
    '') sleep 1; continue ;;
  esac
  # Both branches read the key. Its lease tells whose it is, also if an earlier answer got lost.
  get="{\"request_range\": {\"key\": \"$key\"}}"
  put="{\"request_put\": {\"key\": \"$key\", \"lease\": \"$lease\"}}"
  absent="{\"key\": \"$key\", \"target\": \"CREATE\", \"create_revision\": 0}"
  answer=$(call kv/txn "{\"compare\": [$absent], \"success\": [$put, $get], \"failure\": [$get]}") || { sleep 1; continue; }
  read -r revision owner LOCK_REVISION < <(jq -r \
    '[.header.revision, (.responses[-1].response_range.kvs[0] | .lease, .create_revision)] | join(" ")' <<<"$answer")
  [ "$owner" != "$lease" ] || break
  # The first line says that the watch is created. The second is an event, or a compaction.
  { read -r && read -r; } < <(exec curl -sN -m $beat "$url/watch" \
    -d "{\"create_request\": {\"key\": \"$key\", \"start_revision\": $((revision + 1))}}")
  kill $! 2>/dev/null
done

"$@" <&0 &
command=$!
# Heartbeats. Without answers, end the command before the lease can expire.
while sleep $beat &>/dev/null && kill -0 $command 2>/dev/null; do
  asked=$SECONDS
  case $(renew) in
    0) renewed=-$ttl ;;
    ?*) renewed=$asked ;;
  esac
  ((SECONDS - renewed < ttl - 2 * beat)) || { echo "lock lost" >&2; kill $command; break; }
done &
wait $command
