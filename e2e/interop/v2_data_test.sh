#!/usr/bin/env bash
# v2_data_test.sh [NAME]: runs the tests of test_v2_data.py with etcd 3.4 to 3.6. Needs FAIRLEAD_BIN and ETCD_BIN.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/tools/dev/go.sh"
. "$root/e2e/interop/older_etcds.sh"

V2_ETCD34=${etcds[3.4]} V2_ETCD35=${etcds[3.5]} V2_ETCD36=${etcds[3.6]} exec python3 -B "$root/e2e/interop/test_v2_data.py" "$@"
