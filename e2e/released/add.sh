#!/usr/bin/env bash
# add.sh COMMIT: builds a release from git and stores sample data and its public interface in e2e/released/COMMIT/.
# Run it once for each release. All later builds are compared with the result.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=../../tools/dev/common.sh
. "$root/tools/dev/common.sh"
# shellcheck source=../../tools/dev/release.sh
. "$root/tools/dev/release.sh"

commit=${1:?add.sh COMMIT}
out=$root/e2e/released/$commit
prepare test released
release_programs "$commit" fairlead fairleadctl
say "Data of $commit"
"$root/e2e/released/make.py" "$(release_bin_dir "$commit")" "$out"
say "Public interface of $commit"
sources=$(mktemp -d)
trap 'rm -rf "$sources"' EXIT
git -C "$root" archive "$commit" | tar -C "$sources" -x
"$root/e2e/released/promises.py" "$sources" "$(release_bin_dir "$commit")" >"$out/promises.txt.new"
mv "$out/promises.txt.new" "$out/promises.txt"
note "$(wc -l <"$out/promises.txt") promises, $(du -sb "$out" | cut -f 1) bytes in total"
