# ./dev e2e swap [NAME]: replaces etcd by changing the image, on real Kubernetes nodes.

# shellcheck source=../../tools/dev/image.sh
. "$root/tools/dev/image.sh"

run_swap() {
  for_test swap
  make_images
  make_drop_in_images
  go_programs etcd etcd36 kubernetes coredns
  conda_packages kubernetes-server=1.34.3 kubernetes-client=1.34.3
  say "Replacing etcd on Kubernetes"
  run_pytest "KUBEADM_BIN=$conda_bin" "KUBECTL=$(module_dir kubernetes)/kubectl" "FAIRLEAD_TAG=$(etcd_image_tag)" -s e2e/drop-in "$@"
}
