# ./dev demo --local: the operator and a cluster as processes of this user; they stay up afterwards. It needs no kubectl.

local_dir=$cache_dir/local-demo
local_objects=api/v1/namespaces/default
local_cluster=apis/fairlead.io/v1alpha1/namespaces/default/fairleadclusters/demo

# local_api PATH [CURL ARGUMENT...]
local_api() { curl -qsSf --noproxy '*' "$local_url/$1" "${@:2}"; }
# local_value PATH EXPRESSION: prints a Python expression in which `it` is the object at PATH.
local_value() { local_api "$1" | python3 -c "import json, sys; it = json.load(sys.stdin); print($2)"; }
local_leader() { local_value $local_cluster 'it["status"]["leader"]'; }
local_ctl() (
  # shellcheck source=/dev/null
  . "$local_dir/node/clients/demo.default.env"
  "$bin_dir/fairleadctl" --command-timeout 60s "$@"
)

# Checks the command line, because the process ID may have been reused.
local_is_running() { [ -e "$local_dir/pid" ] && grep -qszxF -- "--dir=$local_dir/node" "/proc/$(<"$local_dir/pid")/cmdline"; }
# A process loses its command line before it has closed its files, so this checks its state.
local_has_exited() { ! grep -qs '^State:.[^Z]' "/proc/$(<"$local_dir/pid")/status"; }
local_down() {
  if [ -e "$local_dir/console.pid" ] && grep -qszxF -- --open=false "/proc/$(<"$local_dir/console.pid")/cmdline"; then
    kill "$(<"$local_dir/console.pid")"
  fi
  if local_is_running; then
    kill "$(<"$local_dir/pid")"
    wait_for 60 "the demo to stop" local_has_exited || fail "process $(<"$local_dir/pid") did not exit"
  fi
  rm -rf "$local_dir"
}

local_fail() {
  tail -n 20 "$local_dir/output" | sed 's/^/   | /' >&2
  fail "the demo failed: $1" "./dev demo --local down removes it"
}

local_startup_finished() { grep -q ': Ready\.' "$local_dir/output" || ! kill -0 "$(<"$local_dir/pid")"; }
local_up() {
  mkdir -p "$local_dir"
  setsid "$bin_dir/fairlead-operator" local -f "$root/manifests/samples/cluster.yaml" --port=0 "--dir=$local_dir/node" \
    >"$local_dir/output" 2>&1 </dev/null &
  echo $! >"$local_dir/pid"
  if ! wait_for 180 "the cluster" local_startup_finished || local_has_exited; then local_fail "the cluster is not ready"; fi
  local_url=$(grep -om 1 'http://[0-9.:]*' "$local_dir/output")
}

# local_is_healthy UID: succeeds if the cluster is Ready and has three ready pods other than UID.
local_is_healthy() {
  local ready='any((c["type"], c["status"]) == ("Ready", "True") for c in it["status"].get("conditions", []))'
  [ "$(local_value $local_objects/pods "sum($ready for it in it['items'] if it['metadata']['uid'] != '$1')")" = 3 ] &&
    [ "$(local_value $local_cluster "$ready")" = True ]
}
local_delete_pod() {
  local uid begin=$SECONDS
  uid=$(local_value "$local_objects/pods/$1" 'it["metadata"]["uid"]')
  local_api "$local_objects/pods/$1" -X DELETE >/dev/null
  wait_for 300 "three healthy members" local_is_healthy "$uid" || local_fail "the cluster has not healed"
  local_show "$begin"
}
# local_show BEGIN
local_show() {
  local value
  value=$(local_ctl get greeting --print-value-only) || local_fail "the cluster is not responding"
  note "ready after $((SECONDS - $1)) s: $(local_value $local_cluster '*(m["name"] for m in it["status"]["members"])')"
  note "$(local_leader) is the leader; greeting is $value"
}

