# Programs of other projects, built from Go modules once and kept: Kubernetes, the reference etcd, CoreDNS, Helm and others.
# The folder of a program's cache carries the version and a hash of module files and flags, so that a
# change of either builds anew and never uses what is stale.

# shellcheck source=toolchain.sh
. "$root/tools/dev/toolchain.sh"

go_modules=$root/e2e/kube/modules
export CGO_ENABLED=0 GOWORK=off

kubernetes_ldflags() {
  local package flags="-s -w"
  for package in k8s.io/component-base/version k8s.io/client-go/pkg/version; do
    # Without the stamp the version is v0.0.0-master, and version-skew checks refuse it.
    flags+=" -X $package.gitVersion=v$kubernetes_version -X $package.gitMajor=1"
    flags+=" -X $package.gitMinor=37 -X $package.gitTreeState=clean"
  done
  echo "$flags"
}

helm_ldflags() {
  local package flags="-s -w"
  # What `helm template` and `helm lint` take the server for. Without the stamp it is 1.20, which our charts refuse.
  for package in chartutil lint/rules; do
    flags+=" -X helm.sh/helm/v3/pkg/$package.k8sVersionMajor=1 -X helm.sh/helm/v3/pkg/$package.k8sVersionMinor=36"
  done
  echo "$flags"
}

# module MODULE: sets module_packages (import paths), module_names (file names), module_flags.
module() {
  module_flags=(-trimpath)
  # Without inlining and debug information, a program compiles a third faster. etcd is benchmarked, so it is built as released.
  [[ $1 == etcd* ]] || module_flags+=("-gcflags=all=-l -dwarf=false" -gcflags=std=)
  case $1 in
    kubernetes)
      module_names=(kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubectl)
      module_packages=("${module_names[@]/#/k8s.io/kubernetes/cmd/}")
      module_flags+=(-ldflags "$(kubernetes_ldflags)")
      ;;
    etcd)
      module_names=(etcd etcdctl etcdutl)
      module_packages=(go.etcd.io/etcd/server/v3 go.etcd.io/etcd/etcdctl/v3 go.etcd.io/etcd/etcdutl/v3)
      ;;
    etcd35)
      module_names=(etcd etcdctl)
      module_packages=(go.etcd.io/etcd/server/v3 go.etcd.io/etcd/etcdctl/v3)
      ;;
    etcd36)
      module_names=(etcd)
      module_packages=(go.etcd.io/etcd/server/v3)
      ;;
    mixin)
      module_names=(jsonnet)
      module_packages=(github.com/google/go-jsonnet/cmd/jsonnet)
      ;;
    coredns)
      module_names=(coredns)
      module_packages=(github.com/coredns/coredns)
      module_flags+=(-ldflags "-s -w")
      ;;
    helm)
      module_names=(helm)
      module_packages=(helm.sh/helm/v3/cmd/helm)
      module_flags+=(-ldflags "$(helm_ldflags)")
      ;;
    actionlint)
      module_names=(actionlint)
      module_packages=(github.com/rhysd/actionlint/cmd/actionlint)
      ;;
    versitygw)
      module_names=(versitygw)
      module_packages=(github.com/versity/versitygw/cmd/versitygw)
      module_flags+=(-ldflags "-s -w")
      ;;
    flux)
      module_names=(source-controller kustomize-controller helm-controller)
      module_packages=("${module_names[@]/#/github.com/fluxcd/}")
      module_flags+=(-ldflags "-s -w")
      ;;
    *) fail "no Go module '$1'" ;;
  esac
}

# prebuilt MODULE: with FAIRLEAD_PREBUILT=1, succeeds and sets prebuilt_packages if conda-forge has the module's programs.
# The demo prefers these. Tests need the exact versions of the modules.
prebuilt() {
  case ${FAIRLEAD_PREBUILT:-0}:$1 in
    1:kubernetes) prebuilt_packages=("kubernetes-server=1.34.3" "kubernetes-client=1.34.3") ;;
    1:helm) prebuilt_packages=("kubernetes-helm=4.2.0") ;;
    1:etcdctl) [ "$host_arch" = amd64 ] && prebuilt_packages=("etcd=3.4.16") ;;
    1:coredns) prebuilt_packages=("coredns=1.8.4") ;;
    *) return 1 ;;
  esac
}

# module_dir MODULE: where its programs are kept.
module_dir() {
  local hash
  if prebuilt "$1"; then
    echo "$(conda_dir "${prebuilt_packages[@]}")/bin"
    return
  fi
  module "$1"
  hash=$({ cat "$go_modules/$1/go.mod" "$go_modules/$1/go.sum"
    printf '%s\n' "${module_flags[@]}" "${module_packages[@]}"
    cd "$go_modules/$1" && go env GOVERSION; } | sha256sum | cut -c 1-12)
  echo "$cache_dir/$1-$hash"
}
etcd_bin_dir() { module_dir etcd; }
# The demo needs only a client, for which conda-forge's old etcd is sufficient. The module etcd is always the reference version.
etcdctl_module() { if prebuilt etcdctl; then echo etcdctl; else echo etcd; fi; }

# go_programs MODULE...: builds what is not in the cache yet; a line for each program.
go_programs() {
  local m i dir
  need_go
  for m in "$@"; do
    if prebuilt "$m"; then
      (conda_packages "${prebuilt_packages[@]}") || fail "no prebuilt $m is available" "FAIRLEAD_PREBUILT=0 compiles it instead"
      continue
    fi
    dir=$(module_dir "$m")
    module "$m"
    for i in "${!module_names[@]}"; do
      once "$dir/${module_names[i]}" "$m: ${module_names[i]}" \
        env GOGC=400 go build -C "$go_modules/$m" -v "${module_flags[@]}" -o "$dir/${module_names[i]}.new" "${module_packages[i]}"
    done
  done
}

# go_own FOLDER OUT: one of our own small Go programs below e2e/, which share e2e/go.mod.
go_own() {
  need_go
  (cd "$root/e2e" && locked "$2" quietly "$1" "$log_dir/go-$(basename "$1").log" go build -trimpath -o "$2" "./$1") ||
    fail "e2e/$1 could not be built" "the reason is above"
}
