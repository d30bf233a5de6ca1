# The steps of ./dev demo, which ./dev e2e smoke also runs: Helm installation, data, leader failure under load, an upgrade,
# and Prometheus metrics. Each step returns 0 on success. The caller sets these variables:
#   kubectl, helm    arrays with the command and its context
#   namespace, here  the namespace, and an array with its flag unless it is the default
#   reach            "pods" if pod addresses are reachable from this machine, "forward" to use kubectl port-forward

cluster=demo
ready_seconds=180

# Sets those variables for the cluster that kube_up has started.
on_own_kubernetes() {
  kubectl=("$(module_dir kubernetes)/kubectl" --kubeconfig "$admin_kubeconfig")
  helm=("$(module_dir helm)/helm" --kubeconfig "$admin_kubeconfig")
  namespace=default here=() reach=pods context=
}

k() { "${kubectl[@]}" "$@"; }
kn() { "${kubectl[@]}" -n "$namespace" "$@"; }
h() { "${helm[@]}" "$@"; }

# typed kubectl|helm WORD...: prints a command as a user would type it, and runs it. Shows its output only on failure.
typed() {
  local program=$1 place=
  shift
  local -n command=$program
  case ${context:+$program} in kubectl) place=" --context $context" ;; helm) place=" --kube-context $context" ;; esac
  note "\$ $program$place $*"
  output=$(cd "$root" && "${command[@]}" "$@" 2>&1) || {
    grep -v 'found symbolic link' <<<"$output" | sed 's/^/   | /'
    return 1
  }
}

# ---- queries ---------------------------------------------------------------------------------------

# Names of the members' pods, in order of name. A pod has the name of its FairleadMember.
member_pods() {
  kn get flc $cluster -o jsonpath='{range .status.members[*]}{.name}{"\n"}{end}' | sort
}
pod_field() { kn get pod "$1" -o jsonpath="$2"; }
pod_ready() { pod_field "$1" '{.status.conditions[?(@.type=="Ready")].status}' | has_line True; }
# cluster_ready [MEMBERS]
cluster_ready() {
  local wanted seen ready members
  read -r wanted seen ready members < <(kn get flc $cluster -o jsonpath="{.metadata.generation} {.status.observedGeneration} \
{.status.conditions[?(@.type==\"Ready\")].status} {.status.readyReplicas}")
  [ "$wanted $ready $members" = "$seen True ${1:-3}" ]
}

# Prints the client Service's URL, or those of all forwarded ports. The members' certificate is valid for both.
service_endpoints() {
  if [ "$reach" = pods ]; then
    echo "https://$(kn get service $cluster-client -o jsonpath='{.spec.clusterIP}'):2379"
  else
    local pod
    for pod in $(member_pods); do echo "https://127.0.0.1:$(cat "$run/forward-$pod.port")"; done | paste -sd,
  fi
}
# Reads the client certificate from its Secret and exports the variables for etcdctl.
fetch_certificates() {
  local file
  certificates=$run/certificates
  mkdir -p "$certificates"
  for file in ca.crt tls.crt tls.key; do
    kn get secret $cluster-client -o "go-template={{index .data \"$file\" | base64decode}}" >"$certificates/$file" || return 1
  done
  export ETCDCTL_CACERT=$certificates/ca.crt ETCDCTL_CERT=$certificates/tls.crt ETCDCTL_KEY=$certificates/tls.key
}
service_responds() { ctl --command-timeout=1s get x >/dev/null 2>&1; }
ctl() { "$etcd_bin/etcdctl" --endpoints="$(service_endpoints)" "$@"; }

# Prints the pod whose member reports that it is the leader.
leader_pod() {
  local pod
  for pod in $(member_pods); do
    if kn exec "$pod" -- etcdctl endpoint status -w json 2>/dev/null |
      jq -e '.[0].Status | .leader == .header.member_id and .leader != null' >/dev/null; then
      echo "$pod"
      return
    fi
  done
  return 1
}

# Forwards ports to the members if pods are unreachable from this machine. A port-forward that exits is restarted.
open_forwards() {
  [ "$reach" = forward ] || return 0
  local pod port metrics_port
  for pod in $(member_pods); do
    ! is_running "forward-$pod" || continue
    port=$(free_port) metrics_port=$(free_port)
    echo "$port" >"$run/forward-$pod.port"
    echo "$metrics_port" >"$run/forward-$pod.metrics"
    in_background "forward-$pod" bash -c 'while true; do "$@"; sleep 0.3; done' tunnel \
      "${kubectl[@]}" -n "$namespace" port-forward "pod/$pod" "$port:2379" "$metrics_port:2381"
    wait_for 20 "port forwarding to $pod" curl -fsS -o /dev/null "http://127.0.0.1:$metrics_port/readyz" || return 1
  done
}

