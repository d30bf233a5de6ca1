#!/usr/bin/env bash
# debian.sh COMMAND...: runs a command as root in a minimal Debian 12, with this checkout in /src. The first call installs that Debian
# with debootstrap into FAIRLEAD_DEBIAN, and later calls reuse it.
#
# GitHub's runners have Ubuntu, but ./dev needs Debian's packages. Only the root file system is replaced: the tests create namespaces,
# control groups and overlay mounts, which a container would restrict. This is not a sandbox, so use it on a disposable machine.
set -euo pipefail
root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck source=../tools/dev/common.sh
. "$root/tools/dev/common.sh"
debian=${FAIRLEAD_DEBIAN:-/var/lib/fairlead-debian}
[ $# -gt 0 ] || fail "no command was given" ".ci/debian.sh COMMAND..."
need_root ".ci/debian.sh"

if [ ! -d "$debian" ]; then
  rm -rf --one-file-system "$debian.new"
  debootstrap --variant=minbase --include=ca-certificates bookworm "$debian.new"
  # The linters of LLVM 22 are in the security suite.
  read -r _ mirror _ <"$debian.new/etc/apt/sources.list"
  printf 'deb %s %s main\n' "$mirror" bookworm-updates "$mirror-security" bookworm-security >>"$debian.new/etc/apt/sources.list"
  # The checkout belongs to the runner's user, and git rejects a repository of another user.
  mkdir "$debian.new/src"
  printf '[safe]\n\tdirectory = *\n' >"$debian.new/root/.gitconfig"
  mv "$debian.new" "$debian"
fi
cp --dereference --remove-destination /etc/resolv.conf /etc/hosts "$debian/etc/"

# The kernel does not let a process create user namespaces after chroot, so this uses pivot_root. The runner's variables stay outside.
exec env --ignore-environment HOME=/root LANG=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
  unshare --mount sh -ec '
    mount --bind "$0" "$0"
    cd "$0"
    mount --bind "$1" src
    mount -t proc proc proc
    mount -t tmpfs -o mode=755 tmpfs run
    mount --rbind /dev dev
    mount --rbind /sys sys
    pivot_root . mnt
    hash -r
    umount --lazy /mnt
    cd /src
    shift
    exec "$@"' "$debian" "$root" "$@"
