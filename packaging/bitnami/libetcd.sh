# Functions that the scripts share.
# shellcheck shell=bash

log() { printf '%(%FT%T%z)T %s\n' -1 "$*" >&2; }
fail() {
  log "Error: $*"
  exit 1
}
is_yes() { [[ ${1,,} =~ ^(yes|true|1)$ ]]; }

# Prints the TLS flags of etcdctl. The chart's defragmentation job calls this function by name.
etcdctl_auth_flags() {
  local flags=() extra=${ETCD_EXTRA_AUTH_FLAGS:-}
  if [ -f "${ETCD_CERT_FILE:-}" ] && [ -f "${ETCD_KEY_FILE:-}" ]; then flags+=("--cert=$ETCD_CERT_FILE" "--key=$ETCD_KEY_FILE"); fi
  if [ -f "${ETCD_TRUSTED_CA_FILE:-}" ]; then
    flags+=("--cacert=$ETCD_TRUSTED_CA_FILE")
  elif is_yes "${ETCD_AUTO_TLS:-}" || [ -n "${ETCD_CERT_FILE:-}" ]; then
    flags+=(--insecure-transport=false --insecure-skip-tls-verify) # There is no CA to verify the server with.
  fi
  echo "${flags[*]} ${extra//[,;]/ }"
}

# client ENDPOINTS ARGUMENT...
client() {
  local flags
  read -ra flags <<<"$(etcdctl_auth_flags)"
  env -u ETCDCTL_ENDPOINTS -u ETCDCTL_API etcdctl "--endpoints=$1" "${flags[@]}" "${@:2}"
}

# Prints HOST:PORT of the first URL in a list.
address_of() {
  local address=${1%%,*}
  address=${address#*://}
  echo "${address%/}"
}

client_port() {
  local address
  address=$(address_of "$ETCD_ADVERTISE_CLIENT_URLS")
  echo "${address##*:}"
}

# listening ADDRESS...: prints those that accept connections, separated by commas.
listening() {
  local address host found=()
  mapfile -t found < <(
    for address in "$@"; do
      host=${address%:*}
      # shellcheck disable=SC2016 # The inner shell expands these.
      { ! timeout 3 bash -c ': <>"/dev/tcp/$0/$1"' "${host//[][]/}" "${address##*:}" 2>/dev/null || echo "$address"; } &
    done
    wait
  )
  (IFS=, && echo "${found[*]}")
}

# read_members ENDPOINTS [FLAG...]: sets `members` to lines of ID, name, peer URLs, client URLs and whether it is a learner, separated by "|".
# shellcheck disable=SC2034 # The callers use `members`.
read_members() {
  local list line fields
  list=$(client "$1" member list --write-out=simple "${@:2}") && [ -n "$list" ] || return 1
  members=()
  while read -r line; do
    IFS='|' read -ra fields <<<"${line//, /|}"
    members+=("${fields[0]}|${fields[2]}|${fields[3]}|${fields[4]}|${fields[5]:-false}")
  done <<<"$list"
}
