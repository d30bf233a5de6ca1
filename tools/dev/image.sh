# ./dev image: builds the images as archives for `ctr images import` and `docker load`.

# shellcheck source=build.sh
. "$root/tools/dev/build.sh"
# shellcheck source=../../packaging/image/settings.sh
. "$root/packaging/image/settings.sh"

image_dir=$root/build/images
# ./dev package overrides these for the other architecture.
image_arch=$host_arch rootfs_options=()

# make_image KIND PROGRAM NAME SETTINGS...: builds an image unless its archive is up to date.
make_image() {
  local kind=$1 program=$2 name=$3 archive input current=1
  shift 3
  archive=${name##*/}
  archive=$image_dir/${archive%:*}.tar
  [ -x "$program" ] || fail "cannot build the $kind image: $program does not exist" "run ./dev build"
  for input in "$program" "$bin_dir/fairleadctl" "$root"/packaging/{image,bitnami,bitnami/etcd}/* /var/lib/dpkg/status; do # The last stands for libraries.
    [ "$archive" -nt "$input" ] || current=
  done
  if [ -n "$current" ]; then
    note "$name: $archive is up to date"
    return
  fi
  python3 -B "$root/packaging/image/rootfs.py" "$kind" "$bin_dir" "$archive.root" "${rootfs_options[@]}" ||
    fail "cannot build the $kind image" "the reason is above"
  python3 "$root/packaging/image/mkimage.py" --name "$name" --arch "$image_arch" --root "$archive.root" --out "$archive" "$@"
  rm -rf "$archive.root"
  note "$name: $archive, $(($(stat -c %s "$archive") / 1048576)) MiB"
}

fairlead_version() {
  sed -n 's/.*kFairleadVersion = "\(.*\)".*/\1/p' "$root/base/version.h" | grep . ||
    fail "base/version.h does not define kFairleadVersion"
}

etcd_api_version() { sed -n 's/.*kEtcdVersion = "\(.*\)".*/\1/p' "$root/base/version.h"; }
# kubeadm compares this tag with the running one as a semantic version. It sorts after etcd's own tags, such as 3.7.5-0.
etcd_image_tag() { echo "$(etcd_api_version)-fairlead.$(fairlead_version)"; }

make_images() {
  build_programs fairlead fairleadctl fairlead-operator
  say "Images"
  locked "$image_dir/images" write_images
}
write_images() {
  local version
  # The charts use the version tag; the manifests and docs use the dev tag.
  version=$(fairlead_version)
  make_image server "$bin_dir/fairlead" "$server_image" --name "${server_image%:*}:$version" "${server_settings[@]}"
  make_image operator "$bin_dir/fairlead-operator" "$operator_image" --name "${operator_image%:*}:$version" "${operator_settings[@]}"
}

# The images that take the place of etcd's and of Bitnami's. The demo and most tests do not need them.
make_drop_in_images() { locked "$image_dir/images" write_drop_in_images; }
write_drop_in_images() {
  make_image etcd "$bin_dir/fairlead" "$etcd_image" --name "${etcd_image%:*}:$(etcd_image_tag)" "${etcd_settings[@]}"
  make_image bitnami "$bin_dir/fairlead" "$bitnami_image" --name "${bitnami_image%:*}:$(fairlead_version)" "${bitnami_settings[@]}"
}

# Verifies the package lists that vulnerability scanners read from the images.
# shellcheck disable=SC2120 # smoke.sh passes --as-installed
check_package_lists() {
  local code=0
  [ "$FAIRLEAD_TOOLCHAIN" = apt ] || return 0
  run_pytest "IMAGE_DIR=$image_dir" "AS_INSTALLED=${1:-}" -s packaging/image ${1:+--short} >"$log_dir/image-packages.log" || code=$?
  sed '/^   ok /d; /^$/d; / passed, /d; s/^/   | /' "$log_dir/image-packages.log"
  case_result $code "the images list the Debian packages that their libraries are from"
}

verb_image() {
  case "$*" in
    '')
      make_images
      make_drop_in_images
      ;;
    --dockerfile)
      # shellcheck source=dockerfile.sh
      . "$root/tools/dev/dockerfile.sh"
      make_images
      make_drop_in_images
      check_package_lists
      dockerfile_images
      compare_images
      print_score
      ;;
    *) fail "'./dev image $*' is unknown" "./dev image [--dockerfile]" ;;
  esac
}
