# ./dev screenshots: captures the web console for the README, or all of its pages for a review.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"

verb_screenshots() {
  [[ $# -le 1 && ${1:-} != -* ]] || fail "invalid arguments '$*'" "./dev screenshots [DIRECTORY]"
  build_programs fairlead fairleadctl
  say "Screenshots of the web console"
  PYTHONPATH=$root/e2e/lib /usr/bin/python3 -B "$root/e2e/console/screenshots.py" "$@"
}
