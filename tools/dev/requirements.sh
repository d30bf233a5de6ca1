# What each command of ./dev requires. setup.sh checks and installs all of it before the command starts.
#
# A requirement is a Debian package, a group (@NAME), or one of these:
#   +root  +clone (a git checkout)  +history (with the released commit)  +go  +node  +java  +rust  +conda

# The default Boost and clang of Debian 12 are too old.
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
  boost_package=libboost1.81-dev clang_suffix=-16
else
  boost_package=libboost-dev clang_suffix=
fi
if [ "$host_arch" = amd64 ]; then cross_arch=arm64 cross_cpu=aarch64; else cross_arch=amd64 cross_cpu=x86_64; fi

declare -gA requirement_groups=(
  # environment.yml lists the same for conda-forge.
  [build]="@libraries g++ cmake make ninja-build ccache mold pkg-config protobuf-compiler protobuf-compiler-grpc python3 python3-pytest
    python3-pytest-xdist python3-hpack ca-certificates curl openssl tzdata +node"
  [libraries]="libnghttp2-dev $boost_package libcpp-httplib-dev libabsl-dev libprotobuf-dev libgrpc++-dev
    nlohmann-json3-dev libyaml-cpp-dev prometheus-cpp-dev liburing-dev libzstd-dev zlib1g-dev libssl-dev
    libcrypt-dev libc-ares-dev libcurl4-openssl-dev libcli11-dev libpugixml-dev libgtest-dev libbenchmark-dev"
  [cross]="@build g++-${cross_cpu/_/-}-linux-gnu qemu-user"
  [sanitizers]="@build clang$clang_suffix libclang-rt$clang_suffix-dev llvm$clang_suffix"
  [linters]="@build +go git clang-format-22 clang-tidy-22 shellcheck python3-venv"
  [package]="@build dpkg-dev binutils"
  [package_test]="+root @package @kubernetes apache2-utils debootstrap dnsmasq-base etcd-client man-db podman skopeo"
  [e2e]="@build +go iproute2 jq procps netbase python3-yaml"
  [browser]="@build chromium chromium-driver python3-selenium"
  [podman]="iptables podman podman-compose runc netavark aardvark-dns"
  [kubernetes]="@e2e containerd runc containernetworking-plugins iptables nftables prometheus"
  [interop]="@e2e dnsmasq-base etcd-client faketime fish nftables strace zsh zstd python3-grpcio python3-protobuf"
  [examples]="@e2e bind9-dnsutils python3-venv"
  [v2_clients]="@e2e python3-etcd python3-nose python3-openssl"
  # The documented commands run ./dev build and ./dev image in a network namespace, where nothing can be installed.
  [docs]="+root +clone @e2e @podman @package debootstrap dnsmasq-base openssh-client systemd-container"
)

# requirements_of VERB [ARGUMENT...]. An unknown command has none, so its error appears before anything is installed.
requirements_of() {
  case "$* " in
    'bench console '*) echo @browser ;;
    'bench '*'-h '* | 'bench '*'--help '*) echo python3 ;;
    'bench backup '*) echo @build zstd ;;
    'bench elections '*) echo +root +clone @e2e e2fsprogs ;;
    'bench zookeeper '*) echo @build zookeeper ;;
    'bench '*--baseline* | 'bench '*--release*) echo @e2e nftables +clone ;;
    'bench '*) echo @e2e nftables ;;
    'build '* | 'sim '* | 'image ' | 'setup --build ') echo @build ;;
    'demo ') echo +root @kubernetes ;;
    'demo --local ') { has_read_only_build && hash curl python3 2>/dev/null; } || echo @build ;;
    'demo '*--context*) if [[ "$* " == *' down '* ]]; then echo +go; else echo @e2e prometheus; fi ;;
    'e2e alerts '*) echo +root @e2e prometheus ;;
    'e2e operator --local '*) echo @e2e ;;
    'e2e operator '*)
      echo +root @kubernetes lua5.1
      case "$* " in 'e2e operator ' | *' release '* | *' --oldest ') echo +history ;; esac
      case "$* " in 'e2e operator ' | *' helm '* | *' --oldest '*) echo +conda ;; esac
      ;;
    'e2e swap '*) echo +root +conda @kubernetes ;;
    'e2e smoke --prebuilt ') echo +root +conda @kubernetes ;;
    'e2e smoke '* | 'e2e kube up '*) echo +root @kubernetes ;;
    'fmt '*) echo +history clang-format-22 python3-venv ;;
    'fuzz '*) echo @sanitizers ;;
    'image --dockerfile ') echo +root @build buildah debootstrap ;;
    'nightly '*) nightly_requirements "${@:2}" ;;
    'package ' | 'package --arch'?"$cross_arch ") echo @package @cross ;;
    'package --arch'?"$host_arch ") echo @package ;;
    'package push '?*) echo skopeo && { command -v helm >/dev/null || echo +go; } ;;
    'package test ') echo @package_test @cross ;;
    'package test --arch'?"$host_arch ") echo @package_test ;;
    'screenshots '*) echo @browser fonts-inter ;;
    'setup ') echo @linters @package @kubernetes @interop buildah debootstrap ;;
    'test '*) test_requirements "${@:2}" ;;
    'tidy '*) echo +history @linters ;;
  esac
}

test_requirements() {
  case ${1:-} in
    '' | --seconds* | unit | sim | backup | cluster | local | long-running | dev | failpoints) echo @build ;;
    all | external) echo +root +history @interop @docs @browser @examples @v2_clients prometheus iptables ;;
    --sanitize*) echo @sanitizers ;;
    charts) if [ "$*" = 'charts --live' ]; then echo +root @kubernetes; else echo @e2e prometheus; fi ;;
    clients) client_requirements "${@:2}" ;;
    commands)
      echo @examples dnsmasq-base
      case "$* " in
        'commands ' | *' 6 '* | *' docker-run '* | *' helm-install '* | *' failures '* | *' probes '*) echo +root @kubernetes @podman ;;
      esac
      ;;
    conformance | v2) echo @e2e ;;
    console) echo @browser ;;
    cross) echo @cross @package ;;
    ctl | interop) echo @interop ;;
    discovery) echo @build dnsmasq-base iproute2 ;;
    docs) echo @docs ;;
    examples) echo @examples ;;
    fresh)
      echo +root +clone debootstrap
      [[ "$* " != *' conda '* ]] || echo +conda
      ;;
    heavy) echo +root @interop ;;
    histories) echo @build faketime ;;
    matrix) echo @build libjemalloc2 ;;
    memory) echo +root @build ;;
    released) echo @build iproute2 python3-yaml ;;
    replication | io-threads) echo +history @interop ;;
    samples) echo +clone @examples dnsmasq-base faketime prometheus ;;
    soak) echo @e2e ;;
    swap) echo +root +history @e2e iptables strace ;;
    upgrade) echo +history @e2e ;;
    v2-clients) echo @v2_clients ;;
  esac
}

# client_requirements [LANGUAGE...] [--reference]
client_requirements() {
  local language
  echo @e2e
  case "$*" in '' | --reference) set -- python node java rust ;; esac
  for language in "$@"; do
    case $language in
      python) echo python3-venv ;;
      node | java | rust) echo "+$language" ;;
    esac
  done
}

# expand_requirements REQUIREMENT...: prints them one per line, with each group replaced by its members.
expand_requirements() {
  local item
  for item in "$@"; do
    # shellcheck disable=SC2086 # a list of words
    case $item in
      @*) expand_requirements ${requirement_groups[${item#@}]} ;;
      *) echo "$item" ;;
    esac
  done
}
