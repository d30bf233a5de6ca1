# Sets `etcds`: the server of each version of etcd, built or fetched once. Sourced; needs common.sh, go.sh and ETCD_BIN.

. "$root/tools/dev/setup.sh"

debian_etcd=$cache_dir/debian-etcd-3.4
go_programs etcd35 etcd36
# Unpacked, not installed: the package would add a service on port 2379.
unpack_packages "$debian_etcd" etcd-server etcd-client
declare -A etcds=([3.4]=$debian_etcd/usr/bin/etcd [3.5]=$(module_dir etcd35)/etcd [3.6]=$(module_dir etcd36)/etcd [3.7]=$ETCD_BIN/etcd)
