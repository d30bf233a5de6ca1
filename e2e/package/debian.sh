# A part of ./dev package test, run in a clean Debian chroot. It unpacks and runs the release archive, moves the
# programs out of it, and then installs, starts, stops, upgrades, removes and purges the package.

# shellcheck source=../../tools/dev/debian.sh
. "$root/tools/dev/debian.sh"

in_chroot() { chroot "$tree" env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C DEBIAN_FRONTEND=noninteractive "$@"; }
client() { ETCDCTL_API=3 etcdctl --endpoints="127.0.0.1:$client_port" "$@"; }

# start_server NAME COMMAND...: starts the server as systemd would, and waits for READY=1 on the notification socket.
start_server() {
  local name=$1
  shift
  client_port=$(free_port) peer_port=$(free_port)
  rm -f "$tree/notify" "$work/notifications"
  python3 - "$tree/notify" >"$work/notifications" <<'PYTHON' &
import os, socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
os.chmod(sys.argv[1], 0o666)
s.settimeout(120)
while True:
    state = s.recv(100).decode()
    print(state, flush=True)
    if state == "STOPPING=1":
        break
PYTHON
  listener_pid=$!
  wait_for 60 "the listener of READY=1" test -S "$tree/notify" || return 1
  "$@" >"$log_dir/package-$name.log" 2>&1 &
  server_pid=$!
  wait_for 60 "READY=1 of $name" grep -q READY=1 "$work/notifications" || {
    tail -n 5 "$log_dir/package-$name.log"
    kill "$server_pid" "$listener_pid" 2>/dev/null
    server_pid='' listener_pid=''
    return 1
  }
}
server_environment() {
  printf '%s\n' NOTIFY_SOCKET=/notify "ETCD_LISTEN_CLIENT_URLS=http://127.0.0.1:$client_port" \
    "ETCD_ADVERTISE_CLIENT_URLS=http://127.0.0.1:$client_port" "ETCD_LISTEN_PEER_URLS=http://127.0.0.1:$peer_port" \
    "ETCD_INITIAL_ADVERTISE_PEER_URLS=http://127.0.0.1:$peer_port"
}
# stop_server: after SIGTERM, the server must notify systemd and exit with code 0.
stop_server() {
  local code=0
  kill -TERM "$server_pid"
  wait "$server_pid" || code=$?
  server_pid=''
  wait_for 60 "STOPPING=1" grep -q STOPPING=1 "$work/notifications" || code=1
  wait "$listener_pid" || code=1
  listener_pid=''
  return $code
}
# Runs the installed server as user fairlead with the settings in /etc/default/fairlead, on free ports.
installed_server() {
  local settings
  mapfile -t settings < <(grep -E '^ETCD_' "$tree/etc/default/fairlead"; server_environment)
  exec chroot --userspec=fairlead:fairlead "$tree" env -i PATH=/usr/bin "${settings[@]}" /usr/bin/fairlead
}
archive_server() {
  local settings
  mapfile -t settings < <(server_environment)
  exec chroot "$tree" env -i PATH=/usr/bin "${settings[@]}" "$1" --data-dir /empty/data
}

put_and_get() { [ "$(client put "$1" "$2")" = OK ] && [ "$(client get "$1" --print-value-only)" = "$2" ]; }

# Test cases. Each depends on the state left by the previous one.

