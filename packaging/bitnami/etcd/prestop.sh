#!/bin/bash
# Chart 8 calls this before every stop of a pod, for a restart as well as for a scale-down. Removing the member would turn each restart
# into a rebuild, and would break the quorum when all pods stop together.
echo "The member stays in the cluster. Before you scale down, remove members with: etcdctl member remove" >&2
