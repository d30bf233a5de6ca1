# ./dev sim: the deterministic simulator. One seed is one whole history of three members.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"

sim_planted() {
  say "Building with planted bugs"
  configure planted
  compile "$root/build/planted" fairlead-sim
  say "Each planted bug must be found"
  "$root/build/planted/bin/fairlead-sim" planted --jobs "$jobs" "$@"
}

verb_sim() {
  if [ "${1:-}" = planted ]; then
    shift
    sim_planted "$@"
    return
  fi
  build_programs fairlead-sim
  [ $# -gt 0 ] || set -- --seeds 200
  say "fairlead-sim $*"
  "$bin_dir/fairlead-sim" --jobs "$jobs" "$@" # A later --jobs takes precedence.
}
