# ./dev test fresh: runs the README's quickstart, or a plain CMake installation, on a minimal Debian without caches.
# It tests the commit HEAD, not the working tree. Only ./dev nightly adds a compiler cache.

# shellcheck source=../../tools/dev/debian.sh
. "$root/tools/dev/debian.sh"

# fresh_machine SOURCE: a new root file system in $machine, with a clone or an archive of HEAD in /src.
fresh_machine() {
  machine=$(mktemp -d "$cache_dir/fresh-XXXXXX")
  tar -C "$machine" -xf "$debian_archive"
  cp /etc/resolv.conf "$machine/etc/"
  case $1 in
    clone) git clone --quiet "file://$root" "$machine/src" ;;
    archive) git -C "$root" archive --prefix=src/ HEAD | tar -C "$machine" -x ;;
  esac
}
remove_fresh_machine() {
  if [ -n "${FAIRLEAD_KEEP:-}" ]; then note "kept $machine"; else rm -rf --one-file-system "$machine"; fi
}

# compiler_cache UID: prints the directory that is the machine's /ccache. The nightly run would otherwise compile the same sources
# eight times. A hit needs the same compiler and headers, so it cannot hide a missing package.
compiler_cache() {
  local directory=${CCACHE_DIR:-$HOME/.cache/ccache}
  [ "$1" = 0 ] || directory=$cache_dir/ccache-$1
  [ -n "${FAIRLEAD_NIGHTLY:-}" ] || directory=$machine/ccache-$1
  mkdir -p "$machine/ccache" "$directory" && chown "$1" "$directory" && echo "$directory"
}

# fresh_case NAME UID SCRIPT: runs SCRIPT in /src. Its mounts and processes disappear when it exits.
fresh_case() {
  local name=$1 user=$2 script=$3 home=/root begin=$SECONDS code=0 language=${FAIRLEAD_NIGHTLY:+${LANG:-}} # ccache hashes LANG
  [ "$user" = 0 ] || home=/tmp
  # unshare ignores SIGTERM. timeout passes it on to the whole process group.
  quietly "$name" "$log_dir/${name//[^a-z0-9]/-}.log" timeout --kill-after=2 2h unshare --mount --pid --kill-child sh -ec '
    mount --bind "$0" "$0"
    mount -t proc proc "$0/proc"
    mount --rbind /dev "$0/dev"
    mount --rbind /sys "$0/sys"
    mount --bind "$1" "$0/ccache"
    shift
    exec "$@"' "$machine" "$(compiler_cache "$user")" chroot --userspec="$user:$user" "$machine" \
    env -i -C /src HOME="$home" CCACHE_DIR=/ccache PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin \
    ${language:+"LANG=$language"} ${http_proxy:+"http_proxy=$http_proxy"} ${https_proxy:+"https_proxy=$https_proxy"} \
    bash -ec "$script; exit" || code=$?
  case_result $code "$name ($((SECONDS - begin)) s)"
}

# Leaves the machine with micromamba and CA certificates, but without a compiler, Python or root.
add_micromamba() {
  local program
  program=$(type -P micromamba) || fail "./dev test fresh conda needs micromamba" "put it into PATH"
  install -D "$program" "$machine/usr/local/bin/micromamba"
  install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$machine/etc/ssl/certs/ca-certificates.crt"
  chown -R 65534:65534 "$machine/src"
}

# Each of these takes a description of the machine and a user ID.
fresh_demo() {
  fresh_case "demo, $1" "$2" '
    ./dev demo --local
    . ~/.cache/fairlead/local-demo/node/clients/demo.default.env
    build/bin/fairleadctl put color blue
    [ "$(build/bin/fairleadctl get color --print-value-only)" = blue ]
    ./dev demo --local down'
}
fresh_test() {
  fresh_case "test, $1" "$2" './dev test'
  [ "$2" = 0 ] || return 0
  chown -R 65534:65534 "$machine/src"
  fresh_case "test again without root, $1" 65534 './dev test'
}
fresh_cmake() {
  fresh_case "cmake, $1" "$2" '
    ./dev setup --build
    cmake -B build
    cmake --build build --parallel '"$jobs"'
    ctest --test-dir build --parallel '"$jobs"' --output-on-failure
    cmake --install build
    rm -rf build
    FAIRLEAD_BIN=/usr/local/bin /usr/bin/python3 -B -m pytest --short e2e/cluster/cluster_test.py e2e/local'
}

test_fresh() {
  local word source commands=() sources=() suite=bookworm user=0 toolchain=apt
  for word in "$@"; do
    case $word in
      demo | test | cmake) commands+=("$word") ;;
      archive | clone) sources+=("$word") ;;
      debian12) suite=bookworm ;;
      debian13) suite=trixie ;;
      conda) toolchain=conda user=65534 ;;
      *) fail "unknown argument '$word'" "./dev test fresh [demo | test | cmake] [archive | clone] [debian12 | debian13] [conda]" ;;
    esac
  done
  [[ $toolchain = apt || ${commands[*]} != *cmake* ]] || fail "the cmake test uses Debian's packages" "leave out 'conda'"
  [ ${#commands[@]} -gt 0 ] || commands=(demo test)
  [ ${#sources[@]} -gt 0 ] || sources=(archive clone)
  say "Commit $(git -C "$root" rev-parse --short HEAD) on a minimal Debian $suite, with packages from $toolchain"
  debian_base_archive $suite
  for source in "${sources[@]}"; do
    for word in "${commands[@]}"; do
      trap remove_fresh_machine EXIT
      fresh_machine "$source"
      [ $toolchain = apt ] || add_micromamba
      "fresh_$word" "$suite, $toolchain, $source" $user
      trap - EXIT
      remove_fresh_machine
    done
  done
}