sbom_is_reproducible() { release_sbom | cmp - "$package_dir/fairlead-$version.cdx.json"; }
archive_unpacks() {
  mkdir "$tree/empty"
  tar -C "$tree/empty" -xzf "$package_dir/fairlead-$version-linux-$host_arch.tar.gz"
  archive=/empty/fairlead-$version-linux-$host_arch
  [ "$(ls "$tree/empty")" = "fairlead-$version-linux-$host_arch" ]
}
archive_prints_its_version() { in_chroot $archive/etcd --version | has_line "^Fairlead Version: $version$"; }
archive_runs() {
  start_server archive archive_server $archive/etcd && put_and_get from archive &&
    tools_work /empty/a.db $archive/etcdutl && tools_work /empty/b.db $archive/etcdctl && stop_server
}
# Moves the programs as the archive's README describes, and deletes the unpacked directory.
moved_programs_run() {
  local flags code=0
  echo '127.0.0.1 localhost' >"$tree/etc/hosts" # an installer writes it, debootstrap does not
  in_chroot mv $archive/etcd $archive/etcdctl /usr/local/bin/ && in_chroot cp $archive/etcdutl /usr/local/sbin/ &&
    in_chroot install -D -t /empty/moved $archive/fairleadctl && # not in PATH, where it would hide the package's
    rm -r "$tree$archive" && start_server moved archive_server /usr/local/bin/etcd || return 1
  flags=(--endpoints "localhost:$client_port" --command-timeout 60s)
  [ "$(in_chroot etcdctl "${flags[@]}" get from --print-value-only)" = archive ] &&
    in_chroot etcdctl "${flags[@]}" user add alice:secret >/dev/null && tools_work /empty/c.db etcdutl &&
    in_chroot /empty/moved/fairleadctl "${flags[@]}" snapshot save --to /empty/backups >/dev/null &&
    in_chroot /empty/moved/fairleadctl snapshot verify /empty/backups >/dev/null || code=1
  stop_server && return $code
}
moved_programs_support_tls() {
  local url pid code=0
  rm -f "$log_dir/package-tls.log"
  url=https://127.0.0.1:$(free_port)
  "$root/e2e/lib/pki.py" "$tree/empty" issue tls cn=moved names=IP:127.0.0.1 usage= || return 1
  chroot "$tree" env -i /usr/local/bin/etcd --data-dir /empty/tls --cert-file /empty/tls.crt --key-file /empty/tls.key \
    --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls "http://127.0.0.1:$(free_port)" \
    2>"$log_dir/package-tls.log" &
  pid=$!
  in_log "$log_dir/package-tls.log" "ready to serve client requests" &&
    [ "$(in_chroot etcdctl --endpoints "$url" --cacert /empty/ca.crt --command-timeout 60s put over tls)" = OK ] || code=1
  kill "$pid" && wait "$pid" && return $code
}
# tools_work SNAPSHOT COMMAND: runs the offline snapshot commands on a snapshot of the running server.
tools_work() {
  client snapshot save "$tree$1" &>"$log_dir/package-snapshot.log" &&
    in_chroot "$2" snapshot status "$1" -w json | has_line '"totalKey":[1-9]' &&
    in_chroot "$2" snapshot restore "$1" --data-dir "$1.data" 2>/dev/null && [ -f "$tree$1.data/manifest" ]
}
# Every program listed in the archive's README must exist and start.
listed_programs_start() {
  local names name
  names=$(sed -n '/^| `manual/q; s/^| \(`.*`\) |.*/\1/p' "$tree$archive/README.md" | tr -d '`,')
  [ -n "$names" ] || return 1
  for name in $names; do
    in_chroot "$archive/$name" --version >/dev/null 2>&1 || in_chroot "$archive/$name" version >/dev/null || return 1
  done
}
deb_installs() {
  cp "$package_dir/fairlead_${version}_$host_arch.deb" "$tree/fairlead.deb"
  in_chroot apt-get -q update >"$log_dir/package-apt.log" 2>&1 || return 1
  in_chroot apt-get -q -y install --no-install-recommends /fairlead.deb >>"$log_dir/package-apt.log" 2>&1
}
deb_has_user_and_data_directory() {
  [ "$(stat -c %a "$tree/var/lib/fairlead")" = 700 ] &&
    [ "$(in_chroot stat -c %U:%G /var/lib/fairlead)" = fairlead:fairlead ] &&
    in_chroot dpkg-query -W -f '${Conffiles}' fairlead | has_line /etc/default/fairlead
}
manual_has_no_dead_links() { run_pytest "MANUAL=$tree/usr/share/doc/fairlead" e2e/docs/pages_test.py::test_links; }
# systemd-analyze validates the units without a running systemd.
units_are_valid() {
  in_chroot apt-get -q -y install --no-install-recommends systemd >>"$log_dir/package-apt.log" 2>&1 || return 1
  in_chroot systemd-analyze verify --man=no /lib/systemd/system/fairlead{,-archive,-replicate}.service >"$log_dir/package-unit.log" 2>&1 &&
    ! grep 'fairlead.*service' "$log_dir/package-unit.log"
}
client_units_are_disabled_and_their_settings_private() {
  local unit
  for unit in fairlead-archive fairlead-replicate; do
    [ "$(in_chroot systemctl is-enabled $unit)" = disabled ] && [ "$(stat -c %a "$tree/etc/default/$unit")" = 600 ] &&
      in_chroot dpkg-query -W -f '${Conffiles}' fairlead | has_line /etc/default/$unit || return 1
  done
}
deb_runs() {
  start_server installed installed_server && put_and_get from package &&
    tools_work /tmp/a.db fairleadctl && stop_server &&
    [ -d "$tree/var/lib/fairlead/data" ]
}
deb_has_the_kubectl_plugin() { in_chroot kubectl-fairlead --version | has_line -x "kubectl-fairlead $version"; }
reinstall_keeps_settings() {
  echo 'ETCD_HEARTBEAT_INTERVAL=200' >>"$tree/etc/default/fairlead"
  in_chroot dpkg -i --force-confold /fairlead.deb >>"$log_dir/package-apt.log" 2>&1 &&
    grep -q HEARTBEAT "$tree/etc/default/fairlead"
}
# machine_server I: runs the service of machine I, a copy of the installed server with its own settings.
machine_server() {
  local settings
  mapfile -t settings < <(grep -E '^ETCD_' "$work/root$1/etc/default/fairlead")
  exec env -i "PATH=$PATH" "${settings[@]}" chroot --userspec=fairlead:fairlead "$work/root$1" /usr/bin/fairlead
}
start_machine() { # I
  machine_server "$1" >>"$log_dir/package-root$1.log" 2>&1 &
  roots[$1]=$!
}
stop_machine() { kill -TERM "${roots[$1]}" && wait "${roots[$1]}"; }
# Installing the package starts each service before it can be configured. Filling in /etc/default/fairlead afterwards
# must still produce one three-member cluster.
three_machines_are_one_cluster() {
  local i members="" url peer roots=() ports all="" code=0
  read -ra ports <<<"$(free_ports 6 | tr "\n" " ")"
  for i in 1 2 3; do
    mkdir "$work/root$i"
    tar -C "$tree" -cf - etc usr/bin/fairlead --no-recursion var/lib/fairlead | tar -C "$work/root$i" -xf -
    members+=${members:+,}infra$i=http://127.0.0.1:${ports[i + 2]} all+=${all:+,}http://127.0.0.1:${ports[i - 1]}
    rm -f "$log_dir/package-root$i.log"
  done
  for i in 1 2 3; do # Start with the default settings, one at a time because the ports are the same.
    start_machine "$i"
    wait_for 60 "the service of machine $i" grep -q "ready to serve client requests" "$log_dir/package-root$i.log" || code=1
    stop_machine "$i" || code=1
  done
  for i in 1 2 3; do
    url=http://127.0.0.1:${ports[i - 1]} peer=http://127.0.0.1:${ports[i + 2]}
    printf '%s\n' "ETCD_NAME=infra$i" "ETCD_LISTEN_CLIENT_URLS=$url" "ETCD_ADVERTISE_CLIENT_URLS=$url" \
      "ETCD_LISTEN_PEER_URLS=$peer" "ETCD_INITIAL_ADVERTISE_PEER_URLS=$peer" "ETCD_INITIAL_CLUSTER=$members" \
      ETCD_INITIAL_CLUSTER_TOKEN=my-cluster ETCD_INITIAL_CLUSTER_STATE=new >>"$work/root$i/etc/default/fairlead"
    start_machine "$i"
  done
  wait_for 60 "three members" sh -c "[ \$(ETCDCTL_API=3 etcdctl --endpoints=$all member list | grep -c started) = 3 ]" || code=1
  ETCDCTL_API=3 etcdctl --endpoints="$all" put shared yes >/dev/null || code=1
  # After a write, changed bootstrap settings must not discard the data.
  stop_machine 1 || code=1
  sed -i 's/my-cluster/other-cluster/' "$work/root1/etc/default/fairlead"
  start_machine 1
  sleep 1
  for i in 1 2 3; do
    in_log "$log_dir/package-root$i.log" "bootstrapping again" || code=1
    kill -KILL "${roots[i]}" 2>/dev/null
    rm -rf --one-file-system "$work/root$i"
  done
  [ "$(grep -c "bootstrapping again" "$log_dir/package-root1.log")" = 1 ] || code=1
  return $code
}
removal_keeps_data() {
  in_chroot dpkg -r fairlead >>"$log_dir/package-apt.log" 2>&1 && [ ! -e "$tree/usr/bin/fairlead" ] &&
    [ -d "$tree/var/lib/fairlead/data" ] && [ -f "$tree/etc/default/fairlead" ]
}
data_survives_reinstall() {
  in_chroot dpkg -i --force-confold /fairlead.deb >>"$log_dir/package-apt.log" 2>&1 &&
    [ ! -L "$tree/etc/systemd/system/fairlead.service" ] && # The unit is no longer masked.
    start_server again installed_server && [ "$(client get from --print-value-only)" = package ] && stop_server
}
purge_removes_all_but_backups() {
  in_chroot systemctl --quiet enable fairlead-archive fairlead-replicate &&
    in_chroot install -D -o fairlead /dev/null /var/backups/fairlead/backup &&
    in_chroot dpkg -P fairlead >>"$log_dir/package-apt.log" 2>&1 &&
    rm "$tree/var/backups/fairlead/backup" && rmdir "$tree/var/backups/fairlead" &&
    [ -z "$(find "$tree" -xdev -name '*fairlead*' -not -path '*/empty/*' -not -path "$tree/fairlead.deb" \
      -not -path '*/var/log/*' -not -path '*/var/cache/*')" ]
}