# ---- the steps -------------------------------------------------------------------------------------

# An earlier demo may already have installed the operator, with Helm or from the manifests.
step_operator() {
  local system=--namespace=fairlead-system words there
  there=$(k get "$system" deployment/fairlead-operator --ignore-not-found -o name) || return 1
  if h list "$system" --deployed --short | has_line -x fairlead-operator; then
    words=(upgrade fairlead-operator charts/fairlead-operator "$system" --reset-then-reuse-values)
  else
    h uninstall fairlead-operator "$system" --ignore-not-found >/dev/null 2>&1 || true # an installation that was interrupted
    words=(install fairlead-operator charts/fairlead-operator "$system" --create-namespace)
    ! k get crd -l 'app.kubernetes.io/managed-by!=Helm' -o name | has_line 'fairlead\.io$' || words+=(--take-ownership)
  fi
  # Without a registry in the values, names of images stay as they are.
  [ -z "${FAIRLEAD_OPERATOR_IMAGE:-}" ] ||
    words+=(--set-string "imageRegistry=,serverImage=${FAIRLEAD_IMAGE:-$server_image},$(image_values "$FAIRLEAD_OPERATOR_IMAGE")")
  typed helm "${words[@]}" || return 1
  [ -z "$there" ] || k "$system" rollout restart deployment/fairlead-operator >/dev/null || return 1 # its image may be newer
  typed kubectl "$system" rollout status deployment/fairlead-operator --timeout=90s || {
    k "$system" get pods
    k "$system" logs deployment/fairlead-operator --tail=20
    return 1
  }
}
# Removes the operator and the CRDs, which must have no objects left.
remove_operator() {
  h uninstall fairlead-operator --namespace=fairlead-system --ignore-not-found --wait >/dev/null &&
    k delete --ignore-not-found --timeout=60s -f "$root/manifests/operator.yaml" -f "$root/manifests/crds" >/dev/null
}
# image_values NAME[:TAG]
image_values() {
  [[ ${1##*/} == *:* ]] || set -- "$1:latest"
  echo "image.repository=${1%:*},image.tag=${1##*:}"
}

step_cluster() {
  local begin words
  h uninstall $cluster --namespace="$namespace" --ignore-not-found >/dev/null 2>&1 || true
  if kn get flc $cluster >/dev/null 2>&1; then
    note "a cluster '$cluster' already exists; deleting it"
    kn delete flc $cluster --timeout=90s >/dev/null || return 1
  fi
  begin=$SECONDS
  # Host-path volumes, the usual default of one-node clusters, need fixPermissions.
  words=("${here[@]}" --set spec.storage.fixPermissions=true)
  [ -z "${FAIRLEAD_IMAGE:-}" ] || words+=(--set-string "spec.image=$FAIRLEAD_IMAGE")
  typed helm install $cluster charts/fairlead "${words[@]}" || return 1
  typed kubectl wait flc/$cluster "${here[@]}" --for=condition=Ready --timeout=${ready_seconds}s || {
    explain_cluster
    return 1
  }
  fetch_certificates || return 1
  open_forwards || return 1
  # kube-proxy programs a Service shortly after its endpoints appear in the API server.
  wait_for 30 "the client service to route to a member" service_responds || return 1
  note "three members are ready after $((SECONDS - begin)) s"
}

# Prints diagnostics after a failure.
explain_cluster() {
  {
    kn get flc,flm,pods,pvc -o wide
    kn get flc $cluster -o json | jq -r '.status | "next: \(.plan.next): \(.plan.why)", (.conditions[]? | "\(.type) \(.status) \(.reason): \(.message)")'
    kn get events --sort-by=.lastTimestamp | tail -n 8
    local pod
    for pod in $(member_pods); do
      echo "--- $pod"
      kn logs "$pod" --all-containers --tail=4
    done
    echo "--- operator"
    k -n fairlead-system logs deployment/fairlead-operator --tail=10
  } 2>&1 | cut -c 1-300 | sed 's/^/   | /'
}

step_use() {
  local watch_log=$logs/watch.log pid code=0
  [ "$(ctl put hello 'from the demo')" = OK ] || return 1
  note "etcdctl put hello 'from the demo': OK"
  [ "$(ctl get hello --print-value-only)" = 'from the demo' ] || return 1
  note "etcdctl get hello: $(ctl get hello --print-value-only)"
  "$etcd_bin/etcdctl" --endpoints="$(service_endpoints)" watch hello --rev=1 >"$watch_log" 2>&1 &
  pid=$!
  ctl put hello again >/dev/null || code=1
  wait_for 15 "the watch to see both puts" grep -q again "$watch_log" || code=1
  kill $pid 2>/dev/null || true
  wait $pid 2>/dev/null || true
  note "etcdctl watch hello --rev=1 saw: $(paste -sd' ' "$watch_log")"
  return $code
}

start_load() {
  rm -f "$run/writes"
  in_background writer "$writer" run --tls "$certificates" --endpoints "$(service_endpoints)" --log "$run/writes"
  wait_for 20 "the first acknowledged writes" acknowledged_more_than 100
}
acknowledged() { wc -l 2>/dev/null <"$run/writes" || echo 0; }
acknowledged_more_than() { [ "$(acknowledged)" -gt "$1" ]; }
# end_load: sets pause_ms and acknowledged_writes.
end_load() {
  end writer TERM
  pause_ms=$(sed -n 's/^longest_pause_ms //p' "$logs/writer.log")
  acknowledged_writes=$(sed -n 's/^acknowledged //p' "$logs/writer.log")
  [ -n "$pause_ms" ] && [ "${acknowledged_writes:-0}" -gt 0 ]
}

# leader_dies deleted|killed: deletes the leader's pod or sends SIGKILL to its process, under load.
# The cluster must recover with every acknowledged write.
leader_dies() {
  local how=$1 old uid count
  start_load || return 1
  old=$(leader_pod) || { note "no leader"; return 1; }
  uid=$(pod_field "$old" '{.metadata.uid}')
  note "the write load is running; the leader is $old"
  case $how in
    deleted) typed kubectl delete "pod/$old" "${here[@]}" --wait=false || return 1 ;;
    killed) kill_container "$old" || return 1 ;;
  esac
  count=$(acknowledged)
  wait_for 60 "writes to resume" acknowledged_more_than $((count + 500)) || return 1
  wait_for $ready_seconds "three ready members again" has_recovered "$how" "$old" "$uid" || {
    explain_cluster
    return 1
  }
  note "the leader is now $(leader_pod); $old is back with its volume"
  check_load
}
# Stops the load and verifies every acknowledged write.
check_load() {
  end_load || return 1
  open_forwards || return 1
  "$writer" check --tls "$certificates" --endpoints "$(service_endpoints)" --log "$run/writes" >"$logs/check.log" 2>&1 || {
    sed 's/^/   | /' "$logs/check.log"
    return 1
  }
  note "writes paused for $pause_ms ms"
  note "all $(sed -n 's/^checked //p' "$logs/check.log") acknowledged writes are present"
}

# Pods cannot change their resources, so all are replaced: one at a time, the leader's last.
settings_change() {
  local begin=$SECONDS
  start_load || return 1
  typed helm upgrade $cluster charts/fairlead "${here[@]}" --reset-then-reuse-values --set spec.resources.requests.memory=64Mi || return 1
  wait_for $ready_seconds "three ready members with the new setting" all_have_memory 64Mi || {
    explain_cluster
    return 1
  }
  note "all three pods were replaced after $((SECONDS - begin)) s"
  check_load
}
all_have_memory() {
  cluster_ready && [ "$(kn get pods -l fairlead.io/cluster=$cluster -o json | jq -r '[.items[].spec.containers[0].resources.requests.memory] | join(" ")')" = "$1 $1 $1" ]
}

# The volume of the leader is deleted, and its pod with it.
volume_is_lost() {
  local old begin=$SECONDS
  start_load || return 1
  old=$(leader_pod) || { note "no leader"; return 1; }
  typed kubectl delete "pvc/data-$old" "pod/$old" "${here[@]}" --wait=false || return 1
  wait_for $ready_seconds "a new member" is_replaced "$old" || {
    explain_cluster
    return 1
  }
  note "the member was replaced after $((SECONDS - begin)) s"
  check_load
}
is_replaced() { ! member_pods | has_line -x "$1" && cluster_ready; }
has_recovered() {
  cluster_ready && pod_ready "$2" || return 1
  case $1 in
    deleted) [ "$(pod_field "$2" '{.metadata.uid}')" != "$3" ] ;;
    killed) [ "$(restarts "$2")" -gt 0 ] || [ "$(pod_field "$2" '{.metadata.uid}')" != "$3" ] ;;
  esac
}
restarts() { pod_field "$1" '{.status.containerStatuses[0].restartCount}'; }
# Kills the pod's container as the OOM killer would. This works only on the cluster that kube_up has started.
kill_container() {
  local id
  id=$(pod_field "$1" '{.status.containerStatuses[0].containerID}')
  ctr -a "$containerd_socket" -n k8s.io tasks kill -s SIGKILL "${id#containerd://}"
}

