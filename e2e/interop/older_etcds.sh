# Sets `etcds`: the server of each version of etcd, built or fetched once. Sourced; needs common.sh, go.sh and ETCD_BIN.

debian_etcd=$cache_dir/debian-etcd-server
mkdir -p "$debian_etcd"
(
  flock 9 # scripts that need them run side by side
  go_programs etcd35 etcd36
  # Unpacked, not installed: the package would add a service on port 2379.
  [ -x "$debian_etcd/usr/bin/etcd" ] ||
    (cd "$debian_etcd" && quietly "Debian's etcd 3.4 (once)" "$log_dir/debian-etcd.log" apt-get download etcd-server &&
      dpkg-deb -x etcd-server_*.deb .) || fail "Debian's etcd-server cannot be had" "apt-get update"
) 9>"$debian_etcd.lock"
declare -A etcds=([3.4]=$debian_etcd/usr/bin/etcd [3.5]=$(module_dir etcd35)/etcd [3.6]=$(module_dir etcd36)/etcd [3.7]=$ETCD_BIN/etcd)
