#!/usr/bin/env bash
# Tests `fairleadctl member replace` on real members, including members that are killed during the replacement. Needs
# FAIRLEAD_BIN (the directory with fairlead and fairleadctl). Prints one line per case, then "N passed, N failed".
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
. "$root/tools/dev/common.sh"
. "$root/e2e/interop/support/servers.sh"

work=$(mktemp -d "${TMPDIR:-/tmp}/fairlead-replace.XXXXXX")
trap 'stop_all; [ -n "${FAIRLEAD_KEEP:-}" ] || rm -rf "$work"' EXIT
read -r -a port < <(free_ports 16)
declare -a member life

url() { echo "http://127.0.0.1:${port[$1 + 8]}"; }
on() { timeout 120 "$FAIRLEAD_BIN/fairleadctl" --command-timeout=30s --endpoints="127.0.0.1:${port[$1]}" "${@:2}"; }
id_of() { on "$1" member list | awk -F', ' -v url="$(url "$2")" '$4 == url {print $1}'; } # ENDPOINT N
metric() { curl -sf "http://127.0.0.1:${port[$1]}/metrics" | has_line "^$2\$"; }
# launch N STATE INITIAL_CLUSTER
launch() {
  start_server "m$1${life[$1]:-}" "$FAIRLEAD_BIN/fairlead" "m$1" "${port[$1]}" "${port[$1 + 8]}" "$3" --initial-cluster-state "$2"
  member[$1]=$last_pid
}
restart() { launch "$1" existing "m$1=$(url "$1")"; }
crash() { stop_server "${member[$1]}" KILL || true; }
replace() { on "$1" member replace "$2" "m$3" --peer-urls="$(url "$3")" "${@:4}"; } # ENDPOINT OLD_ID N FLAG...
join() {                                                                            # N: with the settings that were printed
  wait_for 60 "the settings" grep -q ETCD_INITIAL_CLUSTER= "$work/said" || return 1
  launch "$1" existing "$(sed -n 's/^ETCD_INITIAL_CLUSTER="\(.*\)"/\1/p' "$work/said")"
}
voters() { [ "$(on "$1" member list | awk -F', ' '{print $3 ($6 == "true" ? "?" : "")}' | sort | xargs)" = "$2" ]; }
wait_for_voters() { wait_for 90 "the members $2" voters "$1" "$2" && [ "$(on "$1" get key --print-value-only)" = value ]; }
refused() { ! "${@:2}" >"$work/error" 2>&1 && cat "$work/error" && grep -q "$1" "$work/error"; }
form() {
  local n cluster=
  for n in "$@"; do cluster+=${cluster:+,}m$n=$(url "$n"); done
  for n in "$@"; do launch "$n" new "$cluster"; done
  for n in "$@"; do wait_for 60 "member $n" metric "$n" 'fairlead_feature_level [1-9].*' || return 1; done
  on "$1" put key value
}

mistakes() {
  form 0 1 2 || return 1
  refused 'member not found' replace 0 abc 3 &&
    refused 'member not found' replace 0 0 3 &&
    refused 'expecting ID in Hex' replace 0 m2 3 &&
    refused "the new member's name" on 0 member replace abc &&
    refused 'still runs at that peer URL' replace 0 "$(id_of 0 2)" 2 &&
    refused 'Peer URLs already exists' replace 0 "$(id_of 0 2)" 1 &&
    refused 'choose a different name' on 0 member replace "$(id_of 0 2)" m2 --peer-urls="$(url 3)" &&
    refused 'simple, json and protobuf' replace 0 "$(id_of 0 2)" 3 -w table &&
    refused 'member not found' on 0 member re abc && wait_for_voters 0 "m0 m1 m2"
}
canceled() {
  replace 0 "$(id_of 0 2)" 3 --wait >"$work/said" 2>&1 &
  local waiting=$!
  wait_for 60 "the settings" grep -q ETCD_NAME "$work/said" &&
    metric 0 'fairlead_member_replacement_in_progress 1' &&
    refused 'is being replaced' replace 1 "$(id_of 0 1)" 4 &&
    on 0 member remove "$(id_of 0 3)" && ! wait "$waiting" && grep canceled "$work/said" &&
    metric 0 'fairlead_member_replacement_in_progress 0' && wait_for_voters 0 "m0 m1 m2"
}
all_killed() {
  local old n
  old=$(id_of 0 2)
  replace 2 "$old" 3 >"$work/said" || return 1
  for n in 0 1 2; do crash $n; done
  for n in 0 1 2; do restart $n; done
  wait_for 60 "the cluster" on 0 endpoint health || return 1
  replace 0 "$old" 3 | cmp - "$work/said" && join 3 && wait_for_voters 3 "m0 m1 m3" && replace 0 "$old" 3 | grep 'has replaced' &&
    refused 'is called "m1"' on 0 member replace "$old" m9 --peer-urls="$(url 1)"
}
member_down() {
  local old
  old=$(id_of 0 1)
  crash 1
  replace 0 "$old" 4 >"$work/said" && join 4 && wait_for_voters 4 "m0 m3 m4"
}
disk_lost() {
  local old
  old=$(id_of 3 0)
  crash 0
  life[0]=-again
  replace 3 "$old" 0 >"$work/said" && join 0 && wait_for_voters 0 "m0 m3 m4" && [ "$(id_of 0 0)" != "$old" ]
}
only_member() {
  form 5 && : >"$work/said" || return 1
  replace 5 "$(id_of 5 5)" 6 --wait >"$work/said" &
  local waiting=$!
  join 6 && wait "$waiting" && grep 'has replaced' "$work/said" && wait_for_voters 6 m6 && wait "${member[5]}"
}
waiter_misses_the_promotion() {
  crash 6
  ETCD_ELECTION_TIMEOUT=20000 restart 6 # a removed member still responds for this long
  wait_for 90 "member 6" on 6 put key value && : >"$work/said" || return 1
  "$FAIRLEAD_BIN/fairleadctl" --endpoints="127.0.0.1:${port[6]}" member replace "$(id_of 6 6)" m7 --peer-urls="$(url 7)" --wait >"$work/said" &
  local waiting=$! code=0
  wait_for 60 "the settings" grep -q ETCD_INITIAL_CLUSTER= "$work/said" || return 1
  kill -STOP "$waiting"
  join 7 && wait_for_voters 7 m7 || code=$?
  kill -CONT "$waiting"
  wait "$waiting" && [ $code = 0 ] && grep 'has replaced' "$work/said"
}

try() {
  local code=0
  "$1" >"$work/case.log" 2>&1 || code=$?
  case_result $code "replace: $2"
  [ $code = 0 ] || tail -n 15 "$work/case.log" | sed 's/^/   | /'
}
try mistakes "invalid requests are rejected and change nothing"
try canceled "one at a time; removing the new member cancels it"
try all_killed "completes automatically after all members were killed, and may be repeated"
try member_down "a member of three that is down"
try disk_lost "a lost disk, at the same name and URL"
try only_member "the leader and only member, with --wait through it"
try waiter_misses_the_promotion "--wait returns although it observed no state between the request and the removal"
print_score
