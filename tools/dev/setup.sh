# ./dev setup, and the preparation of every other command: checks and installs what requirements.sh lists.

# shellcheck source=requirements.sh
. "$root/tools/dev/requirements.sh"
# shellcheck source=toolchain.sh
. "$root/tools/dev/toolchain.sh"

# prepare VERB [ARGUMENT...]: checks what cannot be installed, then installs the rest with one call of apt-get.
prepare() {
  local requirements item packages=()
  requirements=$(requirements_of "$@")
  [ -n "$requirements" ] || return 0
  # shellcheck disable=SC2086 # a list of words
  requirements=$(expand_requirements $requirements | sort -u)
  if has_line -x ninja-build <<<"$requirements"; then choose_toolchain --build; else choose_toolchain; fi
  for item in $requirements; do
    case $item in
      +root) need_root "./dev $*" ;;
      +clone | +history)
        [ -e "$root/.git" ] || fail "./dev $* needs a git clone, and $root has no .git" "run it in a clone of the repository"
        command -v git >/dev/null || packages+=(git)
        ;;
      +conda) has_conda || fail "./dev $* needs micromamba or conda, for programs from conda-forge" "put one into PATH" ;;
      +go) command -v go >/dev/null || packages+=(golang-go ca-certificates) ;;
      +node) toolchain_provides +node || command -v npm >/dev/null || packages+=(nodejs npm) ;;
      +java)
        command -v javac >/dev/null || packages+=(default-jdk-headless)
        command -v mvn >/dev/null || packages+=(maven)
        ;;
      # Debian's rustc is too old; rustc-web is the one that it builds browsers with.
      +rust) command -v cargo >/dev/null || packages+=(rustc-web cargo-web) ;;
      *) toolchain_provides "$item" || packages+=("$item") ;;
    esac
  done
  setup_packages "${packages[@]}"
  for item in $requirements; do
    case $item in
      python3) setup_toolchain ;;
      +history) need_commit "$released_commit" ;;
      +go) setup_go ;;
      +node) toolchain_provides +node || need_version node 18.0 ;;
      +java) need_version javac 17.0 && need_version mvn 3.6 ;;
      +rust) need_version cargo 1.85 ;;
    esac
  done
}

need_commit() {
  git -C "$root" cat-file -e "$1^{commit}" || fail "commit $1 is not in this clone" "git fetch --unshallow"
}

# need_version PROGRAM MAJOR.MINOR
need_version() {
  local program=$1 want=$2 have
  have=$("$program" --version 2>&1 | grep -oE '[0-9]+\.[0-9]+' | sed -n 1p) || true
  is_at_least "$have" "$want" ||
    fail "$program $want or later is needed, and this is ${have:-unknown}" "put a newer one into PATH"
}

missing_packages() {
  local p installed
  installed=$(dpkg-query -W -f ' ${Package}=${db:Status-Status} ' "$@" 2>/dev/null) || true
  for p in "$@"; do [[ $installed == *" $p=installed "* ]] || echo "$p"; done
}

