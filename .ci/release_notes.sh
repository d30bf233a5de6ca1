#!/usr/bin/env bash
# release_notes.sh TAG: checks that the tag names the version of the programs and the charts, and prints that section of CHANGELOG.md.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck source=../tools/dev/common.sh
. "$root/tools/dev/common.sh"
# shellcheck source=../tools/dev/image.sh
. "$root/tools/dev/image.sh"

version=$(fairlead_version)
[ "${1:-}" = "v$version" ] || fail "the tag is '${1:-}', but base/version.h has version $version" "the tag must be v$version"
for chart in "$root"/charts/*/Chart.yaml; do
  grep -qxF "version: $version" "$chart" || fail "${chart#"$root/"} does not have version $version"
done
notes=$(awk -v version="$version" '/^## / { inside = ($2 == version); next } inside' "$root/CHANGELOG.md" | sed '/./,$!d')
[ -n "$notes" ] || fail "CHANGELOG.md has no text under the heading '## $version'"
printf '%s\n' "$notes"
