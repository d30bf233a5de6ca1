#!/usr/bin/env python3
"""Proves the layer rule of ARCHITECTURE.md over the sources and the CMake link lists.

For each folder the table below names the folders it may use, and no folders may include each other in a cycle. Pure
folders may include only deterministic headers. Server code that runs in the simulator must access the operating system
through server/io. Prints one line for each finding; the exit code is 1 if there is one.
"""
import graphlib
import pathlib
import re
import subprocess
import sys

RAFT, MVCC, IO, NET = "server/raft", "server/mvcc", "server/io", "server/net"
STORAGE, PEER, API, NODE = "server/storage", "server/peer", "server/api", "server/node"
DISCOVERY = "server/discovery"
BOLT, IMPORT, REPLICATOR = "server/bolt", "server/import", "ctl/replication/standby"
STATE, TLS, IDENTITY = "server/state", "server/tls", "server/identity"
GATEWAY, TELEMETRY = "server/gateway", "server/telemetry"
API_V2, SERVER_MEMBER = "server/api_v2", "server/member"
DISCOVERY_SERVICE = "server/discovery_service"
AUDIT, LIMITS = "server/audit", "server/limits"
DIAGNOSIS, CONSOLE = "server/diagnosis", "server/console"
# The real side of server/io. What must run in the simulator has the interfaces of server/io alone.
REAL = "server/io/real"
SERVER = [RAFT, MVCC, STATE, IO, REAL, TLS, NET, BOLT, STORAGE, PEER, IDENTITY, NODE, GATEWAY, TELEMETRY, API, API_V2,
          AUDIT, LIMITS, DISCOVERY_SERVICE, CONSOLE, SERVER_MEMBER]
PLAN, CRD, KUBE, MEMBER = "operator/plan", "operator/crd", "operator/kube", "operator/member"
PKI, CRON, LOCAL = "operator/pki", "operator/cron", "operator/local"
CONTROLLER, APISERVER = "operator/controller", "operator/apiserver"
CONFIG, BOOTSTRAP, PROCESS, FAILPOINTS = "server/config", "server/bootstrap", "server/process", "server/failpoints"
PROXY_COMMON, LEASING = "server/proxy/common", "server/proxy/leasing"
SETTINGS, COMMANDS = "server/process/settings", "server/process/commands"
PROXIES = [PROXY_COMMON, LEASING, "server/proxy/tcp", "server/proxy/grpc", "server/proxy/http"]
HTTP, X509, DNS, OS, BACKUP_KEY = "base/http", "base/x509", "base/dns", "base/os", "base/backup_key"
TIMELINE = "base/timeline"
CLI, CLIENT, DOCTOR, SNAPSHOT, VERBS = "ctl/cli", "ctl/client", "ctl/doctor", "ctl/snapshot", "ctl/verbs"
STREAM, SOURCES = "ctl/stream", "ctl/stream/sources"
STORE, FORMAT, HISTORY = "ctl/backup/store", "ctl/backup/format", "ctl/backup/history"
CONTENTS, ARCHIVER, BACKUP_COMMANDS = "ctl/backup/contents", "ctl/backup/archiver", "ctl/backup/commands"
BACKUP = [STORE, FORMAT, HISTORY, CONTENTS, ARCHIVER]

