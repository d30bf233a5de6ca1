# ./dev package: builds the Debian package, the release and image archives, an SBOM and checksums. `test` also installs
# and runs them.

# shellcheck source=image.sh
. "$root/tools/dev/image.sh"

package_dir=$root/build/package
package_work=$root/build/package-work

# Packages use the commit time, so that builds are reproducible.
commit_time() { git -C "$root" log -1 --format=%ct 2>/dev/null || date +%s; }

build_packaged() {
  build_programs fairlead fairleadctl kubectl-fairlead
  compile "$root/build" standalone/fairlead standalone/fairleadctl
}

# stripped FROM TO: installs a program without its debug information, which is 90% of its size.
stripped() {
  install -D -m 755 "$1" "$2"
  strip --strip-debug --strip-unneeded "$2"
}

# ---- the Debian package ----------------------------------------------------------------------------

# library_packages PROGRAM...: prints the programs' package dependencies, with minimum versions.
library_packages() {
  local folder=$package_work/shlibdeps
  mkdir -p "$folder/debian"
  printf 'Source: fairlead\n\nPackage: fairlead\nArchitecture: amd64\n' >"$folder/debian/control"
  (cd "$folder" && dpkg-shlibdeps -O --warnings=0 "$@") | sed 's/^shlibs:Depends=//'
}