local_is_archiving() { local_value $local_cluster 'it["status"]["archive"]["lastRecoverableTime"]'; }
local_undo_mistake() {
  local time revision volume rollback
  say "Turning on continuous backup to a volume"
  local_ctl put /orders/1 paid >/dev/null
  local_api $local_objects/persistentvolumeclaims -H 'Content-Type: application/json' -d '{"apiVersion": "v1", "kind": "PersistentVolumeClaim",
    "metadata": {"name": "backups"}, "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}}' >/dev/null
  local_api $local_cluster -X PATCH -H 'Content-Type: application/merge-patch+json' \
    -d '{"spec": {"backup": {"store": {"volume": {"claimName": "backups"}}, "continuous": {}}}}' >/dev/null
  wait_for 120 "the base backup" local_is_archiving || local_fail "the archiver is not running"
  volume=$(local_value $local_objects/persistentvolumeclaims/backups 'it["spec"]["volumeName"]')
  time=$(date -u +%FT%T.%3NZ)

  say "A mistake: fairleadctl del --prefix /orders/, and then the history is compacted"
  revision=$(local_ctl del --prefix /orders/ -w fields | sed -n 's/"Revision" : //p')
  local_ctl compaction "$revision" >/dev/null

  say "The repair: fairleadctl rollback --prefix /orders/ --from-archive VOLUME --to-time $time"
  rollback=(local_ctl rollback --prefix /orders/ --from-archive "$local_dir/node/volumes/$volume" --to-time "$time")
  wait_for 60 "the next upload" "${rollback[@]}" --dry-run || local_fail "the archive does not reach $time"
  "${rollback[@]}" --yes 2>&1 | sed '/^read \|^To undo/d; s/^/   /'
  note "/orders/1 is $(local_ctl get /orders/1 --print-value-only) again"
}

local_start_console() {
  KUBECONFIG=$local_dir/no-kubeconfig setsid "$bin_dir/kubectl-fairlead" ui demo --server "$local_url" --open=false \
    >"$local_dir/console.url" 2>>"$local_dir/output" </dev/null &
  echo $! >"$local_dir/console.pid"
  wait_for 60 "the web console" test -s "$local_dir/console.url" || local_fail "the web console did not start"
}

local_next_steps() {
  say "The cluster keeps running. Things to try:"
  echo
  printf '   source %q\n' "$local_dir/node/clients/demo.default.env"
  printf '   %q put color blue\n' "$bin_dir/fairleadctl"
  printf '   %q get color\n\n' "$bin_dir/fairleadctl"
  echo "   kubectl --server $local_url get flc,flm,pods"
  echo "   kubectl --server $local_url scale flc/demo --replicas=5"
  echo
  echo "   Web console: $(<"$local_dir/console.url")"
  echo "   Clean up: ./dev demo --local down"
}

run_local_demo() {
  local begin member plugin_build=''
  ! local_is_running || fail "the local demo is already running" "./dev demo --local down removes it"
  if has_read_only_build; then
    note "you cannot write to $root/build, so its programs are used as they are"
  else
    build_programs fairlead fairleadctl fairlead-operator
    # Only the last step needs the plugin, and the steps before it mostly wait.
    compile "$root/build" bin/kubectl-fairlead >/dev/null &
    plugin_build=$!
  fi
  local_down
  trap 'local_down; exit 130' INT TERM

  say "Three members with TLS: fairlead-operator local -f manifests/samples/cluster.yaml"
  begin=$SECONDS
  local_up
  # The Service's address gets into the members' certificate a moment after Ready.
  wait_for 60 "the first write" local_ctl put greeting hello || local_fail "the cluster is not responding"
  local_show "$begin"

  member=$(local_leader)
  say "Deleting the pod of the leader, $member"
  local_delete_pod "$member"

  say "Deleting the volume of $member; the operator replaces the member"
  local_api "$local_objects/persistentvolumeclaims/data-$member" -X DELETE >/dev/null
  local_delete_pod "$member"
  local_ctl put healed yes >/dev/null && [ "$(local_ctl get healed --print-value-only)" = yes ] ||
    local_fail "the healed cluster does not serve a put and a get"
  note "the healed cluster served a put and a get"
  local_undo_mistake
  [ -z "$plugin_build" ] || wait "$plugin_build" || local_fail "kubectl-fairlead could not be built"
  local_start_console
  local_next_steps
}