remove_chroot() {
  [ -z "$server_pid$listener_pid" ] || kill $server_pid $listener_pid 2>/dev/null || true
  umount "$tree/proc" 2>/dev/null || true
  rm -rf --one-file-system "$work"
}

# test_on_debian SUITE
test_on_debian() {
  # These are global because the EXIT trap may run after this function has failed.
  work=$package_work/test tree=$package_work/test/debian archive='' server_pid='' listener_pid=''
  local client_port peer_port c log_dir=$log_dir/$1
  mkdir -p "$log_dir"
  debian_base_archive "$1"
  say "Testing the archive and the package on Debian $1"
  mkdir -p "$tree"
  tar -C "$tree" -xf "$debian_archive"
  trap remove_chroot EXIT
  mount -t proc proc "$tree/proc" # for systemd's tools
  # Prevent the package from starting services; the test starts the server itself.
  printf '#!/bin/sh\nexit 101\n' >"$tree/usr/sbin/policy-rc.d"
  chmod 755 "$tree/usr/sbin/policy-rc.d"
  for c in sbom_is_reproducible archive_unpacks archive_prints_its_version listed_programs_start archive_runs \
    moved_programs_run moved_programs_support_tls deb_installs deb_has_user_and_data_directory deb_has_the_kubectl_plugin \
    manual_has_no_dead_links units_are_valid client_units_are_disabled_and_their_settings_private deb_runs \
    three_machines_are_one_cluster reinstall_keeps_settings removal_keeps_data data_survives_reinstall purge_removes_all_but_backups; do
    if "$c"; then case_passed "${c//_/ }"; else case_failed "${c//_/ } (logs: $log_dir/package-*.log)"; fi
  done
  remove_chroot
  trap - EXIT
}
