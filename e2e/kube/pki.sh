# Certificates and kubeconfigs of the cluster. Sourced by up.sh.

# certificate NAME COMMON_NAME SUBJECT_ALT_NAMES [ORGANIZATION]
certificate() { "$root/e2e/lib/pki.py" "$pki" issue "$1" cn="$2" names="$3" organization="${4:-}" days=365; }

make_pki() {
  mkdir -p "$pki"
  chmod 700 "$pki"
  "$root/e2e/lib/pki.py" "$pki" ca ca cn=fairlead-demo-ca days=3650
  certificate apiserver kube-apiserver "IP:127.0.0.1,IP:$host_ip,IP:$api_service_ip,DNS:localhost,\
DNS:kubernetes,DNS:kubernetes.default,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local"
  certificate admin admin DNS:admin system:masters
  certificate controller-manager system:kube-controller-manager DNS:controller-manager
  certificate scheduler system:kube-scheduler DNS:scheduler
  certificate proxy system:kube-proxy DNS:proxy
  local name
  for name in $(node_names); do
    use_node "$name"
    certificate "$node" "system:node:$node" "DNS:$node,IP:$node_ip" system:nodes
  done
  openssl genrsa -out "$pki/service-account.key" 2048 2>/dev/null
  openssl rsa -in "$pki/service-account.key" -pubout -out "$pki/service-account.pub" 2>/dev/null
}

# kubeconfig NAME: for the holder of certificate NAME, with the certificates inside the file.
kubeconfig() {
  cat >"$state_dir/$1.kubeconfig" <<YAML
apiVersion: v1
kind: Config
clusters:
- name: fairlead-demo
  cluster:
    server: $api_url
    certificate-authority-data: $(base64 -w 0 "$pki/ca.crt")
users:
- name: $1
  user:
    client-certificate-data: $(base64 -w 0 "$pki/$1.crt")
    client-key-data: $(base64 -w 0 "$pki/$1.key")
contexts:
- name: fairlead-demo
  context: {cluster: fairlead-demo, user: $1}
current-context: fairlead-demo
YAML
  chmod 600 "$state_dir/$1.kubeconfig"
}
