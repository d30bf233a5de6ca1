# Creates a minimal Debian with debootstrap and caches it as an archive. It is the base image for the Dockerfile, and the system
# on which the quickstart and the packages are tested.

# debian_base_archive [SUITE]: sets debian_archive. The default is bookworm (Debian 12).
debian_base_archive() {
  local suite=${1:-bookworm}
  debian_archive=$cache_dir/debian-$suite-minimal.tar
  once "$debian_archive" "Debian $suite by debootstrap" bootstrap_debian "$suite"
}
bootstrap_debian() {
  local folder
  folder=$(mktemp -d "$cache_dir/debootstrap-XXXXXX") && debootstrap --variant=minbase "$1" "$folder" || return
  rm "$folder"/var/cache/apt/archives/*.deb
  # npm may need this machine's additional CAs to reach a proxy or a mirror.
  [ ! -d /usr/local/share/ca-certificates ] || cp -rL /usr/local/share/ca-certificates "$folder/usr/local/share/"
  # This machine's apt settings may include a proxy or a mirror.
  if grep -qx "VERSION_CODENAME=$1" /etc/os-release; then
    rm "$folder/etc/apt/sources.list" && cp -r /etc/apt/. "$folder/etc/apt/"
  else
    cp -r /etc/apt/apt.conf.d "$folder/etc/apt/"
  fi && chmod 755 "$folder" && tar -C "$folder" -cf "$debian_archive.new" . && rm -rf "$folder"
}

# systemd_image: sets systemd_root to a Debian 12 that can boot, with the tools that the manual expects on a server.
systemd_packages=(ca-certificates curl dbus iproute2 jq libpam-systemd openssh-server openssl procps sudo systemd-sysv)
systemd_image() {
  debian_base_archive
  systemd_root=$cache_dir/debian-systemd-$(sha256sum <<<"${systemd_packages[*]}" | cut -c 1-8)
  once "$systemd_root" "Debian with systemd" install_systemd "$systemd_root.new"
}
install_systemd() {
  mkdir "$1" && tar -C "$1" -xf "$debian_archive" && cp /etc/resolv.conf "$1/etc/" || return
  printf '#!/bin/sh\nexit 101\n' >"$1/usr/sbin/policy-rc.d" && chmod 755 "$1/usr/sbin/policy-rc.d" || return
  DEBIAN_FRONTEND=noninteractive chroot "$1" sh -ec 'apt-get -q update; apt-get -q -y install --no-install-recommends "$@"; apt-get clean' \
    sh "${systemd_packages[@]}" || return
  # The hosts have no route to a name server or a package mirror.
  rm -rf "$1"/usr/sbin/policy-rc.d "$1"/var/lib/apt/lists/*_* && : >"$1/etc/resolv.conf" && : >"$1/etc/machine-id"
}