setup_packages() {
  local missing
  mapfile -t missing < <(missing_packages "$@")
  [ ${#missing[@]} -gt 0 ] || return 0
  if ! has_apt; then
    note "assuming that the equivalents of these Debian packages are installed: ${missing[*]}"
    return
  fi
  [ "$(id -u)" = 0 ] || fail "Debian packages are missing, and installing them needs root (docs/platforms.md shows how to build without it)" \
    "sudo apt-get update && sudo apt-get install --no-install-recommends ${missing[*]}"
  locked "$cache_dir/apt" install_packages "${missing[@]}"
}

apt_wait_seconds=${FAIRLEAD_APT_WAIT:-900}
apt_policy=/usr/sbin/policy-rc.d

# retry_while_apt_is_locked COMMAND...: repeats a command that runs apt-get with LC_ALL=C, while another process holds one of apt's
# locks. apt-get itself can wait only for the lock of dpkg, not for those of the package lists and the archives.
retry_while_apt_is_locked() {
  local errors holder code announced='' begin=$SECONDS
  mkdir -p "$log_dir" && errors=$(mktemp "$log_dir/apt-errors-XXXX") || return
  while true; do
    code=0
    "$@" 2>"$errors" || code=$?
    [ "$code" != 0 ] && holder=$(grep -aom 1 'Could not get lock .*' "$errors") || break
    holder=${holder#Could not get lock }
    [ $((SECONDS - begin)) -lt "$apt_wait_seconds" ] || fail "apt is still locked after $apt_wait_seconds s: $holder" \
      "try again when that process has exited, or set FAIRLEAD_APT_WAIT to more seconds"
    [ "$holder" = "$announced" ] || note "waiting up to $apt_wait_seconds s for apt's lock $holder"
    announced=$holder
    sleep 2
  done
  cat "$errors" >&2
  rm "$errors"
  return "$code"
}

# Updates apt's package lists, at most once in a run.
update_package_lists() {
  [ -z "${package_lists_updated:-}" ] || return 0
  retry_while_apt_is_locked quietly "package lists" "$log_dir/apt-update.log" \
    env LC_ALL=C apt-get -q -o Acquire::Retries=1 -o Acquire::http::Timeout=10 update ||
    fail "apt-get update failed" "check the network connection"
  package_lists_updated=1
}

install_packages() {
  local missing
  mapfile -t missing < <(missing_packages "$@") # the previous holder of the lock may have installed them
  [ ${#missing[@]} -gt 0 ] || return 0
  say "Installing Debian packages: ${missing[*]}"
  export DEBIAN_FRONTEND=noninteractive
  update_package_lists
  ! retry_while_apt_is_locked install_without_services "${missing[@]}" || return 0
  # apt-get update only warns about a source that it cannot reach.
  grep '^W: ' "$log_dir/apt-update.log" | sed 's/^/   | /' >&2 || true
  fail "apt-get install failed" "the reason is above"
}

# policy-rc.d keeps Debian from starting the services of packages such as containerd and prometheus. The demo starts its own instances.
# The file also affects other installations, so it must not exist while ./dev waits for one.
install_without_services() {
  local code=0 made_policy=
  if [ ! -e $apt_policy ]; then
    printf '#!/bin/sh\nexit 101\n' >$apt_policy
    chmod 755 $apt_policy
    made_policy=1
    on_interrupt="rm -f $apt_policy"
  fi
  quietly "packages" "$log_dir/apt-install.log" env LC_ALL=C apt-get -q -y -o DPkg::Lock::Timeout=0 -o Dpkg::Options::=--force-confold \
    install --no-install-recommends "$@" || code=$?
  [ -z "$made_policy" ] || rm -f $apt_policy
  on_interrupt=
  trap - INT TERM
  return "$code"
}

# unpack_packages DIRECTORY PACKAGE...: extracts packages whose installation would add a service or many dependencies.
unpack_packages() { once "$1" "Debian's ${*:2}" unpack_into "$1.new" "${@:2}"; }
unpack_into() (
  rm -rf "$1" && mkdir -p "$1" && cd "$1" || exit
  shift
  apt-get download "$@" || { retry_while_apt_is_locked env LC_ALL=C apt-get -qq update && apt-get download "$@"; } || exit
  for package in *.deb; do dpkg-deb -x "$package" . && rm "$package" || exit; done
)

# Debian 12's Go is too old for etcd and Kubernetes. The Go project publishes its releases as modules, which any Go can download.
setup_go() {
  ! has_go || return 0
  once "$go_dir" "Go $go_version" download_go "$go_dir.new"
  PATH=$go_dir/bin:$PATH
  unset GOROOT
}
download_go() {
  local module=golang.org/toolchain@v0.0.1-go$go_version.linux-$host_arch result
  result=$(cd / && go mod download -json "$module") || true
  [[ $result == *"\"$go_checksum\""* ]] || {
    printf '%s\n' "$result" "$module is unavailable, or its checksum is not $go_checksum"
    return 1
  }
  # A module does not keep file modes.
  cp -r --no-preserve=mode "$(go env GOMODCACHE)/$module" "$1" && chmod -R +x "$1/bin" "$1/pkg/tool" &&
    find "$1" -name _go.mod -exec sh -c 'cp "$0" "${0%_go.mod}go.mod"' {} \;
}

# Installs pinned linters from PyPI into a cached virtual environment, and sets lint_python to its interpreter.
setup_lint() {
  local dir requirements=$root/tools/tidy/requirements.txt
  dir=$cache_dir/lint-$({ cat "$requirements"; python3 --version; } | sha256sum | cut -c 1-12)
  lint_python=$dir/bin/python
  once "$dir" "ruff, mypy" make_venv "$dir.new" "$requirements"
}
# make_venv FOLDER REQUIREMENTS
make_venv() { python3 -m venv "$1" && "$1/bin/python" -m pip install --quiet --require-hashes -r "$2"; }

verb_setup() {
  case "$*" in
    '')
      setup_lint
      say "Setup complete: Debian packages and $(go version | cut -d' ' -f3)"
      ;;
    --build) say "The packages for ./dev build, ./dev demo --local and ./dev test are installed" ;;
    *) fail "'./dev setup $*' is unknown" "./dev setup [--build]" ;;
  esac
}