# Saves a scheduled snapshot to a volume, deletes a key, and restores the snapshot.
backup_and_restore() {
  local begin
  remove_backups || return 1
  typed kubectl apply "${here[@]}" -f manifests/samples/backup/schedule.yaml &&
    typed kubectl wait flbs/$cluster "${here[@]}" --for=condition=LastBackupSucceeded --timeout=${ready_seconds}s || explain_backups || return 1
  kn get flb | sed 's/^/   /'
  note "etcdctl del hello: $(ctl del hello)"
  [ "$(ctl get hello -w json | jq '.count // 0')" = 0 ] || return 1
  begin=$SECONDS
  note "manifests/samples/backup/restore.yaml, without dryRun and with a unique ID:"
  sed -e /dryRun:/d -e "s/restore-1/demo-$EPOCHSECONDS/" "$root/manifests/samples/backup/restore.yaml" |
    typed kubectl create "${here[@]}" -f - &&
    typed kubectl wait flr/$cluster "${here[@]}" --for=condition=Complete --timeout=${ready_seconds}s &&
    typed kubectl wait flc/$cluster "${here[@]}" --for=condition=Ready --timeout=${ready_seconds}s || explain_backups || return 1
  open_forwards && wait_for 30 "the client service to route to a member" service_responds || return 1
  [ "$(ctl get hello --print-value-only)" = again ] || return 1
  note "three new members are ready after $((SECONDS - begin)) s; etcdctl get hello: again"
}
explain_backups() {
  kn get flbs,flb,flr -o json | jq -r '.items[] | "   | \(.kind) \(.metadata.name): \(.status.conditions[0].message)"'
  explain_cluster
  return 1
}
remove_backups() {
  kn delete --ignore-not-found --timeout=90s -f "$root/manifests/samples/backup" >/dev/null &&
    kn delete flb -l fairlead.io/cluster=$cluster >/dev/null
}

