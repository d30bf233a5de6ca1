#!/usr/bin/env bash
# Tests input as users, templates and packages produce it: IPv6 addresses without brackets, settings added after the
# first start, files saved on Windows, and commands written for other container images. Needs FAIRLEAD_BIN (the
# directory with fairlead and fairleadctl). Prints one line per case, then "N passed, N failed".
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/e2e/interop/support/servers.sh"

server=$FAIRLEAD_BIN/fairlead
work=$(mktemp -d "${TMPDIR:-/tmp}/fairlead-typed.XXXXXX")
trap 'stop_all; [ -n "${FAIRLEAD_KEEP:-}" ] || rm -rf "$work"' EXIT
read -ra ports <<<"$(free_ports 6 | tr "\n" " ")"
client() { echo "http://127.0.0.1:${ports[$1 - 1]}"; }
peer() { echo "http://127.0.0.1:${ports[$1 + 2]}"; }
ctl() { "$FAIRLEAD_BIN/fairleadctl" --endpoints "$(client 1)" "$@"; }
up() { wait_for 60 "member $1 to serve" "$FAIRLEAD_BIN/fairleadctl" --endpoints "$(client "$1")" endpoint health; }
member() { # N CLUSTER [FLAG...]
  start_server "m$1" "$server" "m$1" "${ports[$1 - 1]}" "${ports[$1 + 2]}" "$2" "${@:3}"
  members[$1]=$last_pid
}
check() { # NAME COMMAND...: runs one case with errexit, then stops the servers that it started
  local name=$1 code=0
  shift
  rm -rf "$work"/m?.data "$work"/m?.log
  set +e
  (
    set -e
    pids=() members=()
    trap stop_all EXIT
    "$@"
  ) >"$work/case.log" 2>&1
  code=$?
  set -e
  case_result $code "typed: $name"
  [ $code = 0 ] || tail -n 15 "$work/case.log" | cut -c 1-300 | sed 's/^/   | /'
}

no_brackets() {
  member 1 "m1=$(peer 1)"
  up 1
  local id number url
  id=$(ctl member list | cut -d, -f1)
  printf -v number %u "0x$id"
  for url in http://fd00::2:2380 http://10.0.0.300:2380 http://h1,h2:2380; do
    curl -s "$(client 1)/v3/cluster/member/add" -d "{\"peerURLs\":[\"$url\"]}" | grep "given member URLs are invalid"
    curl -s "$(client 1)/v3/cluster/member/update" -d "{\"ID\":\"$number\",\"peerURLs\":[\"$url\"]}" | grep "given member URLs are invalid"
  done
  ctl put still writable
  ctl member update "$id" --peer-urls " HTTP://127.0.0.1:${ports[3]}"
  ctl member list | grep -F "$(peer 1)"
}

# Each member first starts as a single-member cluster, before it is configured. Only m3 receives a write.
settings_after_the_first_start() {
  local i all
  for i in 1 2 3; do
    member $i "m$i=$(peer $i)"
    up $i
    [ $i != 3 ] || "$FAIRLEAD_BIN/fairleadctl" --endpoints "$(client 3)" put a b
    stop_server "${members[i]}"
  done
  all="m1=$(peer 1),m2=$(peer 2)"
  for i in 1 2; do member $i "$all"; done
  up 1
  up 2
  in_log "$work/m1.log" "was never written to; bootstrapping again"
  [ "$(ctl member list | grep -c started)" = 2 ]
  ctl put shared yes
  stop_server "${members[1]}"
  member 1 "m1=$(peer 1)" # from now on --initial-cluster is ignored
  up 1
  [ "$(ctl get shared --print-value-only)" = yes ]
  [ "$(grep -c "bootstrapping again" "$work/m1.log")" = 1 ]
  member 3 "m3=$(peer 3),m1=$(peer 1)"
  up 3
  [ "$("$FAIRLEAD_BIN/fairleadctl" --endpoints "$(client 3)" get a --print-value-only)" = b ]
  ! grep "bootstrapping again" "$work/m3.log"
}

