# Test data for the tests of snapshots and data directories. Source this file after setting `ctl` (etcdctl with its
# endpoint) and `work` (a directory).

# Writes overwritten and deleted keys, transactions, leases, large and binary values, users and roles, with a compaction
# in the middle.
fill() {
  local i lease
  for i in 1 2 3 4 5 6; do $ctl put "k$i" "v$i" >/dev/null; done
  $ctl put k1 again >/dev/null
  for ((i = 0; i < 8; i++)); do
    { echo; for ((j = 0; j < 100; j++)); do echo "put bulk/$i/$j value-$i-$j"; done; echo; echo; } | $ctl txn >/dev/null
  done
  $ctl del k2 >/dev/null
  $ctl del --prefix bulk/3/ >/dev/null
  lease=$($ctl lease grant 5000 | awk '{print $2}')
  echo "$lease" >"$work/lease"
  $ctl lease grant 700 >/dev/null
  $ctl put --lease="$lease" leased one >/dev/null
  $ctl put --lease="$lease" leased/two two >/dev/null
  $ctl compact 10 >/dev/null
  head -c 1400000 /dev/zero | tr '\0' z | $ctl put large >/dev/null
  head -c 5000 /dev/zero | tr '\0' y | $ctl put page >/dev/null
  head -c 300 /dev/urandom | base64 | $ctl put binary >/dev/null
  $ctl put k2 back >/dev/null
  $ctl del k6 >/dev/null
  $ctl user add root:secret >/dev/null
  $ctl user add you:your >/dev/null
  $ctl role add readers >/dev/null
  $ctl role grant-permission readers read --prefix=true k >/dev/null
  $ctl user grant-role you readers >/dev/null
}

# Prints all data that a client can read, except fields that are specific to the cluster.
dump_data() {
  $ctl get --prefix "" -w json | sed 's/^{"header":{[^}]*},//'
  $ctl get --prefix "" --rev=12 -w json | sed 's/^{"header":{[^}]*},//'
  $ctl get --prefix "" --rev=3 2>&1 | grep -o "required revision has been compacted" || true
  $ctl get x -w json | grep -o '"revision":[0-9]*'
  $ctl lease timetolive "$(cat "$work/lease")" --keys | sed 's/remaining([0-9]*s)/remaining/' |
    tr ' ()[]' '\n' | sort  # etcd lists keys in any order
  $ctl lease list | sort
  $ctl user list
  $ctl user get you
  $ctl role get readers
  $ctl role list
  $ctl auth status
}