# folder: what it may use besides itself, base and base/timeline
LAYERS = {
    "base": [],
    TIMELINE: [],
    OS: [],
    HTTP: [OS],
    X509: [],
    DNS: [],
    BACKUP_KEY: [],
    "proto": [],
    RAFT: [],
    MVCC: [],
    STATE: [RAFT, MVCC],
    IO: [],
    REAL: [IO, OS],
    TLS: [IO, X509],
    IDENTITY: [IO],
    NET: [TLS, IO],
    BOLT: [IO, MVCC],
    STORAGE: [IO, RAFT, MVCC],
    PEER: [IO, STATE, RAFT],
    NODE: [PEER, STORAGE, IDENTITY, IO, STATE, RAFT, MVCC],
    IMPORT: [PEER, STORAGE, BOLT, IO, STATE, RAFT, MVCC],
    DIAGNOSIS: ["proto"],
    GATEWAY: [NET, IO, "proto"],
    TELEMETRY: [NODE, NET, TLS, IO, REAL, STATE, RAFT, MVCC, "proto"],
    AUDIT: [IO],
    LIMITS: [TELEMETRY, NODE, IO, STATE, MVCC],
    API: [AUDIT, LIMITS, IMPORT, TELEMETRY, GATEWAY, NODE, IDENTITY, NET, TLS, IO, REAL, STATE, RAFT, MVCC, "proto"],
    API_V2: [NODE, IDENTITY, NET, IO, STATE, RAFT, MVCC],
    DISCOVERY_SERVICE: [API, API_V2, TELEMETRY, NODE, IDENTITY, NET, IO, STATE, RAFT, MVCC, "proto"],
    CONSOLE: [API, AUDIT, DIAGNOSIS, GATEWAY, TELEMETRY, NODE, NET, IO, STATE, MVCC, "proto"],
    SERVER_MEMBER: [AUDIT, LIMITS, CONSOLE, DISCOVERY_SERVICE, API, API_V2, NODE, IDENTITY, NET, TLS, IO, STATE, MVCC],
    DISCOVERY: [NET, TLS, IO, REAL, DNS, "proto"],
    PROXY_COMMON: [NET, TLS, IO, "proto"],
    LEASING: [PROXY_COMMON, NET, IO, "proto"],
    "server/proxy/tcp": [IO],
    "server/proxy/grpc": [PROXY_COMMON, LEASING, NET, TLS, IO, REAL, "proto"],
    "server/proxy/http": [PROXY_COMMON, NET, TLS, IO],
    CONFIG: [],
    FAILPOINTS: [CONFIG],
    BOOTSTRAP: SERVER + [CONFIG, DISCOVERY, IMPORT, DNS],
    PROCESS: [CONFIG, IO, REAL],
    SETTINGS: SERVER + [CONFIG, PROCESS],
    COMMANDS: SERVER + PROXIES + [CONFIG, BOOTSTRAP, PROCESS, SETTINGS, FAILPOINTS, DISCOVERY, IMPORT, DNS],
    "server/main": SERVER + PROXIES + [CONFIG, BOOTSTRAP, PROCESS, FAILPOINTS, COMMANDS, IMPORT],
    "server/sim": SERVER + PROXIES + BACKUP + [DISCOVERY, STREAM, REPLICATOR, "proto"],
    PLAN: [],
    CRD: [PLAN],
    KUBE: [HTTP, X509, OS],
    MEMBER: [PLAN, "proto"],
    PKI: [X509],
    CRON: [],
    CONTROLLER: [PLAN, CRD, KUBE, MEMBER, PKI, CRON, HTTP, X509, BACKUP_KEY],
    "operator/main": [CONTROLLER, KUBE, MEMBER],
    APISERVER: [KUBE],
    "operator/sim": [CONTROLLER, APISERVER, PLAN, CRD, KUBE, MEMBER, PKI, RAFT, STATE],
    LOCAL: [APISERVER, KUBE, HTTP, OS],
    "operator/kubectl": [KUBE, CRD, HTTP],
    "fuzz": [],
    CLI: [BOLT, "proto"],
    CLIENT: [CLI, DIAGNOSIS, HTTP, X509, DNS, "proto"],
    DOCTOR: [CLIENT, CLI, CONFIG, DIAGNOSIS, HTTP, "proto"],
    SNAPSHOT: [CLIENT, CLI, IMPORT, BOLT, STORAGE, IO, REAL, STATE, MVCC, "proto"],
    STREAM: [STATE, MVCC, "proto"],
    SOURCES: [STREAM, CLIENT, CLI, BOLT, STATE, MVCC, "proto"],
    STORE: [HTTP, OS],
    FORMAT: [STORE, BACKUP_KEY, STREAM, STATE, MVCC, "proto"],
    HISTORY: [],
    CONTENTS: [STORE, FORMAT, HISTORY, BACKUP_KEY],
    ARCHIVER: [STORE, FORMAT, HISTORY, CONTENTS, BACKUP_KEY, STREAM, STATE, MVCC, "proto"],
    BACKUP_COMMANDS: BACKUP + [SNAPSHOT, SOURCES, STREAM, CLIENT, CLI, BACKUP_KEY, IMPORT, STORAGE, NET, HTTP, "proto"],
    REPLICATOR: [STREAM, STATE, MVCC, "proto"],
    VERBS: BACKUP + [BACKUP_COMMANDS, SNAPSHOT, CLIENT, CLI, HTTP, OS, "proto"],
    "ctl/v2": [VERBS, SNAPSHOT, CLIENT, CLI, HTTP, DNS, OS, "proto"],
    "ctl/replication": BACKUP + [BACKUP_COMMANDS, CLIENT, CLI, STREAM, SOURCES, REPLICATOR, STATE, "proto"],
    "ctl": ["ctl/v2", "ctl/replication", VERBS, BACKUP_COMMANDS, SNAPSHOT, DOCTOR, CLIENT, CLI],
    "bench": [NET, TLS, IO, REAL, "proto"],
    "e2e": [NET, IO, REAL, "proto"],
    "examples": ["proto"],
}
PURE = [TIMELINE, RAFT, MVCC, STATE, PLAN, HISTORY]
# Tests outside the pure folders may also run on these, and use the test support of any folder.
TEST_ENVIRONMENTS = [REAL, APISERVER]