# metrics_of_pod POD: prints the address at which this machine reaches the pod's metrics.
metrics_of_pod() {
  if [ "$reach" = pods ]; then
    echo "$(pod_field "$1" '{.status.podIP}'):2381"
  else
    echo "127.0.0.1:$(cat "$run/forward-$1.metrics")"
  fi
}
# Writes the scrape targets. They are labeled by member name, because pod addresses change.
write_targets() {
  local pod
  for pod in $(member_pods); do
    jq -n --arg pod "$pod" --arg target "$(metrics_of_pod "$pod")" \
      '{targets: [$target], labels: {member: $pod}}'
  done | jq -s . >"$run/targets.new" && mv "$run/targets.new" "$run/targets.json"
}
# Updates the scrape targets when the user later adds or replaces pods.
follow_targets() {
  [ "$reach" = pods ] || return 0
  in_background targets bash -c '
    file=$1 && shift
    while sleep 1; do
      "$@" --watch -o name 2>/dev/null | while read -r _; do
        "$@" -o json | jq "[.items[] | select(.status.podIP) |
          {targets: [.status.podIP + \":2381\"], labels: {member: .metadata.name}}]" >"$file.follow" &&
          mv "$file.follow" "$file"
      done
    done' targets "$run/targets.json" "${kubectl[@]}" -n "$namespace" get pods -l "fairlead.io/cluster=$cluster"
}
start_prometheus() {
  write_targets
  follow_targets
  if ! is_running prometheus; then
    prometheus_port=$(free_port)
    echo "$prometheus_port" >"$run/prometheus.port"
    cat >"$run/prometheus.yaml" <<YAML
global: {scrape_interval: 1s}
scrape_configs:
- job_name: fairlead
  file_sd_configs: [{files: [$run/targets.json], refresh_interval: 2s}]
YAML
    in_background prometheus prometheus --config.file="$run/prometheus.yaml" \
      --storage.tsdb.path="$run/prometheus" --web.listen-address="127.0.0.1:$prometheus_port"
  fi
  prometheus_port=$(cat "$run/prometheus.port")
}
members_are_scraped() { wait_for 30 "Prometheus to scrape three members" query_metric 'sum(up{job="fairlead"}) == 3'; }
# query_metric QUERY: the value, or an error if there is none.
query_metric() {
  curl -fsS --get "http://127.0.0.1:$prometheus_port/api/v1/query" --data-urlencode "query=$1" |
    jq -er '.data.result[0].value[1]'
}
step_figures() {
  local leaders rate memory
  write_targets
  members_are_scraped || return 1
  leaders=$(query_metric 'sum(etcd_server_has_leader)') || return 1
  rate=$(query_metric 'max_over_time(sum(rate(etcd_mvcc_put_total[5s]))[5m:1s])') || return 1
  memory=$(query_metric 'max(process_resident_memory_bytes)') || return 1
  note "members with a leader (etcd_server_has_leader):           $leaders of 3"
  note "puts per second on all members (etcd_mvcc_put_total):     $(printf '%.0f' "$rate") at peak"
  note "memory of the largest member (process_resident_memory):   $(printf '%.1f' "$(jq -n "$memory / 1048576")") MiB"
  [ "$leaders" = 3 ] && [ "$(printf '%.0f' "$rate")" -gt 0 ]
}
