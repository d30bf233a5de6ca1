#!/bin/bash
# Prepares the data directory, joins the cluster if necessary, and starts the member. It never deletes data.
set -euo pipefail

# The flags that this script depends on become variables. The others are passed to the server.
server_flags=()
own_flag='^--?(name|data-dir|config-file|advertise-client-urls|initial-advertise-peer-urls|initial-cluster(-token|-state)?)(=(.*))?$'
while [ $# -gt 0 ]; do
  if [[ $1 =~ $own_flag ]]; then
    variable=${BASH_REMATCH[1]^^} value=${BASH_REMATCH[4]}
    [ -n "${BASH_REMATCH[3]}" ] || { shift && value=${1?the last flag has no value}; }
    export "ETCD_${variable//-/_}=$value"
  else
    server_flags+=("$1")
  fi
  shift
done

# shellcheck source=../libetcd.sh
. "${BASH_SOURCE[0]%/*}/../libetcd.sh"
# shellcheck source=../etcd-env.sh
. "${BASH_SOURCE[0]%/*}/../etcd-env.sh"

etcd_dir=${ETCD_DATA_DIR%/}
data_dir= # Fairlead's

is_mount_point() {
  local mount_point
  while read -r _ _ _ _ mount_point _; do [ "$mount_point" != "$1" ] || return 0; done </proc/self/mountinfo
  return 1
}

# After a rollback, Bitnami's start script may delete etcd's directory. Fairlead's files are therefore kept beside that directory if the
# volume allows it, with a link to etcd's member/.
choose_directories() {
  # Bitnami's later images ignore ETCD_DATA_DIR.
  if [ ! -e "$etcd_dir/member" ] && [ -e /bitnami/etcd/data/member ]; then etcd_dir=/bitnami/etcd/data; fi
  mkdir -p "$etcd_dir" && [ -w "$etcd_dir" ] || fail "user $UID cannot write to $etcd_dir; change the owner of the volume"
  etcd_dir=$(realpath "$etcd_dir")
  data_dir=${etcd_dir%/*}/fairlead
  if [ -e "$etcd_dir/manifest" ] || is_mount_point "$etcd_dir" || { [ ! -e "$data_dir" ] && [ ! -w "${etcd_dir%/*}/" ]; }; then
    data_dir=$etcd_dir
  else
    link_directories
  fi
}

link_directories() {
  [ "$data_dir" != "$etcd_dir" ] || return 0
  (umask 077 && mkdir -p "$data_dir" "$etcd_dir/member")
  [ -L "$data_dir/member" ] || ln -sT "../${etcd_dir##*/}/member" "$data_dir/member"
}

has_data() { [ -e "$data_dir/manifest" ] || [ -e "$etcd_dir/member/snap/db" ]; }

set_data_aside() {
  local aside path
  aside=$data_dir/removed-$(date -u +%F_%H-%M-%S)
  log "The old data is kept in $aside."
  mkdir "$aside"
  [ ! -e "$etcd_dir/member" ] || mv "$etcd_dir/member" "$aside/"
  for path in "$data_dir"/*; do
    case ${path##*/} in removed-* | lost+found | member) ;; *) mv "$path" "$aside/" ;; esac
  done
  link_directories
}

# Prints the snapshot that a new cluster starts from, if there is one.
initial_snapshot() {
  local file newest=
  if is_yes "${ETCD_DISASTER_RECOVERY:-}"; then
    for file in "$ETCD_SNAPSHOTS_DIR"/db-*; do [ ! -f "$file" ] || [[ $file == *.part ]] || newest=$file; done
  fi
  if [ -z "$newest" ] && is_yes "${ETCD_START_FROM_SNAPSHOT:-}"; then
    newest=${ETCD_INIT_SNAPSHOTS_DIR:-/init-snapshot}/${ETCD_INIT_SNAPSHOT_FILENAME:-}
  fi
  echo "$newest"
}