# Headers without clock, thread, lock, file, stream or randomness. OpenSSL computes the SHA-1 of member IDs.
PURE_HEADERS = set("""
    algorithm array bit bitset cctype charconv cinttypes climits cmath compare concepts cstddef cstdint
    cstdio cstdlib cstring deque functional initializer_list iterator limits list map memory new
    numeric optional ostream queue ranges set span sstream string string_view tuple type_traits
    typeinfo unordered_map unordered_set utility variant vector openssl/evp.h
""".split())
PURE_WORDS = re.compile(
    r"\b(std::(chrono|thread|jthread|mutex|shared_mutex|atomic\w*|random_device|mt19937\w*|this_thread|"
    r"condition_variable|ifstream|ofstream|fstream|cout|cerr|filesystem|rand)|absl::|google::protobuf|"
    r"getenv|fopen|thread_local)\b")

# The operating system, which the simulator replaces. A mutex is deterministic as long as only server/io starts threads.
OS_HEADERS = re.compile(
    r"^(sys/.*|unistd\.h|fcntl\.h|pthread\.h|time\.h|ctime|netinet/.*|arpa/.*|netdb\.h|signal\.h|poll\.h|"
    r"thread|condition_variable|future|random|fstream|filesystem|liburing\.h)$")
OS_WORDS = re.compile(r"\b(\w+_clock::now|std::random_device|getenv)\b")
OS_ALLOWED = [IO, REAL, CONFIG, BOOTSTRAP, PROCESS, FAILPOINTS, SETTINGS, COMMANDS, "server/main", "server/sim"]

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]')
LINES_MAX = 900
# Where somebody's checkout stands is nobody else's business.
FORBIDDEN = re.compile(r"(?<![\w.$}])/(home|Users|work)/\w")


def tracked_files(root):
    out = subprocess.run(["git", "ls-files", "-co", "--exclude-standard", "-z"], cwd=root,
                         stdout=subprocess.PIPE, check=True).stdout
    return sorted(p for p in out.decode().split("\0") if p and (root / p).is_file())


def layer_of(path):
    """The folder of the table that a path belongs to, or None."""
    best = None
    for folder in LAYERS:
        if path.startswith(folder + "/") and (best is None or len(folder) > len(best)):
            best = folder
    return best


def allowed_for(layer):
    """The folders that a layer may use, itself included."""
    return LAYERS[layer] + [layer, "base", TIMELINE]


def is_test(path):
    name = pathlib.PurePath(path).name
    return bool(re.search(r"_(test|bench)(_\w+)?\.(cc|h)$", name)) or name.startswith("test_") or "/testing/" in path


def code_of(line):
    return re.sub(r'"(\\.|[^"\\])*"', '""', line).split("//")[0]


