# Builds the programs of an earlier commit from git and caches them.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"

# Old caches have a server built with -O1 in release-COMMIT. ./dev bench must not use it as a baseline.
release_bin_dir() { echo "$cache_dir/releases/$1"; }

# release_programs COMMIT PROGRAM...: builds the missing programs into release_bin_dir.
release_programs() { locked "$(release_bin_dir "$1")" build_release "$@"; }
build_release() {
  local commit=$1 dir tree program missing=()
  dir=$(release_bin_dir "$commit")
  shift
  for program in "$@"; do [ -x "$dir/$program" ] || missing+=("$program"); done
  [ ${#missing[@]} -gt 0 ] || return 0
  need_commit "$commit"
  mkdir -p "$dir"
  tree=$(mktemp -d "$dir/tree-XXXXXX")
  git -C "$root" archive "$commit" | tar -C "$tree" -x
  CCACHE_BASEDIR=$tree quietly "release $commit, ${missing[*]} (once)" "$log_dir/release-$commit.log" \
    release_compile "$tree" "${missing[@]/#/bin/}" || fail "release $commit could not be built" "the reason is above"
  for program in "${missing[@]}"; do mv "$tree/build/bin/$program" "$dir/$program"; done
  rm -rf "$tree"
}
release_compile() {
  local tree=$1 operator=OFF flags=()
  shift
  [[ " $* " != *" bin/fairlead-operator "* ]] || operator=ON
  # The server is benchmarked, so it gets the preset's flags. The other programs use -O1, which compiles faster.
  [[ " $* " == *" bin/fairlead "* ]] || flags=(-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-O1)
  (cd "$tree" && cmake --preset release -DFAIRLEAD_TESTS=OFF -DFAIRLEAD_OPERATOR=$operator "${flags[@]}" \
    "-DCMAKE_PROJECT_fairlead_INCLUDE=$root/tools/dev/release.cmake") && ninja -C "$tree/build" -j "$jobs" "$@"
}
