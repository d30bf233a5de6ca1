#!/usr/bin/env bash
# exclusive.sh NAME COMMAND...: runs the command while holding a lock, like `fairleadctl lock`.
#
# A transaction creates the key if it is absent. The key has a lease, so the lock is released if its holder dies.
# The usual mistake is to assume mutual exclusion: a holder that pauses beyond the TTL runs concurrently with its
# successor. The command therefore gets LOCK_KEY and LOCK_REVISION, an increasing fencing token: see fenced_put.sh.
# Each release wakes all waiters, and any of them may win. For many waiters, ordered.go is better.
set -u
[ $# -ge 2 ] || { echo "usage: exclusive.sh NAME COMMAND..." >&2; exit 2; }
export LOCK_KEY=/locks/$1 LOCK_REVISION
shift
url=http://${ENDPOINT:-localhost:2379}/v3 ttl=${TTL:-15} key=$(printf %s "$LOCK_KEY" | base64 -w0) lease=0
interval=$((ttl / 5))
[ $interval -ge 1 ] || { echo "TTL must be at least 5" >&2; exit 2; }

call() { curl -fsS -m $interval "$url/$1" -d "$2"; }
# Prints the TTL, 0 if the lease has expired, or nothing if the request fails. The gateway quotes 64-bit integers.
renew() { call lease/keepalive "{\"ID\": \"$lease\"}" | jq -r 'select(.result).result.TTL // 0'; }
# Revoke the lease; never delete the key, which may be the successor's by now.
trap 'for job in $(jobs -p); do kill "$job" 2>/dev/null; done; wait; call lease/revoke "{\"ID\": \"$lease\"}" &>/dev/null' EXIT

while :; do
  renewed=$SECONDS
  case $(renew) in
    0) lease=$(call lease/grant "{\"TTL\": $ttl}" | jq -r .ID); lease=${lease:-0}; continue ;;
    '') sleep 1; continue ;;
  esac
  # Both branches read the key. Its lease identifies the holder, even if an earlier response was lost.
  get="{\"request_range\": {\"key\": \"$key\"}}"
  put="{\"request_put\": {\"key\": \"$key\", \"lease\": \"$lease\"}}"
  absent="{\"key\": \"$key\", \"target\": \"CREATE\", \"create_revision\": 0}"
  response=$(call kv/txn "{\"compare\": [$absent], \"success\": [$put, $get], \"failure\": [$get]}") || { sleep 1; continue; }
  read -r revision owner LOCK_REVISION < <(jq -r \
    '[.header.revision, (.responses[-1].response_range.kvs[0] | .lease, .create_revision)] | join(" ")' <<<"$response")
  [ "$owner" != "$lease" ] || break
  # The first line confirms that the watch was created. The second reports an event or a compaction.
  { read -r && read -r; } < <(exec curl -sN -m $interval "$url/watch" \
    -d "{\"create_request\": {\"key\": \"$key\", \"start_revision\": $((revision + 1))}}")
  kill $! 2>/dev/null
done

"$@" <&0 &
command=$!
# Renew the lease. If renewals fail, terminate the command before the lease can expire.
while sleep $interval &>/dev/null && kill -0 $command 2>/dev/null; do
  sent_at=$SECONDS
  case $(renew) in
    0) renewed=-$ttl ;;
    ?*) renewed=$sent_at ;;
  esac
  ((SECONDS - renewed < ttl - 2 * interval)) || { echo "lock lost" >&2; kill $command; break; }
done &
wait $command
