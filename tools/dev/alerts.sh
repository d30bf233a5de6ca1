# ./dev e2e alerts: etcd's alert rules and dashboard on our members; see e2e/alerts/.

run_alerts() {
  build_programs fairlead
  go_programs mixin
  go_own alerts/load "$root/build/e2e-alerts-load"
  local mixin
  mixin=$(cd "$go_modules/mixin" && go mod download -json go.etcd.io/etcd/v3 | jq -r .Dir)/contrib/mixin
  [ -d "$mixin/alerts" ] || fail "etcd's alert rules are not in its module" "looked in $mixin"
  say "etcd's alert rules on live clusters; about 5 minutes"
  mkdir -p "$root/build/alerts" # its disk is the one that is slowed down: no folder in memory
  run_pytest "LOAD=$root/build/e2e-alerts-load" "JSONNET=$(module_dir mixin)/jsonnet" "MIXIN=$mixin" "TMPDIR=$root/build/alerts" \
    e2e/alerts "$@" ${ONLY:+"$ONLY" calm}
}
