# ./dev test fresh: each command of the README's quickstart, as the first command on a minimal Debian 12 without caches.
# It tests the commit HEAD, not the working tree.

# shellcheck source=../../tools/dev/debian.sh
. "$root/tools/dev/debian.sh"

# fresh_machine SOURCE: a new root file system in $machine, with a clone or an archive of HEAD in /src.
fresh_machine() {
  machine=$(mktemp -d "$cache_dir/fresh-XXXXXX")
  tar -C "$machine" -xf "$debian_archive"
  cp /etc/resolv.conf "$machine/etc/"
  case $1 in
    clone) git clone --quiet --no-hardlinks "$root" "$machine/src" ;;
    archive) git -C "$root" archive --prefix=src/ HEAD | tar -C "$machine" -x ;;
  esac
}
remove_fresh_machine() {
  if [ -n "${FAIRLEAD_KEEP:-}" ]; then note "kept $machine"; else rm -rf --one-file-system "$machine"; fi
}

# fresh_case NAME UID SCRIPT: runs SCRIPT in /src. Its mounts and processes disappear when it exits.
fresh_case() {
  local name=$1 user=$2 script=$3 home=/root begin=$SECONDS code=0
  [ "$user" = 0 ] || home=/tmp
  # unshare ignores SIGTERM. timeout passes it on to the whole process group.
  quietly "$name" "$log_dir/${name//[^a-z]/-}.log" timeout --kill-after=2 2h unshare --mount --pid --kill-child sh -ec '
    mount --bind "$0" "$0"
    mount -t proc proc "$0/proc"
    mount --rbind /dev "$0/dev"
    mount --rbind /sys "$0/sys"
    exec "$@"' "$machine" chroot --userspec="$user:$user" "$machine" \
    env -i -C /src HOME="$home" PATH=/usr/sbin:/usr/bin:/sbin:/bin ${http_proxy:+"http_proxy=$http_proxy"} \
    bash -ec "$script; exit" || code=$?
  case_result $code "$name ($((SECONDS - begin)) s)"
}

fresh_demo() {
  fresh_case "demo from the $1" 0 '
    ./dev demo --local
    . ~/.cache/fairlead/local-demo/node/clients/demo.default.env
    build/bin/fairleadctl put color blue
    [ "$(build/bin/fairleadctl get color --print-value-only)" = blue ]
    ./dev demo --local down'
}
fresh_test() {
  fresh_case "test from the $1" 0 './dev test'
  chown -R 65534:65534 "$machine/src"
  fresh_case "test from the $1 again without root" 65534 './dev test'
}

# test_fresh [demo | test] [archive | clone]
test_fresh() {
  local word source commands=() sources=()
  for word in "$@"; do
    case $word in
      demo | test) commands+=("$word") ;;
      archive | clone) sources+=("$word") ;;
      *) fail "unknown argument '$word'" "./dev test fresh [demo | test] [archive | clone]" ;;
    esac
  done
  [ ${#commands[@]} -gt 0 ] || commands=(demo test)
  [ ${#sources[@]} -gt 0 ] || sources=(archive clone)
  say "The quickstart of commit $(git -C "$root" rev-parse --short HEAD) on a minimal Debian 12"
  debian_base_archive
  for source in "${sources[@]}"; do
    for word in "${commands[@]}"; do
      trap remove_fresh_machine EXIT
      fresh_machine "$source"
      "fresh_$word" "$source"
      trap - EXIT
      remove_fresh_machine
    done
  done
}
