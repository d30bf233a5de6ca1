# Builds for the other architecture (cross_arch) in build/cross. Its libraries are unpacked into the cache with a private apt state, so
# the packages of this machine do not change.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"

# private_apt STATE ARCHITECTURE ARGUMENT...: runs apt-get as if nothing were installed, with its files in the directory STATE.
private_apt() {
  mkdir -p "$1"/{lists,archives}/partial && touch "$1/status" &&
    apt-get -q -o "Dir::State=$1" -o "Dir::State::status=$1/status" -o "Dir::Cache=$1" -o "APT::Architecture=$2" \
      -o "APT::Architectures=$2" -o "APT::Sandbox::User=$(id -un)" -o Acquire::Retries=1 -o Acquire::http::Timeout=10 "${@:3}"
}

# Sets sysroot, and cross_options for CMake. The sysroot is created again when this machine's libraries are upgraded.
setup_sysroot() {
  local packages
  [ "$FAIRLEAD_TOOLCHAIN" = apt ] || fail "building for $cross_arch needs Debian's packages" "run it on Debian with FAIRLEAD_TOOLCHAIN=apt"
  mapfile -t packages < <(expand_requirements @libraries libc6-dev)
  sysroot=$cache_dir/sysroot-$cross_arch-$(dpkg-query -W "${packages[@]}" | sha256sum | cut -c 1-12)
  once "$sysroot" "libraries for $cross_arch" create_sysroot "$sysroot.new" "${packages[@]}"
  cross_options=("-DFAIRLEAD_CPU=$cross_cpu" "-DCMAKE_SYSROOT=$sysroot")
}
create_sysroot() {
  local tree=$1 deb link
  private_apt "$tree/apt" "$cross_arch" update &&
    private_apt "$tree/apt" "$cross_arch" install --download-only --yes --no-install-recommends "${@:2}" || return
  mkdir -p "$tree"/{usr/lib,usr/lib64,var/lib/dpkg/info} && ln -s usr/lib usr/lib64 "$tree" || return
  for deb in "$tree"/apt/archives/*.deb; do unpack_and_record "$deb" "$tree" || return; done
  # An absolute link would point to a file of this machine.
  while read -r link; do
    ln -sfn "$(realpath -ms --relative-to="${link%/*}" "$tree$(readlink "$link")")" "$link" || return
  done < <(find "$tree" -type l -lname '/*')
  rm -rf "$tree/apt"
}
# Records the package for `dpkg-query --admindir`, from which the images' package lists and the SBOM are generated.
unpack_and_record() {
  local database=$2/var/lib/dpkg name
  name=$(dpkg-deb --field "$1" Package) &&
    dpkg-deb --fsys-tarfile "$1" | tar -C "$2" --keep-directory-symlink -xv | sed 's|^\.||; s|/$||; s|^$|/.|' >"$database/info/$name.list" &&
    { dpkg-deb --field "$1" && printf 'Status: install ok installed\n\n'; } >>"$database/status"
}

configure_cross() {
  setup_sysroot
  configure cross "${cross_options[@]}"
}
