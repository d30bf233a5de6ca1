# ./dev package: builds the files of a release, which packaging/README.md lists. `test` also installs and runs them.

# shellcheck source=image.sh
. "$root/tools/dev/image.sh"
# shellcheck source=static.sh
. "$root/tools/dev/static.sh"

package_dir=$root/build/package
package_work=$root/build/package-work
package_usage="./dev package [test] [--arch amd64|arm64], or ./dev package push REGISTRY/PATH"

# Packages use the commit time, so that builds are reproducible.
commit_time() { git -C "$root" log -1 --format=%ct 2>/dev/null || date +%s; }

# build_architecture ARCHITECTURE TREE: builds the programs, and the images in TREE/images.
build_architecture() {
  if [ "$1" = "$host_arch" ]; then
    make_images
    make_drop_in_images
  else
    say "Building for $1 (--arch $host_arch skips this)"
    configure_cross
    compile "$2" "${user_programs[@]/#/bin/}" bin/fairlead-local
    once "$sysroot-tools" "coreutils and bash for $1" create_sysroot "$sysroot-tools.new" coreutils bash
    local bin_dir=$2/bin image_dir=$2/images image_arch=$1
    local rootfs_options=(--cpu "$cross_cpu" --sysroot "$sysroot" --sysroot "$sysroot-tools")
    locked "$image_dir/images" write_images
    make_drop_in_images
  fi
  say "Packages for $1"
  build_static "$1" "$2"
}