restore() {
  local staging=$data_dir/restoring name=${ETCD_NAME:-default} peer_urls=${ETCD_INITIAL_ADVERTISE_PEER_URLS:-http://localhost:2380} path
  [ -f "$1" ] || fail "the snapshot $1 does not exist; check ETCD_INIT_SNAPSHOT_FILENAME"
  log "Restoring $1"
  rm -rf "$staging" # It can only hold an unfinished restore.
  etcdutl snapshot restore "$1" --data-dir "$staging" --name "$name" --initial-advertise-peer-urls "$peer_urls" \
    --initial-cluster "${ETCD_INITIAL_CLUSTER:-$name=$peer_urls}" --initial-cluster-token "${ETCD_INITIAL_CLUSTER_TOKEN:-etcd-cluster}"
  for path in "$staging"/*; do
    case ${path##*/} in manifest | member) ;; *) mv "$path" "$data_dir/" ;; esac
  done
  mv "$staging/manifest" "$data_dir/"
  mkdir -p "$etcd_dir/member"
  cp -a "$staging/member/." "$etcd_dir/member/"
  rm -r "$staging"
  sync -f "$data_dir"
}

# Prints the client addresses of the other members that are listening.
other_members() {
  local entries entry address addresses=()
  IFS=, read -ra entries <<<"${ETCD_INITIAL_CLUSTER:-}"
  for entry in "${entries[@]}"; do
    address=$(address_of "${entry#*=}")
    [ "${entry%%=*}" = "${ETCD_NAME:-default}" ] || addresses+=("${address%:*}:$(client_port)")
  done
  listening "${addresses[@]}"
}

# Looks for this member in `members`, and sets own_id, own_name, own_client_urls and is_learner.
find_self() {
  local member id name peer_urls client_urls learner own_url=${ETCD_INITIAL_ADVERTISE_PEER_URLS:-}
  own_id='' own_name='' own_client_urls='' is_learner=false
  for member in "${members[@]}"; do
    IFS='|' read -r id name peer_urls client_urls learner <<<"$member"
    if [[ ,${peer_urls,,}, == *",${own_url%%,*},"* || $name == "${ETCD_NAME:-default}" ]]; then
      own_id=$id own_name=$name own_client_urls=$client_urls is_learner=$learner
    fi
  done
}

# Sets the variables with which this member joins the cluster in `members`.
use_member_list() {
  local member id name peer_urls url list=
  for member in "${members[@]}"; do
    IFS='|' read -r id name peer_urls _ <<<"$member"
    [ "$id" != "$own_id" ] || name=${ETCD_NAME:-default}
    for url in ${peer_urls//,/ }; do list+=${list:+,}${name:-$id}=$url; done
  done
  export ETCD_INITIAL_CLUSTER=$list ETCD_INITIAL_CLUSTER_STATE=existing
}

# Takes one step towards starting without data. Prints "restore", "bootstrap" or "join" once it is clear what to do.
next_step() {
  local others snapshot
  others=$(other_members)
  snapshot=$(initial_snapshot)
  if [ -z "$others" ]; then
    if [ -n "$snapshot" ]; then
      echo restore
    elif [ "${ETCD_INITIAL_CLUSTER_STATE:-}" != existing ] || [[ ${ETCD_INITIAL_CLUSTER:-} != *,* ]]; then
      echo bootstrap
    fi
    return
  fi
  read_members "$others" || return 0
  find_self
  if [ -z "$own_id" ]; then
    log "Adding this member to the cluster"
    client "$others" member add "${ETCD_NAME:-default}" --learner "--peer-urls=$ETCD_INITIAL_ADVERTISE_PEER_URLS" >&2 || true
  elif [ -z "$own_name" ]; then
    echo join
  elif [ -z "$own_client_urls" ] && [ -z "$snapshot" ]; then
    echo bootstrap # The others have formed the cluster without this member.
  else
    log "This member has lost its data, so it is removed from the cluster and added again"
    client "$others" member remove "$own_id" >&2 || true
  fi
}

prepare_empty_member() {
  while true; do
    case $(next_step) in
      restore)
        restore "$(initial_snapshot)"
        return
        ;;
      bootstrap) export ETCD_INITIAL_CLUSTER_STATE=new && return ;;
      join) read_members "$(other_members)" && find_self && use_member_list && return ;;
    esac
    log "Waiting for the other members, because this one has no data"
    sleep 1
  done
}

