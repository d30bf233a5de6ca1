# Shared by all ./dev commands: messages, system checks, progress output and test counts.
# Sourced by ./dev and by scripts below e2e/, which set `root` to the checkout first.

: "${root:?set root to the checkout before sourcing common.sh}"
cache_dir=${FAIRLEAD_CACHE:-${HOME:-/root}/.cache/fairlead}
state_dir=${FAIRLEAD_STATE:-/var/lib/fairlead-demo}
bin_dir=$root/build/bin
log_dir=${FAIRLEAD_LOG_DIR:-$root/build/log}
jobs=${FAIRLEAD_JOBS:-$(nproc 2>/dev/null || echo 1)}
host_arch=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
etcd_version=3.7.5
kubernetes_version=1.37.3
# Earlier releases. The current build must interoperate with their programs and read their data.
released_commits=(0aa57c2 2119c7e b3cbb97 2f3848bf)
released_commit=${released_commits[0]}
# The Go that setup.sh installs if the machine's is missing or too old.
go_version=1.26.8
go_checksum=h1:ZOmGe1OnfREDMIdb1Qi4G9JSuDPBLGExZMQ4nis1RXM=
[ "$host_arch" != arm64 ] || go_checksum=h1:sYL/O6MqS68ML0kjsQ36WoYIpJqkw60TxizWUYUKQMc=
go_dir=$cache_dir/go-$go_version
if [ -d "$go_dir" ]; then
  PATH=$go_dir/bin:$PATH
  unset GOROOT
fi

