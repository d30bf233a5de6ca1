#!/usr/bin/env bash
# v2ctl_test.sh [NAME]: runs the tests of test_v2ctl.py with etcdctl 3.5. Needs FAIRLEAD_BIN and ETCD_BIN.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/tools/dev/go.sh"
. "$root/e2e/interop/older_etcds.sh"

ETCDCTL35=$(module_dir etcd35)/etcdctl exec python3 -B "$root/e2e/interop/test_v2ctl.py" "$@"
