# ./dev package test: the package in a Debian of its own (install, start, stop, upgrade, remove, purge), the archive unpacked
# and run in an empty folder of the same Debian before anything was installed there, then its programs moved out of it.

# shellcheck source=../../tools/dev/debian.sh
. "$root/tools/dev/debian.sh"

inside() { chroot "$tree" env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C DEBIAN_FRONTEND=noninteractive "$@"; }
client() { ETCDCTL_API=3 etcdctl --endpoints="127.0.0.1:$client_port" "$@"; }

# start_server NAME COMMAND...: as systemd would: environment from the settings, a socket that hears READY=1.
start_server() {
  local name=$1
  shift
  client_port=$(free_port) peer_port=$(free_port)
  rm -f "$tree/notify" "$work/heard"
  python3 - "$tree/notify" >"$work/heard" <<'PYTHON' &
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
  wait_for 60 "READY=1 of $name" grep -q READY=1 "$work/heard" || {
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
# stop_server: SIGTERM must end it with code 0, and be told to systemd.
stop_server() {
  local code=0
  kill -TERM "$server_pid"
  wait "$server_pid" || code=$?
  server_pid=''
  wait_for 60 "STOPPING=1" grep -q STOPPING=1 "$work/heard" || code=1
  wait "$listener_pid" || code=1
  listener_pid=''
  return $code
}
# The installed program, as user fairlead, with the settings of /etc/default/fairlead (the ports are the test's own).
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

# ---- cases, in order: each uses what the one before has left ---------------------------------------

archive_has_its_checksum() { (cd "$package_dir" && sha256sum -c --quiet SHA256SUMS); }
# The same files give the same bill.
sbom_is_reproducible() { release_sbom | cmp - "$package_dir/fairlead-$version.cdx.json"; }
archive_unpacks() {
  mkdir "$tree/empty"
  tar -C "$tree/empty" -xzf "$package_dir/fairlead-$version-linux-amd64.tar.gz"
  archive=/empty/fairlead-$version-linux-amd64
  [ "$(ls "$tree/empty")" = "fairlead-$version-linux-amd64" ]
}
archive_says_its_version() { inside $archive/etcd --version | has_line "^Fairlead Version: $version$"; }
archive_runs() {
  start_server archive archive_server $archive/etcd && put_and_get from archive &&
    tools_work /empty/a.db $archive/etcdutl && tools_work /empty/b.db $archive/etcdctl && stop_server
}
# Every package that the bill of materials has for the archive, be it in lib/ or inside a program.
archive_has_the_licences() {
  local name names
  names=$(jq -r '.dependencies[] | select(.ref | startswith("fairlead-")) | .dependsOn[] | capture("debian/(?<name>[^@]+)").name' \
    "$package_dir/fairlead-$version.cdx.json" | sed 's/%2B/+/g' | sort -u)
  has_line -x libssl-dev <<<"$names" && [ -s "$tree$archive/licenses/common-licenses/LGPL-2.1" ] || return 1
  for name in $names; do [ -s "$tree$archive/licenses/$name.copyright" ] || return 1; done
}
# This Debian has no libcurl yet.
archive_reaches_a_bucket() { lists_a_bucket $archive/fairleadctl; }
# lists_a_bucket CLIENT: an empty one, on a server that answers nothing else.
lists_a_bucket() {
  local port pid code=0
  port=$(free_port)
  echo '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>' >"$work/bucket"
  python3 -u -m http.server --bind 127.0.0.1 --directory "$work" "$port" >"$work/requests" 2>&1 &
  pid=$!
  wait_for 60 "the bucket" grep -q Serving "$work/requests" &&
    inside AWS_ACCESS_KEY_ID=test AWS_SECRET_ACCESS_KEY=test "$1" snapshot list s3://bucket --s3-endpoint "http://127.0.0.1:$port" \
      >"$log_dir/package-bucket.log" 2>&1 && grep -q 'GET /bucket.* 200' "$work/requests" || code=1
  kill "$pid"
  return $code
}
# As the README in it says. The folder is gone afterwards.
moved_programs_run() {
  local flags code=0
  echo '127.0.0.1 localhost' >"$tree/etc/hosts" # an installer writes it, debootstrap does not
  inside mv $archive/etcd $archive/etcdctl /usr/local/bin/ && inside cp $archive/etcdutl /usr/local/sbin/ &&
    inside install -D -t /empty/moved $archive/fairleadctl && # not in PATH, where it would hide the package's
    rm -r "$tree$archive" && start_server moved archive_server /usr/local/bin/etcd || return 1
  flags=(--endpoints "localhost:$client_port" --command-timeout 60s)
  [ "$(inside etcdctl "${flags[@]}" get from --print-value-only)" = archive ] &&
    inside etcdctl "${flags[@]}" user add alice:secret >/dev/null && tools_work /empty/c.db etcdutl &&
    inside /empty/moved/fairleadctl "${flags[@]}" snapshot save --to /empty/backups >/dev/null &&
    inside /empty/moved/fairleadctl snapshot verify /empty/backups >/dev/null || code=1
  stop_server && return $code
}
moved_programs_speak_tls() {
  local url pid code=0
  rm -f "$log_dir/package-tls.log"
  url=https://127.0.0.1:$(free_port)
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=moved -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$tree/empty/tls.key" -out "$tree/empty/tls.crt" 2>/dev/null || return 1
  chroot "$tree" env -i /usr/local/bin/etcd --data-dir /empty/tls --cert-file /empty/tls.crt --key-file /empty/tls.key \
    --listen-client-urls "$url" --advertise-client-urls "$url" --listen-peer-urls "http://127.0.0.1:$(free_port)" \
    2>"$log_dir/package-tls.log" &
  pid=$!
  in_log "$log_dir/package-tls.log" "ready to serve client requests" &&
    [ "$(inside etcdctl --endpoints "$url" --cacert /empty/tls.crt --command-timeout 60s put over tls)" = OK ] || code=1
  kill "$pid" && wait "$pid" && return $code
}
moved_client_asks_for_libcurl() {
  ! lists_a_bucket /empty/moved/fairleadctl && grep -q 'install the package libcurl4' "$log_dir/package-bucket.log"
}
# The package has brought it.
moved_client_takes_the_systems_libcurl() { lists_a_bucket /empty/moved/fairleadctl; }
# tools_work SNAPSHOT COMMAND: the tool's verbs for files, on a snapshot of the server that runs.
tools_work() {
  client snapshot save "$tree$1" >/dev/null && inside "$2" snapshot status "$1" -w json | has_line '"totalKey":[1-9]' &&
    inside "$2" snapshot restore "$1" --data-dir "$1.data" 2>/dev/null && [ -f "$tree$1.data/manifest" ]
}
# Every name that the README of the archive lists is there and starts.
archive_names() {
  local names name
  names=$(sed -n '/^| `lib/q; s/^| \(`.*`\) |.*/\1/p' "$tree$archive/README.md" | tr -d '`,')
  [ -n "$names" ] || return 1
  for name in $names; do
    inside "$archive/$name" --version >/dev/null 2>&1 || inside "$archive/$name" version >/dev/null || return 1
  done
}
# The check that has no exception: whatever a program asks for comes from lib/ or is glibc.
archive_needs_only_glibc() {
  local lines
  lines=$(inside sh -c "for f in $archive/fairlead $archive/fairleadctl $archive/kubectl-fairlead $archive/lib/*; do ldd \$f; done") || return 1
  ! grep 'not found' <<<"$lines" || return 1
  ! awk '/=> \// {print $3}' <<<"$lines" | grep -v "^$archive/lib/" |
    grep -Ev '/(libc|libm|libdl|librt|libpthread|libresolv)\.so\.'
}
deb_installs() {
  cp "$package_dir/fairlead_${version}_amd64.deb" "$tree/fairlead.deb"
  inside apt-get -q update >"$log_dir/package-apt.log" 2>&1 || return 1
  inside apt-get -q -y install --no-install-recommends /fairlead.deb >>"$log_dir/package-apt.log" 2>&1
}
deb_has_user_and_folder() {
  [ "$(stat -c %a "$tree/var/lib/fairlead")" = 700 ] &&
    [ "$(inside stat -c %U:%G /var/lib/fairlead)" = fairlead:fairlead ] &&
    inside dpkg-query -W -f '${Conffiles}' fairlead | has_line /etc/default/fairlead
}
manual_has_no_dead_links() { "$root/e2e/docs/pages.py" "$tree/usr/share/doc/fairlead"; }
# Only systemd itself knows whether the unit is right; its checker runs without a running systemd.
unit_is_valid() {
  inside apt-get -q -y install --no-install-recommends systemd >>"$log_dir/package-apt.log" 2>&1 || return 1
  inside systemd-analyze verify --man=no /lib/systemd/system/fairlead.service >"$log_dir/package-unit.log" 2>&1 &&
    ! grep fairlead.service "$log_dir/package-unit.log"
}
deb_runs() {
  start_server installed installed_server && put_and_get from package &&
    tools_work /tmp/a.db fairleadctl && stop_server &&
    [ -d "$tree/var/lib/fairlead/data" ]
}
deb_has_the_kubectl_plugin() { [ "$(inside kubectl-fairlead --version)" = "kubectl-fairlead $version" ]; }
reinstall_keeps_settings() {
  echo 'ETCD_HEARTBEAT_INTERVAL=200' >>"$tree/etc/default/fairlead"
  inside dpkg -i --force-confold /fairlead.deb >>"$log_dir/package-apt.log" 2>&1 &&
    grep -q HEARTBEAT "$tree/etc/default/fairlead"
}
# root_server I: the service of machine I, which is a copy of the root with the package installed, by its own settings.
root_server() {
  local settings
  mapfile -t settings < <(grep -E '^ETCD_' "$work/root$1/etc/default/fairlead")
  exec chroot --userspec=fairlead:fairlead "$work/root$1" env -i PATH=/usr/bin "${settings[@]}" /usr/bin/fairlead
}
root_starts() { # I
  root_server "$1" >>"$log_dir/package-root$1.log" 2>&1 &
  roots[$1]=$!
}
root_stops() { kill -TERM "${roots[$1]}" && wait "${roots[$1]}"; }
# Each machine's service starts when the package is installed, before anybody can tell it the cluster. The settings that
# /etc/default/fairlead shows, filled in afterwards, make one cluster of the three.
three_machines_are_one_cluster() {
  local i members="" url peer roots=() ports all="" code=0
  read -ra ports <<<"$(free_ports 6 | tr "\n" " ")"
  for i in 1 2 3; do
    mkdir "$work/root$i"
    tar -C "$tree" --exclude=./proc --exclude=./empty --exclude=./var/lib/fairlead/data -cf - . | tar -C "$work/root$i" -xf -
    members+=${members:+,}infra$i=http://127.0.0.1:${ports[i + 2]} all+=${all:+,}http://127.0.0.1:${ports[i - 1]}
    rm -f "$log_dir/package-root$i.log"
  done
  for i in 1 2 3; do # as installed, one after the other: they share this machine's ports
    root_starts "$i"
    wait_for 60 "the service of machine $i" grep -q "ready to serve client requests" "$log_dir/package-root$i.log" || code=1
    root_stops "$i" || code=1
  done
  for i in 1 2 3; do
    url=http://127.0.0.1:${ports[i - 1]} peer=http://127.0.0.1:${ports[i + 2]}
    printf '%s\n' "ETCD_NAME=infra$i" "ETCD_LISTEN_CLIENT_URLS=$url" "ETCD_ADVERTISE_CLIENT_URLS=$url" \
      "ETCD_LISTEN_PEER_URLS=$peer" "ETCD_INITIAL_ADVERTISE_PEER_URLS=$peer" "ETCD_INITIAL_CLUSTER=$members" \
      ETCD_INITIAL_CLUSTER_TOKEN=my-cluster ETCD_INITIAL_CLUSTER_STATE=new >>"$work/root$i/etc/default/fairlead"
    root_starts "$i"
  done
  wait_for 60 "three members" sh -c "[ \$(ETCDCTL_API=3 etcdctl --endpoints=$all member list | grep -c started) = 3 ]" || code=1
  ETCDCTL_API=3 etcdctl --endpoints="$all" put shared yes >/dev/null || code=1
  # What was written stays, whatever the settings say now.
  root_stops 1 || code=1
  sed -i 's/my-cluster/other-cluster/' "$work/root1/etc/default/fairlead"
  root_starts 1
  sleep 1
  for i in 1 2 3; do
    in_log "$log_dir/package-root$i.log" "the cluster is formed anew" || code=1
    kill -KILL "${roots[i]}" 2>/dev/null
    rm -rf --one-file-system "$work/root$i"
  done
  [ "$(grep -c "the cluster is formed anew" "$log_dir/package-root1.log")" = 1 ] || code=1
  return $code
}
removal_keeps_data() {
  inside dpkg -r fairlead >>"$log_dir/package-apt.log" 2>&1 && [ ! -e "$tree/usr/bin/fairlead" ] &&
    [ -d "$tree/var/lib/fairlead/data" ] && [ -f "$tree/etc/default/fairlead" ]
}
data_is_there_after_a_new_install() {
  inside dpkg -i --force-confold /fairlead.deb >>"$log_dir/package-apt.log" 2>&1 &&
    start_server again installed_server && [ "$(client get from --print-value-only)" = package ] && stop_server
}
purge_removes_all() {
  inside dpkg -P fairlead >>"$log_dir/package-apt.log" 2>&1 &&
    [ -z "$(find "$tree" -xdev -name '*fairlead*' -not -path '*/empty/*' -not -path "$tree/fairlead.deb" \
      -not -path '*/var/log/*' -not -path '*/var/cache/*')" ]
}

leave_debian() {
  [ -z "$server_pid$listener_pid" ] || kill $server_pid $listener_pid 2>/dev/null || true
  umount "$tree/proc" 2>/dev/null || true
  rm -rf --one-file-system "$work"
}

test_packages() {
  # Not local: leave_debian may run when this function has ended by a failure.
  work=$package_work/test tree=$package_work/test/debian archive='' server_pid='' listener_pid=''
  local version client_port peer_port c
  version=$(fairlead_version)
  debian_base_archive
  say "The archive and the package in a Debian 12 of their own"
  mkdir -p "$tree"
  tar -C "$tree" -xf "$debian_archive"
  trap leave_debian EXIT
  mount -t proc proc "$tree/proc" # without it no program knows where it is, so none finds lib/ beside itself
  # Nothing may start a service in there; the test starts the server itself.
  printf '#!/bin/sh\nexit 101\n' >"$tree/usr/sbin/policy-rc.d"
  chmod 755 "$tree/usr/sbin/policy-rc.d"
  check_package_lists
  for c in archive_has_its_checksum sbom_is_reproducible archive_unpacks archive_says_its_version archive_needs_only_glibc archive_names archive_runs \
    archive_has_the_licences archive_reaches_a_bucket moved_programs_run moved_programs_speak_tls moved_client_asks_for_libcurl \
    deb_installs moved_client_takes_the_systems_libcurl deb_has_user_and_folder deb_has_the_kubectl_plugin \
    manual_has_no_dead_links unit_is_valid deb_runs three_machines_are_one_cluster reinstall_keeps_settings removal_keeps_data \
    data_is_there_after_a_new_install purge_removes_all; do
    if "$c"; then case_passed "${c//_/ }"; else case_failed "${c//_/ } (logs: $log_dir/package-*.log)"; fi
  done
  leave_debian
  trap - EXIT
}
