#!/usr/bin/env bash
# reboot.sh acquire|release HOST: a semaphore that lets one host at a time update (or SLOTS hosts).
#
#   reboot.sh acquire "$HOSTNAME" && apt-get -y upgrade && reboot    # and once it is healthy again:
#   reboot.sh release "$HOSTNAME"
#
# One key lists the holders and is updated by compare-and-swap. Both commands are idempotent.
# The usual mistake is a lock with a lease. It expires while its holder reboots, so a bad update takes down one host
# after another. Here a host that does not recover blocks the rollout until an administrator releases its slot.
set -u
[[ $# = 2 && $1 =~ ^(acquire|release)$ && $2 =~ ^[[:alnum:]._-]+$ ]] ||
  { echo "usage: reboot.sh acquire|release HOST" >&2; exit 2; }
action=$1 host=$2 key=/reboot/holders
ctl=(fairleadctl --endpoints "${ENDPOINT:-localhost:2379}")

while :; do
  found=$("${ctl[@]}" get $key -w json) || { sleep 1; continue; }
  read -r revision modified holders < <(jq -r \
    '"\(.header.revision) \(.kvs[0].mod_revision // 0) \(.kvs[0].value // "" | @base64d)"' <<<"$found")
  others=() held=no
  for holder in $holders; do
    if [ "$holder" = "$host" ]; then held=yes; else others+=("$holder"); fi
  done

  case $action-$held in
    acquire-yes | release-no) echo "${action}d"; exit ;;
    release-yes) holders=${others[*]} ;;
    acquire-no)
      if [ ${#others[@]} -ge "${SLOTS:-1}" ]; then
        echo "waiting for $holders"
        read -r < <(exec timeout --foreground 60 "${ctl[@]}" watch $key --rev $((revision + 1)))
        kill $! 2>/dev/null
        continue
      fi
      holders="$holders $host"
      ;;
  esac
  # The next get shows whether the transaction succeeded, even if its response is lost.
  printf 'mod("%s") = "%s"\n\nput %s -- "%s"\n\n\n' $key "$modified" $key "${holders# }" | "${ctl[@]}" txn >/dev/null || sleep 1
done