# Only a list from a quorum proves a removal. If there is none, the member starts with its data.
was_removed() {
  local others
  others=$(other_members)
  [ -n "$others" ] && read_members "$others" --dial-timeout=1s --command-timeout=2s 2>/dev/null && find_self && [ -z "$own_id" ]
}

# A new member joins as a learner, so that it cannot cost the cluster its quorum. This runs beside the server until it is a voter.
promote_when_caught_up() {
  local others
  while sleep 1 && kill -0 $$ 2>/dev/null; do
    others=$(other_members)
    [ -n "$others" ] && read_members "$others" 2>/dev/null || continue
    find_self
    [ "$is_learner" = true ] || return 0
    client "$others" member promote "$own_id" 2>/dev/null || true
  done
}

# Writes a copy of the configuration file with the settings that this script has decided, and prints its path.
adjusted_configuration() {
  local copy line name variable names=(data-dir initial-cluster initial-cluster-state initial-cluster-token fairlead-root-password-file)
  copy=$(mktemp)
  while IFS= read -r line || [ -n "$line" ]; do
    [[ " ${names[*]} " == *" ${line%%:*} "* ]] || printf '%s\n' "$line"
  done <"$ETCD_CONF_FILE" >"$copy"
  for name in "${names[@]}"; do
    variable=ETCD_${name^^}
    variable=${variable//-/_}
    [ -z "${!variable:-}" ] || printf "%s: '%s'\n" "$name" "${!variable//\'/\'\'}" >>"$copy"
  done
  echo "$copy"
}

if [ -n "${ETCD_ROOT_PASSWORD:-}" ]; then
  export ETCD_FAIRLEAD_ROOT_PASSWORD_FILE=/dev/fd/3
elif is_yes "${ALLOW_NONE_AUTHENTICATION:-}"; then
  log "Warning: ALLOW_NONE_AUTHENTICATION is set, so authentication is not enabled for you."
else
  fail "set ETCD_ROOT_PASSWORD, or set ALLOW_NONE_AUTHENTICATION=yes to run without authentication"
fi

trap 'exit 143' TERM # As the first process of a container, the shell would ignore the signal.
choose_directories
if has_data && was_removed; then
  # A scale-down removes the member first, and deletes its pod a little later.
  log "This member was removed from its cluster. It joins again in ${FAIRLEAD_REJOIN_SECONDS:-60} s, unless its pod is deleted."
  sleep "${FAIRLEAD_REJOIN_SECONDS:-60}" &
  wait $!
  set_data_aside
fi
has_data || prepare_empty_member
if [[ ${ETCD_INITIAL_CLUSTER:-} == *,* ]]; then promote_when_caught_up & fi
# The data decides the membership. The chart changes these settings when it scales.
if has_data; then unset ETCD_INITIAL_CLUSTER ETCD_INITIAL_CLUSTER_STATE ETCD_INITIAL_CLUSTER_TOKEN; fi

export ETCD_DATA_DIR=$data_dir
[ ! -f "$ETCD_CONF_FILE" ] || server_flags+=(--config-file "$(adjusted_configuration)")
exec 3<<<"${ETCD_ROOT_PASSWORD:-}"
unset "${script_variables[@]}" ETCDCTL_USER ETCDCTL_PASSWORD
exec etcd "${server_flags[@]}"
