#!/bin/bash
# Succeeds if this member can read through a quorum.
set -euo pipefail
# shellcheck source=../libetcd.sh
. "${BASH_SOURCE[0]%/*}/../libetcd.sh"
# shellcheck source=../etcd-env.sh
. "${BASH_SOURCE[0]%/*}/../etcd-env.sh"

client "$(address_of "$ETCD_ADVERTISE_CLIENT_URLS")" endpoint health
