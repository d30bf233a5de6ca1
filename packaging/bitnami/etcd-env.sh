# Sets the variables of Bitnami's image. Every script sources this file.
# shellcheck shell=bash

# These variables configure the scripts. The server does not know them.
script_variables=(ETCD_ROOT_PASSWORD ALLOW_NONE_AUTHENTICATION ETCD_ON_K8S ETCD_CLUSTER_DOMAIN ETCD_START_FROM_SNAPSHOT
  ETCD_INIT_SNAPSHOTS_DIR ETCD_INIT_SNAPSHOT_FILENAME ETCD_DISASTER_RECOVERY ETCD_SNAPSHOTS_DIR ETCD_SNAPSHOT_HISTORY_LIMIT
  ETCD_PREUPGRADE_START_DELAY ETCD_EXTRA_AUTH_FLAGS ETCD_DISABLE_PRESTOP ETCD_DISABLE_STORE_MEMBER_ID ETCD_CONF_FILE)

# NAME_FILE names a file with the value of NAME.
read_file_variables() {
  local name file
  for name in "${script_variables[@]}" ETCD_{NAME,LOG_LEVEL,INITIAL_CLUSTER,INITIAL_CLUSTER_TOKEN} \
    ETCD_{LISTEN,ADVERTISE}_CLIENT_URLS ETCD_{LISTEN,INITIAL_ADVERTISE}_PEER_URLS; do
    file=${name}_FILE
    [ -n "${!file:-}" ] || continue
    if [ ! -r "${!file}" ]; then
      echo "Error: cannot read ${!file}, which $file names" >&2
      exit 1
    fi
    export "$name=$(<"${!file}")"
    unset "$file"
  done
}

# ETCD_CFG_NAME stands for a key of the configuration file, and each of those has a variable of its own.
read_cfg_variables() {
  local name setting
  for name in "${!ETCD_CFG_@}"; do
    setting=${name#ETCD_CFG_}
    case $setting in CLIENT_CERT_FILE | CLIENT_KEY_FILE | CLIENT_TRUSTED_CA_FILE | CLIENT_AUTO_TLS | CLIENT_CLIENT_*) setting=${setting#CLIENT_} ;; esac
    export "ETCD_$setting=${!name}"
    unset "$name"
  done
}

# The server ignores its environment if it has a configuration file, so the scripts must use that file's values too.
read_configuration_file() {
  local line name
  local pattern="^(name|data-dir|advertise-client-urls|initial-advertise-peer-urls|initial-cluster(-token|-state)?): *[\"']?([^\"'[:space:]#]+)"
  [ -f "$ETCD_CONF_FILE" ] || return 0
  while IFS= read -r line || [ -n "$line" ]; do
    [[ $line =~ $pattern ]] || continue
    name=${BASH_REMATCH[1]^^}
    export "ETCD_${name//-/_}=${BASH_REMATCH[3]}"
  done <"$ETCD_CONF_FILE"
}

read_file_variables
read_cfg_variables
ETCD_CONF_FILE=${ETCD_CONF_FILE:-${ETCD_CONFIG_FILE:-/opt/bitnami/etcd/conf/etcd.yaml}}
read_configuration_file
export ETCD_DATA_DIR=${ETCD_DATA_DIR:-/bitnami/etcd/data}
export ETCD_LISTEN_CLIENT_URLS=${ETCD_LISTEN_CLIENT_URLS:-http://0.0.0.0:2379}
export ETCD_ADVERTISE_CLIENT_URLS=${ETCD_ADVERTISE_CLIENT_URLS:-http://127.0.0.1:2379}
ETCD_SNAPSHOTS_DIR=${ETCD_SNAPSHOTS_DIR:-/snapshots}
# The password stays off the command lines, where other processes could read it.
[ -z "${ETCD_ROOT_PASSWORD:-}" ] || export ETCDCTL_USER=root ETCDCTL_PASSWORD=$ETCD_ROOT_PASSWORD
