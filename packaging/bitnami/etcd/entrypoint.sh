#!/bin/bash
# Runs the container's command. run.sh prepares the member itself, so it also works without this entry point.

# A command that starts the server directly must find the same data. Bitnami's image does not insist on a password then.
if [[ ${1##*/} == etcd && ${2:--} == -* && ! ${2:-} =~ ^--?(version|help|h)$ ]]; then
  export ALLOW_NONE_AUTHENTICATION=${ALLOW_NONE_AUTHENTICATION:-yes}
  set -- "${BASH_SOURCE[0]%/*}/run.sh" "${@:2}"
fi
exec "$@"
