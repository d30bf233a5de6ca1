# ./dev test v2: generated requests to the v2 API, on Fairlead and on etcd 3.5 and 3.4; e2e/v2 compares the responses.

# shellcheck source=v2_suites.sh
. "$root/tools/dev/v2_suites.sh"

v2_differential=$root/build/v2-differential

v2_differential_setup() {
  go_programs etcd35
  unpack_packages "$v2_etcd34" etcd-server etcd-client
  go_own v2 "$v2_differential"
}

# v2_differential_run [--sequences N] [--seed S] [--only PART[:N]] [--server etcd]: its last line is its score.
v2_differential_run() {
  "$v2_differential" --fairlead "$bin_dir/fairlead" --etcd35 "$(module_dir etcd35)/etcd" --etcd34 "$v2_etcd34/usr/bin/etcd" \
    --ports "$(free_ports 64)" "$@"
}

test_v2() {
  local log=$log_dir/v2.log
  say "The v2 API compared with etcd 3.5 and 3.4"
  v2_differential_setup
  v2_differential_run "$@" 2>&1 | tee "$log" | sed -u '/^[0-9]* passed, [0-9]* failed$/d' || true
  add_score "$log"
}