# stage_files ARCHITECTURE TREE: installs the files that the archive and the Debian package share.
stage_files() {
  local stage=$package_work/$1/root program strip=strip
  [ "$1" = "$host_arch" ] || strip=$cross_cpu-linux-gnu-strip
  mkdir -p "$stage/usr/bin"
  for program in "${static_programs[@]}"; do "$strip" --strip-unneeded -o "$stage/usr/bin/$program" "$2/static/$program"; done
  chmod 755 "$stage"/usr/bin/*
  DESTDIR=$stage quietly "manual and man pages" "$log_dir/package-install.log" cmake --install "$2" --prefix /usr --component data ||
    fail "cmake --install failed" "the reason is above"
  python3 -B "$root/packaging/licenses.py" "$2" "$stage/usr/share/doc/fairlead/licenses" "${static_programs[@]/#/static/}" \
    bin/{fairlead,fairleadctl,fairlead-operator} >"$package_work/$1/packages.json" ||
    fail "the licences could not be collected" "the reason is above"
}

# make_archive ARCHITECTURE
make_archive() {
  local name=fairlead-$version-linux-$1 usr=$package_work/$1/root/usr tree unit chart
  tree=$package_work/$1/$name
  mkdir -p "$tree"/{charts,manifests}
  cp -r "$usr"/bin/* "$usr/share/man" "$root"/packaging/{*.default,alerts.yaml,dashboard.json} "$root/LICENSE" "$tree/"
  cp -r "$usr/share/doc/fairlead" "$tree/manual"
  mv "$tree/manual/licenses" "$tree/"
  # A symbolic link would break when moved, and tar cannot extract a hard link without its target.
  cp "$tree"/{fairlead,etcd}
  cp "$tree"/{fairleadctl,etcdctl}
  cp "$tree"/{fairleadctl,etcdutl}
  sed -i 's|/usr/share/doc/fairlead|manual|' "$tree"/man/man1/*
  # Without a path, systemd searches /usr/local/bin and /usr/bin.
  for unit in "$usr"/lib/systemd/system/*; do sed 's|=/usr/bin/|=|; s| file:.*||' "$unit" >"$tree/${unit##*/}"; done
  for chart in "$package_dir"/*.tgz; do
    cp "$chart" "$tree/charts/"
    tar -C "$tree/charts" -xzf "$chart" # The manual refers to the charts as directories.
  done
  cp -r "$root"/manifests/{argocd,crds,samples,operator.yaml} "$tree/manifests/"
  sed -i "s|\(image[:=].*\):dev$|\1:$version|" "$tree/manifests/operator.yaml" # the tags in the image archive
  sed "s/@VERSION@/$version/g; s/@ARCH@/$1/g" "$root/packaging/archive.md" >"$tree/README.md"
  write_archive "$1" "$name" "$name.tar.gz"
}

# make_etcd_archive ARCHITECTURE: has the layout of etcd's archives, which tools such as Kubespray expect. Call it after make_archive.
make_etcd_archive() {
  local name from=$package_work/$1/fairlead-$version-linux-$1
  name=etcd-v$(etcd_api_version)-linux-$1
  mkdir "$package_work/$1/$name"
  cp -r "$from"/{etcd,etcdctl,etcdutl,fairleadctl,LICENSE,licenses} "$package_work/$1/$name/"
  write_archive "$1" "$name" "$name-fairlead-$version.tar.gz"
}

# write_archive ARCHITECTURE DIRECTORY FILE
write_archive() {
  quietly "archive" "$log_dir/package-archive.log" \
    tar -C "$package_work/$1" --sort=name --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --mtime="@$release_time" \
    -I 'gzip -n4' -cf "$package_dir/$3" "$2" || fail "tar failed" "the reason is above"
}

# make_deb ARCHITECTURE
make_deb() {
  local tree=$package_work/$1/deb name size
  cp -r "$package_work/$1/root" "$tree"
  mkdir "$tree"/{lib,DEBIAN}
  mv "$tree/usr/lib/systemd" "$tree/lib/" # where Debian 12 and earlier releases of the package have it
  gzip -n9 "$tree"/usr/share/man/man1/*
  ln -s packaging/alerts.yaml "$tree/usr/share/doc/fairlead/alerts.yaml"
  install -m 644 "$root/packaging/debian/copyright" "$tree/usr/share/doc/fairlead/"
  install -D -m 644 "$root/packaging/fairlead.default" "$tree/etc/default/fairlead"
  for name in fairlead-archive fairlead-replicate; do # These files can hold passwords.
    install -m 600 "$root/packaging/$name.default" "$tree/etc/default/$name"
  done
  size=$(du -sk --apparent-size "$tree" | cut -f1)
  sed "s/@VERSION@/$version/; s/@ARCH@/$1/; s/@SIZE@/$size/" "$root/packaging/debian/control" >"$tree/DEBIAN/control"
  install -m 755 "$root"/packaging/debian/{postinst,prerm,postrm} "$tree/DEBIAN/"
  printf '/etc/default/%s\n' fairlead{,-archive,-replicate} >"$tree/DEBIAN/conffiles"
  (cd "$tree" && find usr lib etc -type f -exec md5sum {} + | sort -k2 >DEBIAN/md5sums)
  SOURCE_DATE_EPOCH=$release_time quietly "Debian package" "$log_dir/package-deb.log" \
    dpkg-deb --root-owner-group -Zxz -z1 --build "$tree" "$package_dir/fairlead_${version}_$1.deb" ||
    fail "dpkg-deb failed" "the reason is above"
}

release_sbom() { python3 -B "$root/packaging/sbom.py" "$version" "$release_time" "$package_dir" "$package_work"; }

# make_packages ARCHITECTURE...
make_packages() {
  local arch tree images=()
  [ "$FAIRLEAD_TOOLCHAIN" = apt ] || fail "./dev package needs Debian's static libraries" \
    "run it on Debian with FAIRLEAD_TOOLCHAIN=apt; ./dev image and cmake --install work with any toolchain"
  umask 022
  rm -rf --one-file-system "$package_work" "${package_dir:?}"/*
  mkdir -p "$package_dir"
  "$root/e2e/charts/package.sh" "$package_dir" "$release_time"
  for arch in "$@"; do
    if [ "$arch" = "$host_arch" ]; then tree=$(tree_of release); else tree=$(tree_of cross); fi
    build_architecture "$arch" "$tree"
    locked "$tree/tree" stage_files "$arch" "$tree"
    make_archive "$arch"
    make_etcd_archive "$arch"
    make_deb "$arch"
    images+=("$tree"/images/{fairlead,fairlead-operator,etcd,fairlead-bitnami}.tar)
  done
  say "The release in $package_dir"
  python3 -B "$root/packaging/image/bundle.py" "${images[@]}" | gzip -n1 >"$package_dir/fairlead-$version-images.tar.gz"
  release_sbom >"$package_dir/fairlead-$version.cdx.json"
  (cd "$package_dir" && sha256sum -- etcd-v* fairlead* >SHA256SUMS && du -h --apparent-size -- * | sed 's/^/   /')
}

verb_package() {
  local action=make_packages architectures=("$host_arch" "$cross_arch") version release_time
  version=$(fairlead_version) release_time=$(commit_time)
  case ${1:-} in
    push)
      # shellcheck source=push.sh
      . "$root/tools/dev/push.sh"
      push_release "${@:2}"
      return
      ;;
    test)
      # shellcheck source=../../e2e/package/run.sh
      . "$root/e2e/package/run.sh"
      action=test_release
      shift
      ;;
  esac
  if [[ "$*" =~ ^--arch[\ =](amd64|arm64)$ ]]; then
    architectures=("${BASH_REMATCH[1]}")
  elif [ $# != 0 ]; then
    fail "./dev package does not accept '$*'" "$package_usage"
  fi
  locked "$package_dir" "$action" "${architectures[@]}"
}
