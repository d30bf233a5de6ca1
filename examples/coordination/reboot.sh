#!/usr/bin/env bash
# reboot.sh acquire|release HOST: a semaphore that lets one host at a time update (or SLOTS hosts).
#
#   reboot.sh acquire "$HOSTNAME" && apt-get -y upgrade && reboot    # and once it is healthy again:
#   reboot.sh release "$HOSTNAME"
#
# One key lists the holders, and is only written if it is still as it was read. Both verbs may be repeated.
# The usual mistake is a lock with a lease. It expires while its holder reboots, and an update that breaks hosts then
# takes down one after the other. Here a host that does not come back stops the rollout until somebody releases it.
set -u
[[ $# = 2 && $1 =~ ^(acquire|release)$ && $2 =~ ^[[:alnum:]._-]+$ ]] ||
  { echo "usage: reboot.sh acquire|release HOST" >&2; exit 2; }
verb=$1 host=$2 key=/reboot/holders
ctl=(fairleadctl --endpoints "${ENDPOINT:-localhost:2379}")

while :; do
  found=$("${ctl[@]}" get $key -w json) || { sleep 1; continue; }
  read -r revision modified holders < <(jq -r \
    '"\(.header.revision) \(.kvs[0].mod_revision // 0) \(.kvs[0].value // "" | @base64d)"' <<<"$found")
  others=() held=no
  for holder in $holders; do
    if [ "$holder" = "$host" ]; then held=yes; else others+=("$holder"); fi
  done

  case $verb-$held in
    acquire-yes | release-no) echo "${verb}d"; exit ;;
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
  # Won, lost or unanswered: the next get tells.
  printf 'mod("%s") = "%s"\n\nput %s -- "%s"\n\n\n' $key "$modified" $key "${holders# }" | "${ctl[@]}" txn >/dev/null || sleep 1
done