# install_manual DIRECTORY: installs the docs with the repository's layout, so that relative links work.
install_manual() {
  local file list=(git ls-files)
  [ -e "$root/.git" ] && command -v git >/dev/null || list=(grep -rl '') # a source archive has no index
  (cd "$root" && "${list[@]}" README.md ARCHITECTURE.md CONTRIBUTING.md SECURITY.md docs examples manifests/README.md \
    operator/plan/README.md charts/*/README.md charts/*/values.yaml packaging/*.yaml packaging/*.json) |
    while read -r file; do install -D -m 644 "$root/$file" "$1/$file"; done
  ln -s packaging/alerts.yaml "$1/alerts.yaml"
}

make_deb() {
  local tree=$package_work/deb version programs depends deb
  version=$(fairlead_version)
  deb=$package_dir/fairlead_${version}_amd64.deb
  rm -rf "$tree"
  stripped "$bin_dir/fairlead" "$tree/usr/bin/fairlead"
  stripped "$bin_dir/kubectl-fairlead" "$tree/usr/bin/kubectl-fairlead"
  stripped "$bin_dir/fairleadctl" "$tree/usr/bin/fairleadctl"
  programs=("$tree"/usr/bin/{fairlead,kubectl-fairlead,fairleadctl})
  install -D -m 644 "$root/packaging/fairlead.service" "$tree/lib/systemd/system/fairlead.service"
  install -D -m 644 "$root/packaging/fairlead.default" "$tree/etc/default/fairlead"
  install_manual "$tree/usr/share/doc/fairlead"
  install -D -m 644 "$root/packaging/debian/copyright" "$tree/usr/share/doc/fairlead/copyright"
  install -d "$tree/DEBIAN"
  install -m 755 "$root"/packaging/debian/{postinst,prerm,postrm} "$tree/DEBIAN/"
  echo /etc/default/fairlead >"$tree/DEBIAN/conffiles"
  depends=$(library_packages "${programs[@]}") || fail "dpkg-shlibdeps failed" "the reason is above"
  depends+=", libcurl4" # loaded at run time
  cat >"$tree/DEBIAN/control" <<CONTROL
Package: fairlead
Version: $version
Architecture: amd64
Section: database
Priority: optional
Maintainer: The Fairlead authors <root@localhost>
Installed-Size: $(du -sk --exclude=DEBIAN "$tree" | cut -f1)
Depends: $depends, adduser, init-system-helpers
Recommends: ca-certificates
Description: replicated, etcd-compatible key-value store
 etcd clients work unchanged. This package contains the server, its systemd
 unit, fairleadctl (which provides the commands of etcdctl and etcdutl) and the
 kubectl-fairlead plugin. Settings are in /etc/default/fairlead, and data is in
 /var/lib/fairlead.
CONTROL
  (cd "$tree" && find usr lib etc -type f -exec md5sum {} + | sort -k2 >DEBIAN/md5sums)
  SOURCE_DATE_EPOCH=$(commit_time) quietly "Debian package" "$log_dir/package-deb.log" \
    dpkg-deb --root-owner-group -Zxz --build "$tree" "$deb" || fail "dpkg-deb failed" "the reason is above"
  note "$(basename "$deb"): $(($(stat -c %s "$deb") / 1024)) KiB, depends on $depends"
}

# ---- the release archive ---------------------------------------------------------------------------

# bundled_libraries PROGRAM...: prints the programs' shared libraries, except those of glibc.
bundled_libraries() {
  local lines
  lines=$(ldd "$@") || fail "ldd failed"
  ! grep 'not found' <<<"$lines" >&2 || fail "a library is missing here"
  awk '/=> \// {print $3}' <<<"$lines" | sort -u |
    grep -Ev '/(libc|libm|libdl|librt|libpthread|libresolv|ld-linux-x86-64)\.so\.' || true
}

# standalone_program PROGRAM NAME...: installs a copy under each name. A symbolic link would break when moved, and tar
# cannot extract a hard link without its target.
standalone_program() {
  local program=$1 name shared
  shift
  stripped "$root/build/standalone/$program" "$tree/$program"
  shared=$(bundled_libraries "$tree/$program")
  [ -z "$shared" ] || fail "$program for the archive still needs ${shared//$'\n'/, }" \
    "install the static library (lib*.a) of each; cmake/Standalone.cmake links it"
  # fairleadctl loads libcurl on demand from lib/, and falls back to the system's copy.
  [ "$program" != fairleadctl ] || patchelf --set-rpath "\$ORIGIN/lib" "$tree/$program"
  for name in "$@"; do cp "$tree/$program" "$tree/$name"; done
}

make_archive() {
  local version name tree library chart curl libraries
  version=$(fairlead_version)
  name=fairlead-$version-linux-amd64
  tree=$package_work/$name
  rm -rf "$tree"
  mkdir -p "$tree/lib"
  standalone_program fairlead etcd
  standalone_program fairleadctl etcdctl etcdutl
  # The plugin shares OpenSSL with libcurl, so it is linked dynamically.
  stripped "$bin_dir/kubectl-fairlead" "$tree/kubectl-fairlead"
  patchelf --set-rpath "\$ORIGIN/lib" "$tree/kubectl-fairlead"
  curl=$("$root/e2e/image/opened.sh") || fail "a library of fairleadctl is missing" "the reason is above"
  mapfile -t libraries < <(echo "$curl"; bundled_libraries "$tree/kubectl-fairlead" "$curl")
  for library in "${libraries[@]}"; do
    install -m 644 "$library" "$tree/lib/"
    # Each library's dependencies are in the same directory.
    patchelf --set-rpath "\$ORIGIN" "$tree/lib/$(basename "$library")"
  done
  python3 -B "$root/packaging/licenses.py" "$root/build" "$tree" "${libraries[@]}" ||
    fail "the licences could not be collected" "the reason is above"
  install -m 644 "$root/packaging/fairlead.service" "$root/packaging/fairlead.default" "$root/packaging/alerts.yaml" "$root/packaging/dashboard.json" "$root/LICENSE" "$tree/"
  mkdir "$tree/charts" "$tree/manifests"
  "$root/e2e/charts/package.sh" "$tree/charts" "$(commit_time)"
  # The docs refer to the charts as directories, so unpack them too.
  for chart in "$tree"/charts/*.tgz; do tar -C "$tree/charts" -xzf "$chart"; done
  cp -r "$root"/manifests/{crds,samples,operator.yaml} "$tree/manifests/"
  sed -i "s|\(image[:=].*\):dev$|\1:$version|" "$tree/manifests/operator.yaml" # use the tags in the image archive
  sed "s/@VERSION@/$version/g" "$root/packaging/archive.md" >"$tree/README.md"
  quietly "release archive" "$log_dir/package-archive.log" \
    tar -C "$package_work" --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$(commit_time)" \
    -I 'gzip -n' -cf "$package_dir/$name.tar.gz" "$name" || fail "tar failed" "the reason is above"
  note "$name.tar.gz: $(($(stat -c %s "$package_dir/$name.tar.gz") / 1024)) KiB"
}

# ---- the images, and the bill of materials -----------------------------------------------------------

make_images_archive() {
  local version file
  version=$(fairlead_version)
  file=$package_dir/fairlead-$version-images.tar.gz
  python3 -B "$root/e2e/image/bundle.py" "$version" "$image_dir"/{fairlead,fairlead-operator}.tar | gzip -n >"$file" ||
    fail "the images could not be packed" "the reason is above"
  note "$(basename "$file"): $(($(stat -c %s "$file") / 1024)) KiB"
}

release_sbom() {
  local name
  name=$package_dir/fairlead-$(fairlead_version)
  python3 -B "$root/packaging/sbom.py" "$(fairlead_version)" "$(commit_time)" "$root/build" "$name-linux-amd64.tar.gz" "$name-images.tar.gz"
}
make_sbom() {
  local file
  file=$package_dir/fairlead-$(fairlead_version).cdx.json
  release_sbom >"$file" || fail "the bill of materials could not be written" "the reason is above"
  note "$(basename "$file"): $(grep -c '"purl"' "$file") Debian packages"
}

make_packages() {
  build_packaged
  make_images
  say "Packages"
  rm -rf "$package_work"
  mkdir -p "$package_dir" "$package_work"
  rm -f "$package_dir"/*
  make_deb
  make_archive
  make_images_archive
  make_sbom
  (cd "$package_dir" && sha256sum -- fairlead* >SHA256SUMS)
  note "in $package_dir: $(cd "$package_dir" && echo *)"
}

verb_package() { locked "$package_dir" run_package "$@"; }
run_package() {
  case "$*" in
    '') make_packages ;;
    test)
      # shellcheck source=../../e2e/package/debian.sh
      . "$root/e2e/package/debian.sh"
      # shellcheck source=../../e2e/package/kubernetes.sh
      . "$root/e2e/package/kubernetes.sh"
      make_packages
      test_packages
      test_release_on_kubernetes
      print_score
      ;;
    *) fail "'./dev package $*' is unknown" "./dev package [test]" ;;
  esac
}
