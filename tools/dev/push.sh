# ./dev package push: pushes the images and charts in build/package. It builds nothing, so it publishes the files that were tested.

# shellcheck source=go.sh
. "$root/tools/dev/go.sh"

push_usage="./dev package push REGISTRY/PATH [--plain-http] [--charts REGISTRY/PATH]"

# Without a host, skopeo would push to Docker Hub.
check_destination() {
  local host='(localhost|[a-z0-9-]+(\.[a-z0-9-]+)+|[a-z0-9.-]+:[0-9]+)' part='[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*'
  [[ $1 =~ ^$host(/$part)*$ ]] || fail "'$1' is not a valid REGISTRY/PATH" \
    "use a host and a path in lower case, without a scheme or tag, such as registry.example.com/team"
}

# push_to REFERENCE COMMAND...: runs the command, and explains a failure.
push_to() {
  local host=${1%%/*} log=$log_dir/push.log advice="the reason is above"
  ! quietly "$1" "$log" "${@:2}" || return 0
  case $(tr '[:upper:]' '[:lower:]' <"$log") in
    *'http response to https client'*) advice="$host does not use TLS; add --plain-http" ;;
    *x509:*) advice="the certificate of $host was rejected; SSL_CERT_FILE can name its CA" ;;
    *'dial tcp'* | *timeout*) advice="$host is unreachable; check its name and port" ;;
    *unauthorized* | *authentication* | *denied* | *credential* | *forbidden*)
      advice="check the path, and log in: docker login $host (or both skopeo login and helm registry login)"
      ;;
  esac
  fail "cannot push $1" "$advice"
}

push_release() {
  local images='' charts='' skopeo_options=() helm_options=() name
  while [ $# -gt 0 ]; do
    case $1 in
      --plain-http) skopeo_options=(--dest-tls-verify=false) helm_options=(--plain-http) ;;
      --charts=*) charts=${1#*=} ;;
      --charts) shift && charts=${1:-} && [ -n "$charts" ] || fail "--charts needs a value" "$push_usage" ;;
      *)
        [[ -z $images && $1 != -* ]] || fail "./dev package push does not accept '$1'" "$push_usage"
        images=${1%/}
        ;;
    esac
    shift
  done
  [ -n "$images" ] || fail "./dev package push needs a registry" "$push_usage"
  charts=${charts:-$images/charts}
  images=${images#oci://} charts=${charts#oci://} charts=${charts%/}
  check_destination "$images"
  check_destination "$charts"
  [ "$charts" != "$images" ] || fail "the charts would replace the images, which have the same names" "give --charts another path"

  push_work=$(mktemp -d)
  trap 'rm -rf "$push_work"' EXIT
  unpack_release "$push_work"
  need_program skopeo
  if ! command -v helm >/dev/null; then
    ! has_conda || : "${FAIRLEAD_PREBUILT:=1}"
    go_programs helm
    PATH=$(module_dir helm):$PATH
  fi

  say "Pushing Fairlead $version for $(sed -n 's/.*_\(.*\)\.deb$/\1/p' "$package_dir/SHA256SUMS" | xargs)"
  # The images go first, so that no chart refers to a missing image.
  for name in {fairlead,fairlead-operator,fairlead-bitnami}:"$version" "etcd:$(etcd_image_tag)"; do
    push_to "$images/$name" skopeo copy --all --preserve-digests "${skopeo_options[@]}" \
      "oci:$push_work:localhost/$name" "docker://$images/$name"
  done
  sed -i "s|^imageRegistry: .*|imageRegistry: \"$images\"|" "$push_work"/{fairlead,fairlead-operator}/values.yaml
  "$root/e2e/charts/package.sh" "$push_work" "$(stat -c %Y "$push_work/fairlead/Chart.yaml")" "$push_work"
  for name in fairlead fairlead-operator; do
    push_to "$charts/$name:$version" helm push "${helm_options[@]}" "$push_work/$name-$version.tgz" "oci://$charts"
  done
  say "To install"
  note helm install fairlead-operator "oci://$charts/fairlead-operator" "${helm_options[@]}" --namespace fairlead-system --create-namespace
  note helm install demo "oci://$charts/fairlead" "${helm_options[@]}"
}

# unpack_release DIRECTORY: extracts the OCI layout and both charts.
unpack_release() {
  local file
  [ -e "$package_dir/fairlead-$version.tgz" ] && (cd "$package_dir" && sha256sum --check --quiet SHA256SUMS >&2) ||
    fail "$package_dir has no complete release $version" "run ./dev package first"
  for file in "$package_dir"/fairlead-{"$version-images.tar.gz","$version.tgz","operator-$version.tgz"}; do tar -C "$1" -xzf "$file"; done
}
