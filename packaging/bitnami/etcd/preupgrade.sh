#!/bin/bash
# Chart 12 calls this before an upgrade. It removes the members that the upgrade is about to scale away.
set -euo pipefail
# shellcheck source=../libetcd.sh
. "${BASH_SOURCE[0]%/*}/../libetcd.sh"
# shellcheck source=../etcd-env.sh
. "${BASH_SOURCE[0]%/*}/../etcd-env.sh"

[ -n "${ETCD_INITIAL_CLUSTER:-}" ] || fail "ETCD_INITIAL_CLUSTER must list the members that are to stay"
sleep "${ETCD_PREUPGRADE_START_DELAY:-0}"

# Some versions of the chart list client URLs in this job. Others list peer URLs, on which only etcd serves clients.
endpoints=
IFS=, read -ra entries <<<"$ETCD_INITIAL_CLUSTER"
for entry in "${entries[@]}"; do
  address=$(address_of "${entry#*=}")
  endpoints+=${endpoints:+,}${address/%:2380/:$(client_port)}
done

read_members "$endpoints" || fail "cannot list the members. If this upgrade does not scale down, you can skip this check with --no-hooks"
obsolete=()
for member in "${members[@]}"; do
  IFS='|' read -r id name peer_urls _ <<<"$member"
  address=$(address_of "$peer_urls")
  [[ ,$ETCD_INITIAL_CLUSTER == *",$name="* || ,$endpoints == *",${address%:*}:"* ]] || obsolete+=("$id")
done
[ ${#obsolete[@]} -lt ${#members[@]} ] || fail "ETCD_INITIAL_CLUSTER names none of the current members, so none is removed"

for id in "${obsolete[@]}"; do
  # A removal can fail for a few seconds after the previous one.
  for attempt in {1..10}; do
    read_members "$endpoints" && [[ " ${members[*]}" != *" $id|"* ]] && break
    [ "$attempt" -lt 10 ] || fail "cannot remove member $id"
    client "$endpoints" member remove "$id" || sleep 2
  done
done
log "Members removed: ${#obsolete[@]}"
