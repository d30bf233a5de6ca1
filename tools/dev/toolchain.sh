# Chooses the source of the compiler and libraries: apt, conda, or system (whatever is installed). FAIRLEAD_TOOLCHAIN overrides the choice.

has_apt() { [ -e /etc/debian_version ] && command -v apt-get >/dev/null; }
conda_program() { type -P micromamba || type -P mamba || type -P conda; }
has_conda() { conda_program >/dev/null; }
# conda_create PREFIX PACKAGE...
conda_create() {
  has_conda || fail "neither micromamba nor conda was found" "put one into PATH"
  "$(conda_program)" create --yes --override-channels --channel conda-forge --prefix "$@"
}

conda_dir() { echo "$cache_dir/conda-$(tr '= ' - <<<"$*")"; }
# conda_packages NAME=VERSION...: sets conda_bin, the directory of their programs. They must work after the directory is renamed.
conda_packages() {
  local dir
  dir=$(conda_dir "$@")
  once "$dir" "$*" conda_create "$dir.new" "$@"
  conda_bin=$dir/bin
}

has_build_packages() { [ -z "$(missing_packages "${build_packages[@]}" | grep -vx +node)" ] && command -v npm >/dev/null; }

# The oldest supported versions of the packages that are too old in Debian 11 or Ubuntu 22.04. docs/platforms.md has the same list.
minimum_versions=("g++=12" "cmake=3.22" "python3=3.11" "nodejs=18" "${boost_package:-libboost-dev}=1.81" "libcurl4-openssl-dev=7.85" "libssl-dev=3.0"
  "nlohmann-json3-dev=3.11")

# is_at_least VERSION MINIMUM
is_at_least() { printf '%s\n' "$2" "$1" | sort -CV; }

# The build uses the Node.js in PATH, which need not come from a package.
installed_version() {
  if [ "$1" = nodejs ] && command -v node >/dev/null; then
    node --version | tr -d v
  else
    dpkg-query -W -f '${db:Status-Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^installed //p' | sed -n 1p
  fi
}
available_version() { LC_ALL=C apt-cache policy "$1" 2>/dev/null | sed -n 's/^ *Candidate: \([0-9]\)/\1/p' | sed -n 1p; }

# Sets outdated_packages to a list of what is too old for the build, whether it is installed or apt would install it.
find_outdated_packages() {
  local entry package version
  outdated_packages=
  for entry in "${minimum_versions[@]}"; do
    package=${entry%=*}
    version=$(installed_version "$package") || true
    [ -n "$version" ] || version=$(available_version "$package") || true
    if [ -z "$version" ] && [ "$(id -u)" = 0 ]; then
      update_package_lists # A container image has none.
      version=$(available_version "$package") || true
    fi
    # A version can have an epoch and a revision, as in 4:11.2.0-1ubuntu1. If it is unknown, the installation reports the reason.
    version=${version#*:} version=${version%%[-+~]*}
    [ -z "$version" ] || is_at_least "$version" "${entry#*=}" ||
      outdated_packages+="${outdated_packages:+, }$package $version (needs ${entry#*=})"
  done
}

# choose_toolchain [--build]: with --build, apt is chosen only if its packages are recent enough.
choose_toolchain() {
  local requested=${FAIRLEAD_TOOLCHAIN:-} advice="install micromamba (https://mamba.readthedocs.io) or conda, and run this command again"
  mapfile -t build_packages < <(expand_requirements @build)
  case ${FAIRLEAD_TOOLCHAIN:-} in
    apt) has_apt || fail "FAIRLEAD_TOOLCHAIN=apt needs Debian or Ubuntu" "use conda or system" ;;
    conda | system) ;;
    '')
      if has_apt && { [ "$(id -u)" = 0 ] || ! has_conda || has_build_packages; }; then
        FAIRLEAD_TOOLCHAIN=apt
      elif has_conda; then
        FAIRLEAD_TOOLCHAIN=conda
      else
        FAIRLEAD_TOOLCHAIN=system
      fi
      ;;
    *) fail "unknown FAIRLEAD_TOOLCHAIN '$FAIRLEAD_TOOLCHAIN'" "valid values: apt, conda, system" ;;
  esac
  export FAIRLEAD_TOOLCHAIN
  [ "$FAIRLEAD_TOOLCHAIN ${1:-}" = "apt --build" ] || return 0
  find_outdated_packages
  [ -n "$outdated_packages" ] || return 0
  if has_conda; then advice="run this command again"; fi
  [ -z "$requested" ] && has_conda || fail "this system's packages are too old to build Fairlead: $outdated_packages" \
    "$advice with FAIRLEAD_TOOLCHAIN=conda, which takes the compiler and libraries from conda-forge"
  note "using conda-forge, because this system's packages are too old: $outdated_packages"
  FAIRLEAD_TOOLCHAIN=conda
}

# toolchain_provides PACKAGE: succeeds if the toolchain replaces this Debian package.
toolchain_provides() { [ "$FAIRLEAD_TOOLCHAIN" != apt ] && [[ " ${build_packages[*]} " == *" $1 "* ]]; }

setup_toolchain() {
  local program
  case $FAIRLEAD_TOOLCHAIN in
    apt) return ;;
    conda) use_conda_environment ;;
  esac
  for program in c++ cmake ninja python3 npm; do
    command -v $program >/dev/null || fail "program '$program' was not found" \
      "put micromamba or conda into PATH, or install the dependencies that docs/platforms.md lists"
  done
  export FAIRLEAD_PYTHON=python3
}

use_conda_environment() {
  local prefix=$cache_dir
  # The programs load their libraries from the environment, and other users cannot read the home directory of root.
  [ "$(id -u)" != 0 ] || prefix=${FAIRLEAD_CACHE:-/var/cache/fairlead}
  prefix+=/env-$host_arch-$(sha256sum <"$root/tools/dev/environment.yml" | cut -c 1-12)
  [ -e "$prefix/complete" ] || locked "$prefix" create_conda_environment "$prefix"
  # Under the name c++, ccache does not recognize this gcc, and shares nothing that uses a precompiled header between checkouts.
  export PATH=$prefix/bin:$PATH CMAKE_PREFIX_PATH=$prefix CXX=$prefix/bin/g++
  [ -d /usr/share/zoneinfo ] || export TZDIR=$prefix/share/zoneinfo
  # This Node.js does not trust the system's CAs, which a proxy or mirror may need.
  local bundle=/etc/ssl/certs/ca-certificates.crt
  [ ! -r $bundle ] || export NODE_EXTRA_CA_CERTS=${NODE_EXTRA_CA_CERTS:-$bundle}
}
# An environment contains its own path, so it is created in place and marked when complete.
create_conda_environment() {
  local packages
  [ ! -e "$1/complete" ] || return 0
  say "Installing the compiler and libraries from conda-forge into $1"
  # Unlike the options for an environment file, those for a package list are the same in conda, mamba and micromamba.
  mapfile -t packages < <(sed -n 's/^  - \([^ ]*=[^ ]*\).*/\1/p' "$root/tools/dev/environment.yml")
  [ "$host_arch" = amd64 ] || packages=("${packages[@]/linux-64/linux-aarch64}")
  rm -rf "$1"
  quietly "packages" "$log_dir/conda.log" conda_create "$1" "${packages[@]}" ||
    fail "the conda environment could not be created" "the reason is above"
  touch "$1/complete"
}
