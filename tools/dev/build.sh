# ./dev build: builds the release configuration in build/. The programs are written to build/bin.

# shellcheck source=setup.sh
. "$root/tools/dev/setup.sh"

user_programs=(fairlead fairleadctl fairlead-operator kubectl-fairlead)

tree_of() { if [ "$1" = release ]; then echo "$root/build"; else echo "$root/build/$1"; fi; }

# configure PRESET [-DNAME=VALUE...]. CMake and Ninja do not lock a tree, so this function and the next one do.
configure() { locked "$(tree_of "$1")/tree" run_cmake "$@"; }
run_cmake() {
  local preset=$1 tree settings options=("${@:2}")
  tree=$(tree_of "$preset")
  command -v ccache >/dev/null || options+=(-DCMAKE_CXX_COMPILER_LAUNCHER=)
  case $preset in asan | tsan) options+=("-DCMAKE_CXX_COMPILER=clang++$clang_suffix") ;; esac
  # Ninja notices all other changes, and runs CMake itself.
  settings=$(echo "$root" "$(realpath "$(command -v cmake)")" "${options[@]}" && cat "$root/CMakePresets.json")
  [ ! -f "$tree/build.ninja" ] || [ "$(cat "$tree/configured" 2>/dev/null)" != "$settings" ] || return 0
  rm -rf "$tree"/{configured,CMakeCache.txt,CMakeFiles}
  quietly "configure ($preset)" "$log_dir/configure-$preset.log" env -C "$root" cmake --preset "$preset" "${options[@]}" ||
    fail "CMake configuration failed" "the reason is above"
  echo "$settings" >"$tree/configured"
}

# One compiler for each core, and at most one for every 1.5 GiB of memory.
compile_jobs() {
  awk -v cores="$jobs" -v limit="$(cat /sys/fs/cgroup/memory.max 2>/dev/null)" '/^MemTotal:/ {
    bytes = (limit + 0 > 0 && limit + 0 < $2 * 1024) ? limit : $2 * 1024
    n = int(bytes / (1.5 * 2 ^ 30))
    print (n < 1 ? 1 : (n < cores ? n : cores))
  }' /proc/meminfo
}

# compile TREE [TARGET...]: runs Ninja. Without a terminal, it prints only an occasional progress line.
compile() { locked "$1/tree" run_ninja "$@"; }
run_ninja() {
  local tree=$1 name jobs=${FAIRLEAD_JOBS:-$(compile_jobs)}
  shift
  name=$(basename "$tree")
  if [ -t 1 ] && [ -t 2 ]; then
    ninja -C "$tree" -j "$jobs" "$@"
  else
    quietly "compile ($name)" "$log_dir/compile-$name.log" ninja -C "$tree" -j "$jobs" "$@"
  fi || fail "the build failed" "the first error is above"
}

# targets_of TREE: the output of `ninja -t targets`, from an up-to-date build.ninja.
targets_of() {
  compile "$1" build.ninja >/dev/null
  ninja -C "$1" -t targets all
}

# build_programs [NAME...]: builds the named programs, by default user_programs.
build_programs() {
  [ $# -gt 0 ] || set -- "${user_programs[@]}"
  [[ " $* " != *" fairlead-operator "* ]] || set -- "$@" fairlead-local # `fairlead-operator local` starts it.
  say "Building $*"
  configure release
  compile "$root/build" "${@/#/bin/}"
}

build_all() {
  say "Building programs and tests"
  configure release
  compile "$root/build"
}

verb_build() {
  build_programs "$@"
  say "In build/bin: $(cd "$bin_dir" && echo *)"
}
