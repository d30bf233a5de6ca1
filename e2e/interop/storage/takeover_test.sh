#!/usr/bin/env bash
# Starts Fairlead on the data directories of etcd 3.4 to 3.7 after etcd was killed, so that the WAL is ahead of the
# database, and restores snapshots of those versions. Needs FAIRLEAD_BIN (the directory with fairlead and fairleadctl)
# and ETCD_BIN (the directory with etcd and etcdctl), and builds the older etcd versions. Prints one line per case, then
# "N passed, N failed".
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/tools/dev/go.sh"
. "$root/e2e/interop/support/servers.sh"
. "$root/e2e/interop/storage/history.sh"
. "$root/e2e/interop/storage/older_etcds.sh"

server=$FAIRLEAD_BIN/fairlead
etcdctl=$ETCD_BIN/etcdctl
work=$(mktemp -d "${TMPDIR:-/tmp}/fairlead-takeover.XXXXXX")
trap 'stop_all; [ -n "${FAIRLEAD_KEEP:-}" ] || rm -rf "$work"' EXIT
client_port=$(free_port) peer_port=$(free_port)
url=http://127.0.0.1:$client_port peer=http://127.0.0.1:$peer_port
ctl="$etcdctl --endpoints=$url"
# With these flags etcd commits nothing to its database during a test.
ahead=(--backend-batch-interval=10m --backend-batch-limit=1000000)

check() { # NAME COMMAND...: runs one case with errexit, then stops the servers that it started
  local name=$1 code=0
  shift
  set +e
  (
    set -e
    pids=()
    trap stop_all EXIT
    "$@"
  ) >"$work/case.log" 2>&1
  code=$?
  set -e
  case_result $code "takeover: $name"
  [ $code = 0 ] || tail -n 15 "$work/case.log" | cut -c 1-300 | sed 's/^/   | /'
}
up() { wait_for 60 "$1 to serve" "$etcdctl" --endpoints "$2" endpoint health; }
start_one() { # LABEL BINARY [FLAG...]: sets last_pid
  start_server "$1" "$2" one "$client_port" "$peer_port" "one=$peer" "${@:3}"
  up "$1" "$url" || { tail -n 20 "$work/$1.log"; return 1; }
}
kill_one() {
  kill -KILL "$last_pid"
  wait "$last_pid" 2>/dev/null || true
}

dump_data_of() { # VERSION: 3.4 has no AuthStatus
  if [ "$1" = 3.4 ]; then { dump_data || true; } | sed '/^Auth/d'; else dump_data; fi
}

killed_is_taken_over() { # VERSION
  local label=killed-$1
  start_one "$label" "${etcds[$1]}"
  $ctl put before stop
  stop_server "$last_pid" TERM || true
  start_one "$label" "${etcds[$1]}" "${ahead[@]}"
  fill
  $ctl member add late --learner --peer-urls=http://127.0.0.1:1
  $ctl user add root:again || true # fails because the user exists
  $ctl auth enable
  $ctl --user root:secret put in-the-name-of root
  $ctl --user root:secret auth disable
  dump_data_of "$1" >"$work/look.$label"
  $ctl member list >"$work/members.$label"
  $ctl endpoint hashkv | cut -d, -f2 >"$work/hash.$label"
  kill_one
  start_one "$label" "$server"
  in_log "$work/$label.log" '"msg":"imported'
  grep -o '"msg":"imported[^}]*' "$work/$label.log"
  dump_data_of "$1" | diff "$work/look.$label" -
  $ctl member list | diff "$work/members.$label" -
  $ctl endpoint hashkv | cut -d, -f2 | diff "$work/hash.$label" -
  [ "$($ctl get before --print-value-only)" = stop ]
  $ctl put after takeover
  kill_one
  start_one "$label" "$server"
  [ "$($ctl get after --print-value-only)" = takeover ]
  stop_server "$last_pid" TERM
}

snapshot_is_restored() { # VERSION
  local label=saved-$1
  start_one "$label" "${etcds[$1]}"
  fill
  { dump_data || [ "$1" = 3.4 ]; } | sed '/^Auth/d' >"$work/look.$label" # 3.4 has no AuthStatus
  $ctl snapshot save "$work/$label.db"
  $ctl endpoint hashkv | cut -d, -f2 >"$work/hash.$label"
  kill_one
  "$FAIRLEAD_BIN/fairleadctl" snapshot restore "$work/$label.db" --data-dir "$work/$label-restored.data" --name one \
    --initial-cluster "one=$peer" --initial-advertise-peer-urls "$peer" --initial-cluster-token interop
  start_one "$label-restored" "$server"
  dump_data | sed '/^Auth/d' | diff "$work/look.$label" -
  $ctl endpoint hashkv | cut -d, -f2 | diff "$work/hash.$label" -
  stop_server "$last_pid" TERM
}

three_killed_under_load() { # VERSION: kills all members at once; every acknowledged put must survive
  local i cluster="" all="" answered=0 writer
  for i in 1 2 3; do
    clients[i]=$(free_port) peers[i]=$(free_port)
    cluster+=${cluster:+,}m$i=http://127.0.0.1:${peers[i]} all+=${all:+,}http://127.0.0.1:${clients[i]}
  done
  for i in 1 2 3; do start_server "three-$1-$i" "${etcds[$1]}" "m$i" "${clients[i]}" "${peers[i]}" "$cluster"; done
  up "three members" "$all"
  (
    for ((i = 1; ; i++)); do
      "$etcdctl" --endpoints "$all" put "key/$i" "$i" >/dev/null 2>&1 || exit 0
      echo "$i" >>"$work/answered-$1"
    done
  ) &
  writer=$!
  wait_for 60 "some writes" test -s "$work/answered-$1"
  wait_for 60 "more writes" sh -c "[ \$(wc -l <'$work/answered-$1') -ge 100 ]"
  kill -KILL "${pids[@]}"
  kill "$writer" 2>/dev/null || true
  wait 2>/dev/null || true
  pids=()
  answered=$(wc -l <"$work/answered-$1")
  for i in 1 2 3; do start_server "three-$1-$i" "$server" "m$i" "${clients[i]}" "${peers[i]}" "$cluster"; done
  up "three members" "$all"
  "$etcdctl" --endpoints "$all" get --prefix key/ --keys-only | sed -n 's/^key.//p' | sort >"$work/there"
  [ "$(sort "$work/answered-$1" | comm -23 - "$work/there" | wc -l)" = 0 ]
  echo "$answered answered, $(wc -l <"$work/there") there"
  for i in 1 2 3; do "$etcdctl" --endpoints "http://127.0.0.1:${clients[i]}" endpoint hashkv | cut -d, -f2; done | sort -u | wc -l | has_line -x 1
}

check "etcd 3.4, killed" killed_is_taken_over 3.4
for version in 3.5 3.6 3.7; do
  check "etcd $version, killed" killed_is_taken_over "$version"
  check "three members of etcd $version, killed under load" three_killed_under_load "$version"
done
for version in 3.4 3.5 3.6 3.7; do check "a snapshot of etcd $version" snapshot_is_restored "$version"; done
print_score
