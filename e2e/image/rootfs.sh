#!/usr/bin/env bash
# rootfs.sh server|operator BIN_DIR OUT: the file system of an image, in folder OUT.
# It holds our programs, the shared libraries that they ask for, certificate authorities and the user
# nonroot, and hardly anything else: no shell, no package manager, but the list of packages that scanners read.
# Both ./dev image and the Dockerfile call this.
set -euo pipefail
kind=$1 bin=$2 out=$3
here=$(dirname "${BASH_SOURCE[0]}")

# libraries PROGRAM...: the closure of what the dynamic loader will open, as it names them.
libraries() {
  local lines
  for program in "$@"; do
    lines=$(ldd "$program" 2>/dev/null) || continue # statically linked
    if grep 'not found' <<<"$lines" >&2; then exit 1; fi
    awk '/=> \// {print $3} /^\t\/.*ld-linux/ {print $1}' <<<"$lines"
  done | sort -u
}
# install_program FROM NAME: without debug information, which would be nine tenths of it.
install_program() {
  cp -L "$1" "$out/usr/local/bin/$2"
  chmod 755 "$out/usr/local/bin/$2"
  strip --strip-debug "$out/usr/local/bin/$2" 2>/dev/null || true
}
# install_debian MODE FILE...: files of Debian packages, at the same place.
from_debian=()
install_debian() {
  local mode=$1 file
  shift
  for file in "$@"; do
    mkdir -p "$out$(dirname "$file")"
    cp -L "$file" "$out$file"
    chmod "$mode" "$out$file"
  done
  from_debian+=("$@")
}
# install_time_zones: for the timeZone of a schedule. IANA names begin with a capital letter; the rest is tables and variants.
install_time_zones() {
  local zones=(/usr/share/zoneinfo/[[:upper:]]*) files
  mkdir -p "$out/usr/share/zoneinfo"
  cp -RP --preserve=mode "${zones[@]}" "$out/usr/share/zoneinfo/"
  mapfile -t files < <(find "${zones[@]}" -type f)
  from_debian+=("${files[@]}")
}

rm -rf "$out"
mkdir -p "$out"/{etc,tmp,usr/local/bin,usr/lib,var/lib/fairlead}
# Debian's layout: /lib and /lib64 are links into /usr.
ln -s usr/lib "$out/lib"
mkdir -p "$out/usr/lib64"
ln -s usr/lib64 "$out/lib64"
case $kind in
  server)
    install_program "$bin/fairlead" fairlead
    ln -s fairlead "$out/usr/local/bin/etcd"
    install_program "$bin/fairleadctl" fairleadctl
    ln -s fairleadctl "$out/usr/local/bin/etcdctl"
    ln -s fairleadctl "$out/usr/local/bin/etcdutl"
    # The operator's init container calls it where a volume belongs to root (spec.storage.fixPermissions).
    mkdir -p "$out/usr/bin"
    ln -s usr/bin "$out/bin"
    install_debian 755 /bin/chown
    programs=("$bin/fairlead" "$bin/fairleadctl" /bin/chown)
    ;;
  operator)
    install_program "$bin/fairlead-operator" fairlead-operator
    install_time_zones
    rmdir "$out/var/lib/fairlead"
    programs=("$bin/fairlead-operator")
    ;;
  *)
    echo "rootfs.sh: '$kind' is neither server nor operator" >&2
    exit 1
    ;;
esac
opened=$("$here/opened.sh")
install_debian 755 "$opened"
needed=$(libraries "${programs[@]}" "$opened")
mapfile -t needed <<<"$needed"
install_debian 755 "${needed[@]}"
# A scanner asks the last two which Debian it is.
install_debian 644 /etc/ssl/certs/ca-certificates.crt /usr/lib/os-release /etc/debian_version
ln -s ../usr/lib/os-release "$out/etc/os-release"
"$here/packages.py" "$out" "${from_debian[@]}"
printf 'root:x:0:0:root:/:/sbin/nologin\nnonroot:x:65532:65532:nonroot:/:/sbin/nologin\n' >"$out/etc/passwd"
printf 'root:x:0:\nnonroot:x:65532:\n' >"$out/etc/group"
printf 'hosts: files dns\n' >"$out/etc/nsswitch.conf"
find "$out" -type d -exec chmod 755 {} +
chmod 1777 "$out/tmp"
if [ -d "$out/var/lib/fairlead" ]; then
  chmod 700 "$out/var/lib/fairlead"
  # The Dockerfile copies owners along; mkimage.py gives the folder to the image's user by itself.
  [ "$(id -u)" != 0 ] || chown 65532:65532 "$out/var/lib/fairlead"
fi
