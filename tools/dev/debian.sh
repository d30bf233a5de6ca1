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