# config_file ENCODING: starts a member with a configuration file in that encoding.
config_file() {
  # shellcheck disable=SC1111 # typographic quotes, as editors make them
  printf '%s\r\n' $'\ufeffName: m1  ' "data-dir: $work/m1.data" "listen-client-urls: $(client 1), " "advertise-client-urls: $(client 1)" \
    "listen-peer-urls: $(peer 1)" "initial-advertise-peer-urls: $(peer 1)" "initial-cluster: “m1=$(peer 1)”" \
    "quota-backend-bytes: 8.589934592e+09" "strict-reconfig-check: Yes" "log-level: WARNING" | iconv -f UTF-8 -t "$1" >"$work/config"
  "$server" --config-file "$work/config" >"$work/m1.log" 2>&1 &
  pids+=($!)
  up 1
  ctl endpoint status -w json | grep '"dbSizeQuota":8589934592'
}

command_of_another_image() {
  start_server m1 "$server" m1 "${ports[0]}" "${ports[3]}" "m1=$(peer 1)" # creates the data directory with the same flags
  stop_server "$last_pid" KILL || true
  local name
  for name in /usr/local/bin/etcd etcd; do
    "$server" $name --name m1 --data-dir "$work/m1.data" --listen-client-urls "$(client 1)" --advertise-client-urls "$(client 1)" \
      --listen-peer-urls "$(peer 1)" --initial-advertise-peer-urls "$(peer 1)" --initial-cluster "m1=$(peer 1)" >"$work/m1.log" 2>&1 &
    pids+=($!)
    up 1
    stop_server $!
  done
  "$server" etcd gateway start --help | grep "etcd gateway start"
}

tools() {
  member 1 "m1=$(peer 1)"
  up 1
  local id
  id=$(ctl lease grant 100 | cut -d' ' -f2)
  ctl put key value --lease="$id"
  printf 'lease("key") = "%s"\n\nget key\n\n\n' "$id" | ctl txn | grep -x SUCCESS
  printf 'value(“key”) = “value”\r\n\r\nput key “a b”\r\n\r\n\r\n' | iconv -f UTF-8 -t UTF-16 | ctl txn | grep -x SUCCESS
  [ "$(ctl get key --print-value-only)" = "a b" ]
  printf 'secret\r\n' | iconv -f UTF-8 -t UTF-16 | ctl user add ann --interactive=false
  ctl user add root:root && ctl auth enable
  ctl --user ann:secret get other 2>"$work/denied" && return 1
  grep "permission denied" "$work/denied" # the password is right
  ctl --user root:root auth disable
  (umask 022 && touch "$work/backup.db.part" && ctl snapshot save "$work/backup.db")
  [ "$(stat -c %a "$work/backup.db")" = 600 ]
  # The member accepts connections but does not respond.
  kill -STOP "$last_pid"
  local begin=$SECONDS
  printf '\nput key lost\n\n\n' | ctl --command-timeout 2s txn 2>"$work/timeout" && return 1
  cat "$work/timeout"
  ctl --command-timeout 2s user add bob:bob && return 1
  kill -CONT "$last_pid"
  [ $((SECONDS - begin)) -lt 60 ]
}

# A chroot or a container may have no /etc/hosts.
localhost_without_a_hosts_file() {
  unshare --mount --net sh -c 'ip link set lo up && mount --bind /dev/null /etc/hosts && mount --bind /dev/null /etc/resolv.conf &&
    exec "$@"' sh "$server" --data-dir "$work/no-hosts" 2>"$work/no-hosts.log" &
  pids+=($!)
  wait_for 60 "a member on localhost" grep -q "ready to serve client requests" "$work/no-hosts.log"
  stop_server $!
}

check "an invalid peer URL" no_brackets
check "localhost without /etc/hosts" localhost_without_a_hosts_file
check "settings that come after the first start" settings_after_the_first_start
check "a config file that Windows has saved" config_file UTF-8
check "... in UTF-16" config_file UTF-16
check "a command that begins with the program's name" command_of_another_image
check "input and files of fairleadctl" tools
print_score
