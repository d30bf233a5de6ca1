#!/bin/bash
# Saves a snapshot from the first healthy member, and removes old snapshots.
set -euo pipefail
# shellcheck source=../libetcd.sh
. "${BASH_SOURCE[0]%/*}/../libetcd.sh"
# shellcheck source=../etcd-env.sh
. "${BASH_SOURCE[0]%/*}/../etcd-env.sh"

keep=${ETCD_SNAPSHOT_HISTORY_LIMIT:-1}
[[ $keep =~ ^[0-9]+$ ]] || fail "ETCD_SNAPSHOT_HISTORY_LIMIT must be a whole number"
candidates=("$(address_of "$ETCD_ADVERTISE_CLIENT_URLS")")
if [ -n "${MY_STS_NAME:-}" ] && [ -n "${ETCD_CLUSTER_DOMAIN:-}" ]; then
  candidates=("$MY_STS_NAME-"{0..8}".$ETCD_CLUSTER_DOMAIN:$(client_port)")
fi
IFS=, read -ra endpoints <<<"$(listening "${candidates[@]}")"

mkdir -p "$ETCD_SNAPSHOTS_DIR"
for endpoint in "${endpoints[@]}"; do
  file=$ETCD_SNAPSHOTS_DIR/db-$(date -u +%F_%H-%M)
  client "$endpoint" endpoint health && client "$endpoint" snapshot save "$file" || continue
  # As in Bitnami's image, the limit counts the snapshots before this one.
  earlier=()
  for other in "$ETCD_SNAPSHOTS_DIR"/db-????-??-??_??-??; do [ "$other" = "$file" ] || earlier+=("$other"); done
  for ((i = 0; i < ${#earlier[@]} - keep; i++)); do rm -- "${earlier[i]}"; done
  exit 0
done
fail "no member has delivered a snapshot"
