# ./dev test clients: programs of ours in six languages, each with its language's usual client, against our server or,
# with --reference, against the reference etcd. What a language needs is set up only when it is asked for, and kept.

# shellcheck source=go.sh
. "$root/tools/dev/go.sh"

clients_dir=$root/e2e/clients
client_languages=(go python rust node java cpp)

# client_cache NAME FILE...: a folder of the cache whose name changes with the files and with $client_toolchain.
client_cache() {
  local name=$1 hash
  shift
  hash=$({ cat "$@"; echo "$client_toolchain"; } | sha256sum | cut -c 1-12)
  echo "$cache_dir/clients-$name-$hash"
}

# setup_client_LANGUAGE: sets `client_command`, an array; and `client_variants` where there are several programs.
# more_client_LANGUAGE, where there is one, runs further tests and prints their score.
setup_client_go() {
  go_own clients/go "$root/build/client-go"
  client_command=("$root/build/client-go")
}

setup_client_python() {
  local dir requirements=$clients_dir/python/requirements.txt
  client_toolchain=$(python3 --version) dir=$(client_cache python "$requirements")
  once "$dir" "Python: etcd3, aetcd" make_venv "$dir.new" "$requirements"
  # The code that etcd3 was published with needs Protocol Buffers' implementation in Python.
  client_command=(env PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION=python "$dir/bin/python" -B)
  client_variants=("$clients_dir/python/cases_etcd3.py" "$clients_dir/python/cases_aetcd.py")
}

setup_client_cpp() {
  build_programs fairlead-client-cases
  client_command=("$bin_dir/fairlead-client-cases")
}

setup_client_node() {
  local dir
  client_toolchain=$(node --version) dir=$(client_cache node "$clients_dir/node/package-lock.json")
  once "$dir" "Node: etcd3" install_node_modules "$dir.new"
  client_command=(env "NODE_PATH=$dir/node_modules" node "$clients_dir/node/cases.js")
}
install_node_modules() {
  mkdir "$1" && cp "$clients_dir"/node/package*.json "$1" && npm --prefix "$1" ci --ignore-scripts --no-audit --no-fund
}

setup_client_java() {
  local dir
  client_toolchain=$(javac --version) dir=$(client_cache java "$clients_dir/java/pom.xml" "$clients_dir"/java/src/io/fairlead/clients/*.java)
  once "$dir/classpath" "Java: jetcd" mvn --batch-mode --quiet --no-transfer-progress -f "$clients_dir/java/pom.xml" \
    "-Dout=$dir" "-Dmdep.outputFile=$dir/classpath.new" compile dependency:build-classpath
  client_command=(java -cp "$dir/classes:$(cat "$dir/classpath")" io.fairlead.clients.Cases)
}

setup_client_rust() {
  local manifest=$clients_dir/rust/Cargo.toml
  client_toolchain=$(rustc --version) rust_dir=$(client_cache rust "$clients_dir/rust/Cargo.lock")
  mkdir -p "$rust_dir"
  export CARGO_PROFILE_DEV_DEBUG=0 CARGO_INCREMENTAL=0 # a sixth of the disk
  quietly "Rust: etcd-client (minutes, once)" "$log_dir/clients-rust.log" \
    cargo build --locked --manifest-path "$manifest" --target-dir "$rust_dir/target" ||
    fail "the program in Rust could not be built" "the reason is above"
  client_command=("$rust_dir/target/debug/fairlead-clients")
  # The crate brings its tests along: built from a copy of its package, with the versions that it locks.
  once "$rust_dir/crate" "Rust: a copy of the crate" cp -r "$(cargo metadata --locked --format-version 1 --manifest-path "$manifest" |
    jq -r '.packages[] | select(.name == "etcd-client").manifest_path | rtrimstr("/Cargo.toml")')" "$rust_dir/crate.new"
  quietly "Rust: the crate's own tests (minutes, once)" "$log_dir/clients-rust-crate.log" rust_crate_tests ||
    fail "the tests of etcd-client could not be built" "the reason is above"
}
rust_crate_tests() {
  cargo test --no-run --locked --features tls --manifest-path "$rust_dir/crate/Cargo.toml" --target-dir "$rust_dir/target" \
    --message-format json >"$log_dir/rust-built.json"
}
more_client_rust() {
  local programs
  programs=$(jq -r 'select(.executable and .target.kind == ["test"]).executable' "$log_dir/rust-built.json")
  [ -n "$programs" ] || fail "etcd-client has no tests"
  run_pytest --isolated "CRATE_TESTS=$programs" e2e/clients/rust
}

# scored LOG COMMAND...: shows what it prints, and adds its score.
scored() {
  local log=$1
  shift
  "$@" 2>&1 | tee "$log" | sed -u '/^[0-9]* passed, [0-9]* failed$/d' || true
  add_score "$log"
}

# run_client LANGUAGE [--reference]
run_client() {
  local language=$1 variant name log
  local -x CLIENT_SERVER=$bin_dir/fairlead
  [ $# = 1 ] || CLIENT_SERVER=$(etcd_bin_dir)/etcd
  client_command=() client_variants=()
  say "Clients: $language"
  "setup_client_$language"
  mkdir -p "$log_dir/clients"
  for variant in "${client_variants[@]-}"; do
    name=$language
    [ -z "$variant" ] || name=$(basename "$variant" | sed "s/^cases_\(.*\)\..*/$language, \1/")
    log="$log_dir/clients/$name.log"
    note "$name:"
    scored "$log" run_pytest "CLIENT_COMMAND=$(printf '%q ' "${client_command[@]}" ${variant:+"$variant"})" e2e/clients/clients_test.py
  done
  if declare -F "more_client_$language" >/dev/null; then
    scored "$log_dir/clients/$language-more.log" "more_client_$language"
  fi
}

# test_clients [LANGUAGE...] [--reference]
test_clients() {
  local word languages=() options=()
  for word in "$@"; do
    case $word in
      --reference) options=(--reference) ;;
      *) [[ " ${client_languages[*]} " == *" $word "* ]] || fail "no client in '$word'" "there are: ${client_languages[*]}"
        languages+=("$word") ;;
    esac
  done
  go_programs etcd
  build_programs fairlead fairlead-operator fairlead-local
  [ ${#languages[@]} -gt 0 ] || languages=("${client_languages[@]}")
  for word in "${languages[@]}"; do run_client "$word" "${options[@]}"; done
}
