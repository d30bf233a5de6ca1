# Builds the fully static programs of a release. docs/decisions/0029-static-release-programs.md has the reasons.

# shellcheck source=cross.sh
. "$root/tools/dev/cross.sh"

static_programs=(fairlead fairleadctl kubectl-fairlead)

# Only what base/http/client.cc uses. It finds the CA bundle at run time.
curl_options=(
  -DCMAKE_BUILD_TYPE=MinSizeRel -DCMAKE_POSITION_INDEPENDENT_CODE=ON "-DCMAKE_C_FLAGS=-fstack-protector-strong -D_FORTIFY_SOURCE=2"
  -D{HTTP_ONLY,CURL_USE_OPENSSL,ENABLE_THREADED_RESOLVER,ENABLE_IPV6,ENABLE_UNIX_SOCKETS}"=ON"
  -DCURL_CA_BUNDLE=none -DCURL_CA_PATH=/etc/ssl/certs
  -DBUILD_{SHARED_LIBS,CURL_EXE,TESTING,EXAMPLES,LIBCURL_DOCS,MISC_DOCS}"=OFF"
  -DCURL_{ZLIB,BROTLI,ZSTD,USE_LIBPSL,USE_LIBSSH2}"=OFF" -DUSE_{LIBIDN2,NGHTTP2,LIBRTMP}"=OFF"
  -DCURL_DISABLE_{ALTSVC,COOKIES,DOH,HSTS,NETRC,NTLM}"=ON"
)

# setup_curl ARCHITECTURE: sets curl_dir, which has libcurl.a, its source package's control file and its licence.
# It is built again when this machine's curl is upgraded.
setup_curl() {
  local source options=("${curl_options[@]}")
  source=$cache_dir/curl-$(dpkg-query -W -f '${Version}' "libcurl4-openssl-dev:$host_arch" | tr -c '[:alnum:].' -)
  if [ "$1" != "$host_arch" ]; then
    setup_sysroot
    options+=("${cross_options[@]}")
  fi
  curl_dir=$source-$1-$(sha256sum <<<"${options[*]}" | cut -c 1-12)
  [ "$1" = "$host_arch" ] || options+=(--toolchain "$root/cmake/Cross.cmake")
  once "$source" "the source package of curl" download_curl "$source.new"
  once "$curl_dir" "libcurl for $1" build_curl "$source" "$curl_dir.new" "${options[@]}"
}

download_curl() (
  local file apt=(private_apt "$1/apt" "$host_arch" -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$1/apt/sources")
  mkdir -p "$1/apt/sources" && cd "$1" || exit
  for file in /etc/apt/sources.list /etc/apt/sources.list.d/*; do
    [ ! -r "$file" ] || sed -E 's/^deb\s/deb-src /; s/^Types:.*/Types: deb-src/' "$file" >"apt/sources/${file##*/}"
  done
  "${apt[@]}" update || true # Third-party repositories may have no source packages.
  "${apt[@]}" source --download-only curl && dpkg-source --extract curl_*.dsc tree && rm -r apt
)

# build_curl SOURCE OUTPUT OPTION...
build_curl() {
  cmake -G Ninja -S "$1/tree" -B "$2/build" "${@:3}" && ninja -C "$2/build" -j "$jobs" &&
    cp "$2/build/lib/libcurl.a" "$1/tree/debian/copyright" "$2/" && rm -r "$2/build" &&
    printf 'Package: curl\nVersion: %s\nArchitecture: source\n' \
      "$(dpkg-parsechangelog -l "$1/tree/debian/changelog" -S Version)" >"$2/control"
}

# build_static ARCHITECTURE TREE: links TREE/static/*.
build_static() {
  setup_curl "$1"
  grep -qxF "FAIRLEAD_CURL_ARCHIVE:FILEPATH=$curl_dir/libcurl.a" "$2/CMakeCache.txt" ||
    locked "$2/tree" quietly "configure (static)" "$log_dir/configure-static.log" \
      cmake "$2" "-DFAIRLEAD_CURL_ARCHIVE:FILEPATH=$curl_dir/libcurl.a" || fail "CMake configuration failed" "the reason is above"
  compile "$2" "${static_programs[@]/#/static_}"
}