def check_source(path, lines, found):
    layer = layer_of(path)
    if layer is None:
        found.append(f"{path}: its folder has no row in LAYERS")
        return
    test = is_test(path)
    for number, line in enumerate(lines, 1):
        where = f"{path}:{number}"
        match = INCLUDE.match(line)
        if match:
            quoted, header = match.group(1) == '"', match.group(2)
            if quoted:
                check_own_include(where, layer, header, test, found)
            elif not test:
                check_system_include(where, layer, header, found)
            continue
        if test:
            continue
        code = code_of(line)
        if layer in PURE and (word := PURE_WORDS.search(code)):
            found.append(f"{where}: {layer} is pure and must not use {word.group(0)}")
        if layer.startswith("server/") and layer not in OS_ALLOWED and (word := OS_WORDS.search(code)):
            found.append(f"{where}: only server/io may use {word.group(0)}")


def check_own_include(where, layer, header, test, found):
    target = layer_of(header)
    if target is None:
        if not header.startswith(layer + "/") and "/" not in header:
            found.append(f'{where}: include "{header}" from the root of the tree')
        return
    if test and layer not in PURE and (is_test(header) or target in TEST_ENVIRONMENTS):
        return
    if target not in allowed_for(layer):
        found.append(f"{where}: {layer} must not use {target}")


def check_system_include(where, layer, header, found):
    if layer in PURE and header not in PURE_HEADERS:
        found.append(f"{where}: {layer} is pure and must not include <{header}>")
    elif layer.startswith("server/") and layer not in OS_ALLOWED and OS_HEADERS.match(header):
        found.append(f"{where}: only server/io may include <{header}>")


def check_links(path, text, found):
    """fairlead_library(NAME ... DEPS a b c): each fairlead_* there must be a folder below."""
    # These folders have one list for all of their layers, and may link what their highest layer may use.
    layer = {"ctl/backup": BACKUP_COMMANDS, STREAM: SOURCES}.get(path.rpartition("/")[0], layer_of(path))
    if layer is None:
        return
    text = re.sub(r"#.*", "", text)
    names = {"fairlead_" + re.sub("^(server|operator|base)/", "", folder).replace("/", "_"): folder for folder in LAYERS
             if folder not in ("server/main", "operator/main", "server/sim", "operator/sim", SERVER_MEMBER)}
    names |= {"fairlead_server_member": SERVER_MEMBER, "fairlead_backup": ARCHIVER}  # fairlead_member is the operator's
    for call in re.finditer(r"fairlead_(library|binary)\s*\(([^)]*)\)|target_link_libraries\s*\(([^)]*)\)", text):
        body = call.group(2) or call.group(3) or ""
        for word in re.findall(r"\bfairlead_\w+", body):
            target = names.get(word)
            if target and target not in allowed_for(layer):
                found.append(f"{path}: {layer} must not link {word}")
            if word == "fairlead_proto_grpc" and layer.startswith("server/"):
                found.append(f"{path}: the server does not use gRPC C++; {layer} must not link {word}")


def check(root):
    """All findings of a tree, and how many C++ sources it has."""
    found = []
    sources = 0
    folders = graphlib.TopologicalSorter()
    for path in tracked_files(root):
        try:
            text = (root / path).read_text()
        except UnicodeDecodeError:
            continue
        lines = text.splitlines()
        for number, line in enumerate(lines, 1):
            if FORBIDDEN.search(line):
                found.append(f"{path}:{number}: names a path outside the project")
        if path.endswith((".h", ".cc")):
            sources += 1
            check_source(path, lines, found)
            folder = path.rpartition("/")[0]
            if not is_test(path):
                folders.add(folder, *set(re.findall(r'^#include "([^"]+)/', text, re.MULTILINE)) - {folder})
        if path.endswith((".h", ".cc", ".py", ".sh", ".go")) and len(lines) > LINES_MAX:
            found.append(f"{path}: {len(lines)} lines, more than {LINES_MAX}")
        if path.endswith("CMakeLists.txt"):
            check_links(path, text, found)
    try:
        folders.prepare()
    except graphlib.CycleError as error:
        found.append("folders include each other in a cycle: " + " <- ".join(error.args[1]))
    return found, sources


def main():
    found, sources = check(pathlib.Path(__file__).resolve().parents[2])
    for line in found:
        print(line)
    print(f"{sources} sources, {len(found)} findings")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
