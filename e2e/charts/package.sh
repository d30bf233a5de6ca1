#!/usr/bin/env bash
# package.sh DIRECTORY [TIME [SOURCE]]: packages both charts of SOURCE (default: charts/) for Helm, into DIRECTORY. It needs no Helm,
# and the same sources and TIME (seconds since 1970) give the same bytes.
set -euo pipefail
charts=${3:-$(dirname "${BASH_SOURCE[0]}")/../../charts}
for chart in fairlead-operator fairlead; do
  version=$(sed -n 's/^version: //p' "$charts/$chart/Chart.yaml")
  tar -C "$charts" --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --mtime="@${2:-0}" \
    -I 'gzip -n9' -cf "$1/$chart-$version.tgz" "$chart"
  touch -d "@${2:-0}" "$1/$chart-$version.tgz" # `helm push` records this time in the manifest.
done