say() { printf '\n== %s\n' "$*"; }
note() { printf '   %s\n' "$*"; }
# fail MESSAGE [ADVICE]: prints an error and exits.
fail() {
  printf '\nfairlead: %s\n' "$1" >&2
  [ $# -lt 2 ] || printf '          %s\n' "$2" >&2
  exit 1
}

# begin_run VERB: creates the log directory of this run, inside that of the run that started it. Logs are kept for a week.
begin_run() {
  # `sudo ./dev setup` must not leave a build/ that the user cannot write to.
  if [ "$1" != setup ] && mkdir -p "$log_dir" 2>/dev/null && [ -w "$log_dir" ]; then
    find "$log_dir" -mindepth 1 -maxdepth 1 -type d -name '*-????????-??????-????' -mtime +6 -exec rm -rf {} + 2>/dev/null || true
    log_dir=$(mktemp -d "$log_dir/$1-$(date +%Y%m%d-%H%M%S)-XXXX")
    chmod 755 "$log_dir"
  else
    log_dir=$(mktemp -d -t "fairlead-$1-XXXXXX")
  fi
  export FAIRLEAD_LOG_DIR=$log_dir
  run_pid=$BASHPID
  trap 'report_error $?' ERR
}
is_main_process() { [ "$BASHPID" = "${run_pid:-}" ]; }
# Without this, set -e would exit with no message.
report_error() {
  is_main_process && [[ $- == *e* ]] || return 0
  printf '\nfairlead: %s:%s: a command exited with code %s\n          logs: %s\n' \
    "${BASH_SOURCE[1]#"$root/"}" "${BASH_LINENO[0]}" "$1" "$log_dir" >&2
}

# Succeeds if another user, usually root, has built the programs.
has_read_only_build() { [ -x "$bin_dir/fairlead-local" ] && [ ! -w "$root/build" ]; }

need_linux() {
  [ "$(uname -s)" = Linux ] || fail "this needs Linux, and this is $(uname -s)" \
    "on macOS and Windows, use Docker as README.md describes"
  [[ $host_arch =~ ^(amd64|arm64)$ ]] || fail "this needs an x86-64 or arm64 processor, and this is $host_arch"
}
need_root() {
  [ "$(id -u)" = 0 ] || fail "$1 needs root (it creates network namespaces and mounts)" "run it with sudo"
}
need_program() {
  command -v "$1" >/dev/null || fail "program '$1' was not found" "./dev setup installs it (Debian package ${2:-$1})"
}
# Checks the Go version inside a module, because an older Go downloads the toolchain that go.mod requires.
has_go() {
  local version
  version=$(cd "$root/e2e/kube/modules/etcd" && go env GOVERSION 2>/dev/null) &&
    printf '%s\n' "go${go_version%.*}" "$version" | sort -CV
}
need_go() { has_go || fail "Go ${go_version%.*} or later is needed" "./dev setup installs it"; }

# on_interrupt is a cleanup command that runs when Ctrl-C interrupts `quietly`.
on_interrupt=
# quietly LABEL LOG COMMAND...: runs a long command with its output in LOG and a progress line every
# 20 seconds; on failure it shows the cause on standard error and returns the command's exit code.
quietly() {
  local label=$1 log=$2 begin=$SECONDS pid code=0
  shift 2
  mkdir -p "$(dirname "$log")"
  "$@" >"$log" 2>&1 </dev/null &
  pid=$!
  # Background processes do not receive Ctrl-C.
  trap 'kill -TERM "$pid" 2>/dev/null || true; wait "$pid" || true; ${on_interrupt:-:}; exit 130' INT TERM
  while kill -0 "$pid" 2>/dev/null; do
    sleep 0.2
    if [ $((SECONDS - begin)) -ge "${next_progress:-20}" ]; then
      note "$label: $((SECONDS - begin)) s: $(tail -n 1 "$log" | cut -c 1-80)"
      next_progress=$((SECONDS - begin + 20))
    fi
  done
  unset next_progress
  wait "$pid" || code=$?
  if [ -n "$on_interrupt" ]; then trap '$on_interrupt; exit 130' INT TERM; else trap - INT TERM; fi
  if [ "$code" != 0 ]; then
    note "$label: failed after $((SECONDS - begin)) s; from $log:" >&2
    log_excerpt "$log" | sed 's/^/   | /' >&2
  else
    note "$label: $((SECONDS - begin)) s"
  fi
  return "$code"
}

# log_excerpt LOG: the first compiler error of a Ninja log, or the end of any other log.
log_excerpt() {
  { { grep -aq '^ninja: build stopped' "$1" && grep -a -m 1 -B 5 -A 30 'error: ' "$1"; } || tail -n 40 "$1"; } | cut -c 1-400
}

# locked PATH COMMAND...: runs COMMAND while it holds the lock file PATH.lock.
locked() {
  local lock_file=$1.lock lock_fd
  shift
  mkdir -p "${lock_file%/*}" && exec {lock_fd}>>"$lock_file" ||
    fail "cannot write to ${lock_file%/*}" "check its free space and its owner; after a run with sudo, chown it back"
  if ! flock -n "$lock_fd"; then
    note "waiting for another ./dev that holds $lock_file"
    flock "$lock_fd"
  fi
  "$@"
  local code=$?
  flock -u "$lock_fd" # a daemon that COMMAND started may have inherited it
  exec {lock_fd}>&-
  return $code
}

# once PATH LABEL COMMAND...: unless PATH exists, runs COMMAND, which creates PATH.new, and renames that to PATH.
once() { [ -e "$1" ] || locked "$1" create_once "$@"; }
create_once() {
  [ ! -e "$1" ] || return 0
  rm -rf "$1.new"
  quietly "$2 (once)" "$log_dir/once-${2//[^[:alnum:].]/-}.log" "${@:3}" || fail "cannot set up $2" "the reason is above"
  mv -T "$1.new" "$1"
}

# wait_for SECONDS WHAT COMMAND...: waits for a condition, never for a time.
wait_for() {
  local limit=$1 what=$2 begin=$SECONDS
  shift 2
  until "$@" >/dev/null 2>&1; do
    [ $((SECONDS - begin)) -lt "$limit" ] || {
      note "timed out after $limit s waiting for $what" >&2
      return 1
    }
    sleep 0.2
  done
}

# ... | has_line [FLAG...] PATTERN: grep -q for pipes. It reads to the end, as a writer that gets SIGPIPE fails the pipe.
has_line() { grep -c "$@" >/dev/null; }
# in_log FILE PATTERN: waits for a log line. Servers log asynchronously, so the line may appear after the response.
in_log() { wait_for 60 "'$2' in $1" grep -q -- "$2" "$1"; }

# free_ports N: prints N distinct unused ports.
free_ports() { python3 "$root/e2e/lib/ports.py" "$1"; }
free_port() { free_ports 1; }

# run_pytest [--isolated] [VARIABLE=VALUE...] ARGUMENT...: runs Python tests and prints their score. An argument is a path in the
# checkout, a pytest option or part of a test name. --isolated lets a user other than root create namespaces.
run_pytest() (
  local pytest_command=("${FAIRLEAD_PYTHON:-/usr/bin/python3}" -B -m pytest --score)
  cd "$root" || exit
  export FAIRLEAD_BIN=$bin_dir
  if [ "$1" = --isolated ]; then
    # pytest names its temporary directory after LOGNAME, and must not pick that of the real root.
    unshare --net true 2>/dev/null ||
      pytest_command=(env "LOGNAME=$(id -un)" unshare --map-root-user --net --mount sh -c 'ip link set lo up && exec "$@"' sh "${pytest_command[@]}")
    shift
  fi
  while [[ $1 =~ ^[A-Z_0-9]+= ]]; do export "${1?}" && shift; done
  while [ $# -gt 0 ]; do
    case $1 in
      '') ;;
      -[kmn]) pytest_command+=("${@:1:2}") && { [ $# = 1 ] || shift; } ;;
      -* | "$root"/* | e2e/* | bench/* | packaging/* | tools/*) pytest_command+=("$1") ;;
      *) pytest_command+=("--name=$1") ;;
    esac
    shift
  done
  exec "${pytest_command[@]}"
)

# The score of a run: case_passed and case_failed count, print_score prints the closing line.
passed=0
failed=0
failures=
case_passed() {
  passed=$((passed + 1))
  note "ok    $*"
}
case_failed() {
  failed=$((failed + 1))
  failures+="   FAIL  $*"$'\n'
  note "FAIL  $*"
}
# case_result CODE NAME
case_result() { if [ "$1" = 0 ]; then case_passed "$2"; else case_failed "$2"; fi; }
# add_score FILE: adds what another script counted (its last line "N passed, N failed").
add_score() {
  local line
  line=$(grep -aE '^[0-9]+ passed, [0-9]+ failed$' "$1" | tail -n 1) || true # -a: tools print odd bytes
  if [ -z "$line" ]; then
    case_failed "$(basename "$1"): exited without reporting results"
    failures+=$(tail -n 15 "$1" | sed 's/^/   | /')$'\n'
    return
  fi
  passed=$((passed + ${line%% *}))
  line=${line#*, }
  failed=$((failed + ${line%% *}))
  [ "${line%% *}" = 0 ] || failures+="   in $1:"$'\n'$(grep -aE -m 60 '^ *(FAIL|\|) ' "$1" || tail -n 15 "$1")$'\n'
}
# add_command_score FILE EXIT_CODE: the same for a command, which can fail after it or one of its steps has printed a score.
add_command_score() {
  local failed_before=$failed
  add_score "$1"
  [ "$2" = 0 ] || [ "$failed" != "$failed_before" ] || case_failed "$(basename "$1"): exited with code $2"
}
# At the end of a run it first repeats the failures on standard error.
print_score() {
  if [ "$failed" != 0 ] && is_main_process; then
    printf '\nfairlead: tests failed; the logs are in %s\n%s' "$log_dir" "$failures" | cut -c 1-400 >&2
    run_pid= # report_error has nothing to add
  fi
  printf '\n%d passed, %d failed\n' "$passed" "$failed"
  [ "$failed" = 0 ]
}
