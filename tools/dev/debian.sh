# Creates a minimal Debian 12 with debootstrap and caches it as an archive. It is the base image for the Dockerfile
# and the system that ./dev package test installs into.

debian_archive=$cache_dir/debian-bookworm.tar

debian_base_archive() { once "$debian_archive" "Debian 12 by debootstrap" bootstrap_debian; }
bootstrap_debian() {
  local folder
  folder=$(mktemp -d "$cache_dir/debootstrap-XXXXXX") && debootstrap --variant=minbase bookworm "$folder" || return
  # The machine's package sources and settings work here; Debian's own may not be reachable.
  rm "$folder/etc/apt/sources.list" "$folder"/var/cache/apt/archives/*.deb
  cp -r /etc/apt/. "$folder/etc/apt/" && chmod 755 "$folder" && tar -C "$folder" -cf "$debian_archive.new" . && rm -rf "$folder"
}
