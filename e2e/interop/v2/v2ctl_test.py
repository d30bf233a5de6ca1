"""Compares the v2 commands of fairleadctl with etcdctl 3.5, and tests `import v2` and `rollback`."""

import contextlib
import fcntl
import json
import os
import re
import secrets
import shlex
import signal
import socket
import subprocess
import threading

import pytest
from ctl_support import CTL, http_server
from harness import TIMEOUT, Cluster, Member, b64, environment, free_port, programs, run, unb64, wait_for

TOOLS = (programs.etcd("etcdctl", "3.5"), CTL)
V2, V3 = {"ETCDCTL_API": "2"}, {}
TIMEOUTS = ["--timeout=60s", "--total-timeout=60s"]
PASSWORD = secrets.token_hex(8)


def argv_of(tool, args, env):
    """etcdctl selects the v2 API through a variable, and fairleadctl through the `v2` command."""
    return [tool, *(["v2"] if tool == CTL and "ETCDCTL_API" in env else []), *args]


def call(tool, *args, stdin=b"", env=V2):
    return run(*argv_of(tool, args, env), input=stdin, env=env, code=None, text=False)


def v2(tool, url, line, stdin=b""):
    return call(tool, "--endpoints", url, *TIMEOUTS, *shlex.split(line), stdin=stdin)


def masked(text):
    text = re.sub(rb'"expiration":"[^"]+Z"', b"EXPIRATION", text)
    text = re.sub(rb'(TTL: |"ttl":)[1-9][0-9]{2,}', rb"\1TTL", text)
    text = re.sub(rb"127\.0\.0\.1:[0-9]+", b"ADDRESS", text)
    text = re.sub(rb"\b(?!0000)[0-9a-f]{13,16}\b", b"ID", text)
    return re.sub(rb"(?s)(Incorrect Usage[^\n]*\n).*", rb"\1", text)  # The help texts differ.


def outcome(done):
    """Returns what scripts depend on: the exit code, standard output, and the server's errors about keys."""
    return done.returncode, masked(done.stdout), re.findall(rb"^Error:  [0-9]+: .*", done.stderr, re.M)


def compare(servers, lines, before=""):
    """Runs each line with both tools, each against its own server. A tuple also has standard input."""
    differences = []
    for entry in lines:
        line, stdin = entry if isinstance(entry, tuple) else (entry, b"")
        expected, actual = (v2(tool, m.url, f"{before} {line}", stdin) for tool, m in zip(TOOLS, servers, strict=True))
        if outcome(expected) != outcome(actual):
            differences.append(f"{before} {line}\n  etcdctl     {expected}\n  fairleadctl {actual}")
    assert not differences, "\n".join(differences)


@pytest.fixture
def two_members(work):
    return [Member(work / name).start("--bcrypt-cost=4") for name in "ab"]


# ---- v2 commands

IN_EACH_FORMAT = [
    "set /k v",
    "set k '<a> & \"ü\"' --ttl 900",
    "get /k",
    "get -q --sort k",
    "set --swap-with-value no k x",
    "update k w",
    "set --swap-with-value w k ''",
    "mk /d/a 1",
    "mk /d/a 2",
    "mk --in-order --ttl 900 /d/q job",
    "mkdir /d/e --ttl 900",
    "setdir /d/f",
    "updatedir --ttl 800 /d/f",
    "ls",
    "ls -r -p /d",
    "ls /k",
    "ls /d/e",
    "get /d",
    "watch --after-index 1 /k",
    "watch -r --after-index 1 /d",
    "rm --with-value 1 /d/a",
    "rmdir /d/e",
    "rmdir /k",
    "rm -r /d",
]
IN_ONE_FORMAT = [
    "get /none",
    "get",
    "ls /none",
    "set",
    "set k",
    ("set k", b"from\nstdin\0\xff\n"),
    "get k",
    "set k -5",
    "set -- k --ttl",
    "set k -- v",
    "set k a b c",
    "set k v --ttl -1",
    "set -ttl=0x300 k v",
    "-o extended get k",
    "set --swap-with-index 1 k v",
    "set --swap-with-index -1 k v",
    "set '/a b/?#%+ü' 'x+y &z=%'",
    "set //a/./b/../c/ v",
    "set /_hidden v",
    "ls --recursive /",
    "ls -r / -p",
    "ls / --r",
    "get ''",
    "set / v",
    "update none v",
    "update",
    "mk",
    ("mk m", b"v"),
    "mk /k/below v",
    "mkdir",
    "mkdir /a",
    "setdir /a",
    "setdir /m",
    "updatedir /none",
    "updatedir /m extra",
    "rm",
    "rm /a",
    "rm --dir /a",
    "rm --dir /m",
    "rm --with-index 1 k",
    "rm --with-value no k",
    "rm /none",
    "rmdir",
    "rmdir /a",
    "watch",
    "exec-watch",
    "exec-watch k",
    "exec-watch --after-index 1 k -- /no/such/program",
    "-o table get k",
    "--no-sync get k",
    "--debug get k",
    "--total-timeout 0 get k",
    "--timeout 0 get k",
    "--nosuch get k",
    "get --prefix k",
    "get --no-sync k",
    "set --ttl",
    "set --ttl x k v",
    "--timeout 5 get k",
    "get --sort=maybe k",
    "nosuch",
    "help nosuch",
    "member nosuch",
    "--ca-file /no/such/file get k",
]
MEMBERS = [
    "member list",
    "member list x",
    "cluster-health",
    "member add",
    "member add m nourl",
    "member remove",
    "member remove default",
    "member remove 1234",
    "member update 1234",
    "member update 1234 http://127.0.0.1:1",
    "member update 1234 nourl",
]
ROOT = f"-u root:{PASSWORD}"
AUTH = [
    "user list",
    "role list",
    "auth enable",
    "auth disable",
    f"user add root:{PASSWORD}",
    ("user add u", PASSWORD.encode() + b"\r\n"),
    "user add",
    "user list",
    "user list x",
    "user get u",
    "user get none",
    "role add r",
    "role add r",
    "role add",
    "role get none",
    "role grant r --path '/r/*' --rw",
    "role grant r --path /w --write",
    "role grant --read --path /o r",
    "role grant r --path /o --read",
    "role grant r --path o --read",
    "role grant r --read",
    "role grant r --path /o",
    "role grant r --path /o --read --write",
    "role get r",
    "role revoke r --path /o --readwrite",
    "role revoke r --path /o --read",
    "role revoke none --path /o --read",
    "role add s",
    "role list",
    "user grant u --roles r --roles s",
    "user get u",
    "user grant u --roles r",
    "user grant u",
    "user revoke --roles s u",
    ("user passwd u", b" new" + PASSWORD.encode() + b" \n"),
    "auth enable x",
    "auth enable",
    "user list",
    f"{ROOT} user list",
    f"{ROOT} role revoke guest --path '/*' --rw",
    "set /r/k v",
    "-u u:wrong set /r/k v",
    f"-u u:new{PASSWORD} set /other v",
    ("-u u set /r/k", b"new" + PASSWORD.encode() + b"\nthe value"),
    f"{ROOT} get /r/k",
    f"{ROOT} user remove root",
    "auth disable",
    f"{ROOT} auth disable",
    "user remove u",
    "user remove u",
    "role remove r",
    "role remove r",
    ("user passwd none", b"x\n"),
]


def test_keys(two_members):
    for output in ("simple", "extended", "json"):
        compare(two_members, IN_EACH_FORMAT, f"-o {output}")
    compare(two_members, IN_ONE_FORMAT)


def test_users_and_roles(two_members):
    compare(two_members, AUTH)


def test_members(two_members):
    compare(two_members, MEMBERS)


def test_membership_changes_and_a_failed_member(work):
    cluster = Cluster(work).start("--strict-reconfig-check=false")
    seen = []
    for tool in TOOLS:
        steps = [v2(tool, cluster[0].url, f"member add new http://127.0.0.1:{free_port()}")]
        member = re.search(r"with ID (\w+)", steps[0].stdout.decode())[1]
        lines = [
            f"member add twice {cluster[0].peer_url}",
            f"member update {member} http://127.0.0.1:{free_port()}",
            "member list",
            "cluster-health",
            f"member remove {member}",
            "cluster-health",
        ]
        steps += [v2(tool, cluster[0].url, "--no-sync " + line) for line in lines]
        assert [step.returncode for step in steps] == [0, 1, 0, 0, 5, 0, 0], steps
        # Members are listed by their IDs, and the new one's is random.
        seen.append([sorted(re.split(rb'[\n,"]', masked(step.stdout))) for step in steps])
    assert seen[0] == seen[1], seen

    cluster.followers()[0].kill()
    expected, actual = (v2(tool, cluster.endpoints, "cluster-health") for tool in TOOLS)
    assert (actual.returncode, actual.stdout) == (5, expected.stdout), (expected, actual)
    for i in range(6):  # Endpoints are tried in random order.
        for line in (f"mk /k{i} v", f"--no-sync rm /k{i}"):
            assert v2(CTL, cluster.endpoints, line).returncode == 0, line


def test_watches(member):
    show = "echo $ETCD_WATCH_ACTION $ETCD_WATCH_MODIFIED_INDEX $ETCD_WATCH_KEY $ETCD_WATCH_VALUE$ETCDCTL_API"
    index = json.loads(v2(CTL, member.url, "-o json set /before v").stdout)["node"]["modifiedIndex"]
    watches = [
        ["watch", "-f", "-r", "--after-index", str(index), "/w"],
        ["exec-watch", "-r", "--after-index", str(index), "/w", "--", "sh", "-c", show],
        ["exec-watch", "-r", "--after-index", str(index), "--", "sh", "-c", show, "/w"],
    ]
    with contextlib.ExitStack() as stack:
        running = [
            stack.enter_context(background([tool, "--endpoints", member.url, *TIMEOUTS, *args], V2)) for args in watches for tool in TOOLS
        ]
        for line in ("set /w/a 1", "mkdir /w/d", "set /other 2", "rm /w/a"):
            assert v2(CTL, member.url, line).returncode == 0
        shown = [sorted(p.stdout.readline() for _ in range(4 if "watch" in p.args else 2)) for p in running]
        assert shown[0::2] == shown[1::2] and b"set %d /w/a 1\n" % (index + 1) in shown[3], shown
        for p in running:
            p.send_signal(signal.SIGINT)
            assert (p.wait(TIMEOUT), p.stdout.read()) == (0, b""), p.args


def watchers(member):
    return member.request("GET", "/v2/stats/store").json()["watchers"]


def set_key(member, key, value):
    wait_for("a v2 write", lambda: v2(CTL, member.url, f"set {key} {value}").returncode == 0)


def write_other_key(member, count):
    for _ in range(count):
        member.request("PUT", "/v2/keys/other").check()


def watched_member(cluster):
    return wait_for("the watch", lambda: next(filter(watchers, cluster.running()), None))


@pytest.mark.parametrize(("writes", "wanted"), [(1, b"missed\n"), (1001, b"later\n")], ids=["within_history", "beyond_history"])
def test_a_watch_resumes_when_its_member_stops(cluster, writes, wanted):
    set_key(cluster[0], "/k", "before")
    with background([CTL, "--endpoints", cluster.endpoints, *TIMEOUTS, "watch", "/k"], V2) as watch:
        first = watched_member(cluster)
        watch.send_signal(signal.SIGSTOP)
        first.stop()
        others = cluster.running()
        set_key(others[0], "/k", "missed")
        write_other_key(others[0], writes - 1)
        assert v2(CTL, others[1].url, "--no-sync get -q /k").returncode == 0
        watch.send_signal(signal.SIGCONT)
        wait_for("the watch to resume", lambda: watch.poll() is not None or any(map(watchers, others)))
        set_key(others[0], "/k", "later")
        assert (watch.stdout.read(), b"may have missed" in watch.stderr.read()) == (wanted, writes > 1)


def test_an_idle_watch_outlives_two_members_and_the_history(work):
    cluster = Cluster(work, 5).start()
    set_key(cluster[0], "/k", "before")
    with background([CTL, "--endpoints", cluster.endpoints, *TIMEOUTS, "watch", "/k"], V2) as watch:
        watched_member(cluster).stop()
        second = watched_member(cluster)
        set_key(second, "/other", "x")
        write_other_key(second, 1100)
        watched_member(cluster).stop()
        set_key(watched_member(cluster), "/k", "later")
        assert watch.stdout.read() == b"later\n"


@contextlib.contextmanager
def background(argv, env, stdout=subprocess.PIPE):
    """Yields a process with pipes. It is killed after a timeout, so that reading from it cannot block forever."""
    argv = argv_of(argv[0], argv[1:], env)
    with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, env=environment(env)) as process:
        limit = threading.Timer(TIMEOUT, process.kill)
        limit.start()
        try:
            yield process
        finally:
            limit.cancel()
            process.kill()


@contextlib.contextmanager
def mock(status, body=b"", location=None):
    """Yields the URL of a server with a fixed response, and the methods of the requests that it received."""
    got = []

    def respond(request, _):
        got.append(request.command)
        return status, {"Location": location + request.path} if location else {}, body

    with http_server(respond) as url:
        yield url, got


def both_exit_with(code, *args, env=V2):
    expected, actual = (call(tool, *args, env=env) for tool in TOOLS)
    assert expected.returncode == code and outcome(expected) == outcome(actual), (args, expected, actual)
    return actual


def test_endpoints_that_fail(member):
    closed = f"http://127.0.0.1:{free_port()}"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        silent = f"http://127.0.0.1:{listener.getsockname()[1]}"
        both_exit_with(0, *TIMEOUTS, "--endpoints", f"{closed},{member.url}", "set", "k", "v")
        for code, args in ((2, "get k"), (4, "--no-sync get k"), (4, "cluster-health"), (2, "member list"), (1, "--no-sync user list")):
            assert b"connection refused" in both_exit_with(code, "--endpoints", closed, *args.split()).stderr
        assert b"header timeout" in both_exit_with(4, "--endpoints", silent, "--timeout=50ms", "--total-timeout=60s", "get", "k").stderr
        both_exit_with(2, "--endpoints", silent, "--timeout=60s", "--total-timeout=50ms", "get", "k")
        with mock(307, location=member.url) as (url, _):
            both_exit_with(0, *TIMEOUTS, "--endpoints", url, "--no-sync", "set", "k", "redirected")
        with mock(404, b"404 page not found") as (url, _):
            assert b"--enable-v2" in both_exit_with(4, *TIMEOUTS, "--endpoints", url, "ls").stderr
            for i in range(8):  # Endpoints are tried in random order.
                assert v2(CTL, f"{url},{member.url}", f"--no-sync mk /upgrade{i} v").returncode == 0
        with mock(200, b'{"members":[]}') as (url, _):
            assert b"--no-sync" in both_exit_with(4, *TIMEOUTS, "--endpoints", url, "ls").stderr
        with mock(500, b'{"errorCode":300,"cause":"quota"}') as (url, got):
            both_exit_with(0, *TIMEOUTS, "--endpoints", f"{url},{member.url}", "--no-sync", "set", "k", "v")
            for line, requests in (("set k v", 2), ("mk k v", 1), ("mk --in-order q v", 1), ("rm k", 1)):
                got.clear()
                done = v2(CTL, f"{url},{url}", "--no-sync " + line)
                assert (done.returncode, len(got)) == (4, requests) and b"quota" in done.stderr, (line, got, done)
        # A newer name for the endpoints takes precedence over an older one, and a flag over its variable.
        both_exit_with(0, *TIMEOUTS, "-C", closed, "get", "k", env={**V2, "ETCDCTL_ENDPOINTS": member.url, "ETCDCTL_ENDPOINT": closed})
        both_exit_with(0, *TIMEOUTS, "--endpoint", member.url, "get", "k", env={**V2, "ETCDCTL_ENDPOINT": closed, "ETCDCTL_PEERS": closed})
        assert v2(CTL, member.url.removeprefix("http://"), "get k").stdout == b"v\n"


def test_proxies():
    node = b'{"action":"get","node":{"key":"/k","value":"v"}}'
    with mock(200, node) as (url, direct), mock(200, node) as (proxy, proxied):
        remote = url.replace("127.0.0.1", "0.0.0.0")  # This reaches the same mock, but is not exempt from proxies as loopback is.
        for endpoint, variables, by_proxy in (
            (remote, {"ALL_PROXY": proxy}, False),
            (remote, {"all_proxy": proxy}, False),
            (remote, {"HTTPS_PROXY": proxy}, False),
            (remote, {"HTTP_PROXY": proxy}, True),
            (remote, {"HTTP_PROXY": "", "http_proxy": proxy}, True),
            (url, {"HTTP_PROXY": proxy}, False),
            (remote, {"HTTP_PROXY": proxy, "NO_PROXY": "0.0.0.0", "no_proxy": "other.invalid"}, False),
        ):
            direct.clear()
            proxied.clear()
            both_exit_with(0, *TIMEOUTS, "--endpoints", endpoint, "--no-sync", "get", "k", env={**V2, **variables})
            assert (len(direct), len(proxied)) == ((0, 2) if by_proxy else (2, 0)), (variables, direct, proxied)


def test_tls(work, pki):
    client = pki.issue("client")
    member = Member(work, tls=pki.issue("server")).start(*client.client_auth_flags())
    flags = [*TIMEOUTS, "--endpoints", member.url, "--no-sync"]
    ca, identity = [f"--ca-file={client.ca}"], [f"--cert-file={client.cert}", f"--key-file={client.key}"]
    for code, args in ((0, ca + identity), (4, ca), (4, identity), (1, ca + identity[:1])):
        both_exit_with(code, *flags, *args, "set", "k", "v")
    files = {"ETCDCTL_CA_FILE": client.ca, "ETCDCTL_CERT_FILE": client.cert, "ETCDCTL_KEY_FILE": client.key}
    assert both_exit_with(0, *flags, "get", "k", env={**V2, **files}).stdout == b"v\n"


def test_no_command_or_flag_is_missing():
    def offered(tool, *path):
        text = call(tool, *path, "--help").stdout.decode()
        listed = re.search(r"(?is)commands:\n(.*?)\n\n", text)
        commands = set(re.findall(r"(?m)^ +([a-z-]+)", listed[1])) - {"help", "completion"} if listed else set()
        flags = set(re.findall(r"(?<=[ ,])--?([A-Za-z][a-z-]*)", text.partition("OPTIONS:" if tool != CTL else "Flags:")[2]))
        return commands, flags - {"h", "help", "v", "version"}

    paths = [()]
    for path in paths:
        (commands, flags), (actual_commands, actual_flags) = (offered(tool, *path) for tool in TOOLS)
        assert commands == actual_commands and flags <= actual_flags, (path, commands ^ actual_commands, flags - actual_flags)
        paths += [(*path, command) for command in commands]
    assert len(paths) > 30, paths
    assert call(CTL, "--version").stdout.endswith(b"\nAPI version: 2\n")
    assert b"cluster-health" in call(CTL, "completion", "bash").stdout
    assert b"--to-rev" in call(CTL, "completion", "bash", env=V3).stdout


def test_commands_of_the_other_api(member):
    done = call(CTL, "--no-sync", "--endpoints", member.url, "ls", "/", env=V3)
    assert done.returncode == 1 and b"fairleadctl v2 ls" in done.stderr, done
    assert b"--no-sync" in v2(CTL, member.url, "set k v --no-sync").stderr
    assert v3(member, "rol", "list").returncode == 0


def test_api_selection(member, links):
    own, etcdctl = links / "fairleadctl", links / "etcdctl"

    def run(tool, env, line):
        done = call(tool, "--endpoints", member.url, *line.split(), env=env)
        assert done.returncode == 0, done
        return done

    for tool in (own, etcdctl):
        assert b"ETCDCTL_API" in run(tool, V2, "put k three --command-timeout=60s").stderr
        run(tool, V2, "--timeout=60s --total-timeout=60s set k two")
        assert run(tool, V3, "--timeout=60s v2 --total-timeout=60s get k").stdout == b"two\n"
    assert run(etcdctl, V2, "--timeout=60s --total-timeout=60s get k").stdout == b"two\n"
    # Earlier releases ignored the variable, so a command that exists in both APIs uses v3.
    done = run(own, V2, "get k --command-timeout=60s")
    assert done.stdout == b"k\nthree\n" and b"fairleadctl v2 get" in done.stderr, done
    for line in ("member list", "user list", "role list", "auth status", "help", "completion bash"):
        assert run(own, V2, line).stdout == run(own, V3, line).stdout, line
    assert b"fairleadctl v2 get" in call(own, "v2", "get", "--help", env=V3).stdout


# ---- import v2 and rollback


def v3_args(member, *args):
    return [CTL, "--endpoints", member.url, "--command-timeout=60s", *map(str, args)]


def v3(member, *args, stdin=b""):
    return call(*v3_args(member, *args), stdin=stdin, env=V3)


def summary(member, *args, stdin=b""):
    done = v3(member, *args, "-w", "json", stdin=stdin)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def post(member, path, **body):
    return member.call(path, body)


def put(member, key, value, lease=0):
    return int(post(member, "kv/put", key=b64(key), value=b64(value), lease=lease)["header"]["revision"])


def delete(member, key):
    post(member, "kv/deleterange", key=b64(key))


def revision(member):
    return int(post(member, "kv/range", key=b64("k"))["header"]["revision"])


def content(member):
    """Returns the value and the lease of each key."""
    kvs = post(member, "kv/range", key="AA==", range_end="AA==").get("kvs", [])
    return {unb64(kv["key"]): (unb64(kv.get("value", "")), int(kv.get("lease", 0))) for kv in kvs}


def dump_of(values):
    return json.dumps({"node": {"dir": True, "nodes": [{"key": k, "value": v} for k, v in values.items()]}}).encode()


def test_import(work, member):
    for line in (
        "set /a 'ü\r\n'",
        "set /_hidden x",
        "mkdir /empty",
        "mkdir /d --ttl 600",
        "set /d/e/k 1",
        "set /d/long 2 --ttl 9000",
        "set /d/short 3 --ttl 300",
    ):
        assert v2(CTL, member.url, line).returncode == 0
    raw = member.request("GET", "/v2/keys/?recursive=true").check().body
    file = work / "dump.json"
    file.write_bytes(json.dumps(json.loads(raw), indent=2, sort_keys=True).replace("\n", "\r\n").encode("utf-8-sig"))

    dry_run = v3(member, "import", "v2", file, "--prefix", "/old/", "--dry-run").stdout
    assert b'put "/old/a"\n' in dry_run and b"4 put" in dry_run and b'"/empty"' in dry_run, dry_run
    assert not content(member) and "leases" not in post(member, "lease/leases")
    assert summary(member, "import", "v2", file, "--prefix", "/old")["put"] == 4
    imported = content(member)
    assert {k: v for k, (v, _) in imported.items()} == {"/old/a": "ü\r\n", "/old/d/e/k": "1", "/old/d/long": "2", "/old/d/short": "3"}
    assert imported["/old/a"][1] == 0 and imported["/old/d/e/k"][1] == imported["/old/d/long"][1]
    for key, most in (("/old/d/long", 600), ("/old/d/short", 300)):
        assert most - 250 < int(post(member, "lease/timetolive", ID=imported[key][1])["grantedTTL"]) <= most

    delete(member, "/old/d/long")  # This simulates an interrupted import.
    again = summary(member, "import", "v2", "--prefix", "/old", stdin=raw)
    assert (again["put"], again["unchanged"]) == (1, 3) and content(member) == imported, again

    delete(member, "/old/d/long")
    at = put(member, "/old/a", "newer")
    refused = v3(member, "import", "v2", file, "--prefix", "/old")
    assert refused.returncode == 1 and b'"/old/a"' in refused.stderr and revision(member) == at, refused
    assert summary(member, "import", "v2", file, "--prefix", "/old", "--skip-existing")["put"] == 1
    assert content(member)["/old/a"][0] == "newer"
    assert summary(member, "import", "v2", file, "--prefix", "/old", "--overwrite")["put"] == 1 and content(member) == imported

    assert summary(member, "import", "v2", "-", stdin=v2(TOOLS[0], member.url, "-o json get /_hidden").stdout)["put"] == 1
    at = revision(member)
    for code, args, stdin in (
        (3, [], raw[:-20]),
        (3, [], b""),
        (6, [work], b""),
        (6, [f"{work}/none"], b""),
        (128, [file, file], b""),
        (128, [file, "--overwrite", "--skip-existing"], b""),
        (4, [file, "-w", "table"], b""),
    ):
        assert v3(member, "import", "v2", *args, stdin=stdin).returncode == code and revision(member) == at, args


@pytest.mark.parametrize("program", [programs.FAIRLEAD, programs.etcd()], ids=["fairlead", "etcd"])
def test_rollback_and_undo(work, program):
    member = Member(work, program=program).start()
    for lease in (7, 8):
        post(member, "lease/grant", ID=lease, TTL=600)
    for key, lease in (("same", 0), ("rewritten", 0), ("changed", 0), ("deleted", 0), ("leased", 7), ("detached", 7), ("lock", 8)):
        to = put(member, "/p q/" + key, "old", lease)
    then = content(member)
    for key, value in (("/p q/rewritten", "old"), ("/p q/changed", "new"), ("/p q/detached", "old"), ("/p q/new", ""), ("/p q0", "other")):
        put(member, key, value)
    delete(member, "/p q/deleted")
    delete(member, "/p q/leased")
    post(member, "lease/revoke", ID=8)
    now, at = content(member), revision(member)
    args = ["rollback", "--prefix", "/p q/", "--to-rev", to, "--include-leased"]

    dry_run = v3(member, *args, "--dry-run").stdout.decode()
    assert dry_run.startswith('put "/p q/changed"\nput "/p q/deleted"\nput "/p q/detached"\nput "/p q/leased"\ndelete "/p q/new"\n')
    assert revision(member) == at
    done = v3(member, *args)
    assert done.returncode == 0 and b"4 put, 1 deleted, 2 unchanged" in done.stdout, done
    assert b'was revoked: 1 key: "/p q/lock"' in done.stdout, done
    del then["/p q/lock"]
    assert content(member) == {**then, "/p q0": ("other", 0)} and revision(member) == at + 1
    assert summary(member, *args)["put"] == 0 and revision(member) == at + 1
    assert [summary(member, *args, "--revive")["put"] for _ in range(2)] == [1, 0] and content(member)["/p q/lock"] == ("old", 0)

    undo = shlex.split(re.match("To undo: fairleadctl (.*)", done.stdout.decode())[1])
    assert f"--endpoints={member.url}" in undo, undo
    assert call(CTL, *undo, "--command-timeout=60s", env=V3).returncode == 0 and content(member) == now
    assert summary(member, "rollback", "--all-keys", "--to-rev", 1)["deleted"] == len(now) and not content(member)

    post(member, "kv/compaction", revision=at)
    at, oldest = revision(member), at
    for code, text, line in (
        (1, f"oldest available revision is {oldest}.", f"--prefix / --to-rev {to}"),
        (1, "future", f"--prefix / --to-rev {at + 1}"),
        (128, "--all-keys", f"--prefix '' --to-rev {oldest}"),
        (128, "--all-keys", f"--to-rev {oldest}"),
        (128, "mutually exclusive", f"--all-keys --prefix / --to-rev {oldest}"),
        (128, "--to-rev", "--prefix /"),
        (128, "--to-rev", "--prefix / --to-rev -1"),
        (1, "0 arg", f"/p --all-keys --to-rev {oldest}"),
        (0, "No key has this prefix", f"--prefix /typo --to-rev {oldest}"),
    ):
        done = v3(member, "rollback", *shlex.split(line))
        assert done.returncode == code and text.encode() in done.stdout + done.stderr and revision(member) == at, done


@pytest.mark.parametrize(
    ("flags", "values"),
    [
        ([], {f"/n/{i:05}": str(i) for i in range(5100)} | {f"/large/{i}": str(i) * 900_000 for i in range(3)}),
        (["--max-txn-ops=5", "--max-request-bytes=8000"], {f"/n/{i}": "x" * 3000 * (i % 3) for i in range(40)}),
    ],
    ids=["default_limits", "low_limits"],
)
def test_more_data_than_fits_in_a_transaction(work, flags, values):
    member = Member(work).start(*flags)
    assert summary(member, "import", "v2", stdin=dump_of(values))["put"] == len(values)
    emptied = summary(member, "rollback", "--prefix", "/", "--to-rev", 1)
    assert emptied["deleted"] == len(values) and not content(member)
    assert summary(member, "rollback", "--prefix", "/", "--to-rev", emptied["undoRevision"])["put"] == len(values)
    assert content(member) == {k: (v, 0) for k, v in values.items()}
    done = v3(member, "import", "v2", stdin=dump_of({"/a": "", "/huge": "x" * 3_000_000, "/z": ""}))
    assert done.returncode == 1 and b'"/huge"' in done.stderr and {"/a", "/z"} <= content(member).keys(), done


def calls_of(member, method):
    return sum(n for name, n in member.metrics().items() if re.match(f'grpc_server_handled_total.*grpc_method="{method}"', name))


@contextlib.contextmanager
def blocked_rollback(member, to, *args):
    """Blocks a rollback on a full pipe at the "To undo" line, before its first write. Its last read must be a lease lookup."""
    args += ("--include-leased",)
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    argv = v3_args(member, "rollback", "--prefix", "/p/", "--to-rev", to, *args)
    with background(argv, V3, writer) as p, open(reader, "rb") as output:
        os.close(writer)
        wait_for("the last read", lambda: calls_of(member, "LeaseTimeToLive") > 0)
        yield p, output


def test_failed_rollback_reports_concurrent_writes(work):
    member = Member(work).start("--max-txn-ops=1")
    post(member, "lease/grant", ID=7, TTL=600)
    to = put(member, "/p/z", "old", 7)
    delete(member, "/p/z")
    put(member, "/p/a", "bad")
    with blocked_rollback(member, to) as (p, output):
        put(member, "/p/a", "other")
        post(member, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)  # This rejects puts but not deletes.
        output.read()
        text = p.stderr.read()
        assert p.wait(TIMEOUT) == 1 and b"space exceeded" in text, text
        assert b'another client: 1 key: "/p/a"' in text and b"may overwrite" in text, text
    assert content(member) == {"/p/a": ("other", 0)}


def test_rollback_revives_a_key_whose_lease_is_revoked_concurrently(member):
    post(member, "lease/grant", ID=7, TTL=600)
    to = put(member, "/p/k", "old", 7)
    delete(member, "/p/k")
    with blocked_rollback(member, to, "--revive") as (p, output):
        post(member, "lease/revoke", ID=7)
        text = output.read().strip()
        assert p.wait(TIMEOUT) == 0 and b"1 put" in text and b"--revive" not in text, text
    assert content(member) == {"/p/k": ("old", 0)}


def test_undo_line_has_the_connection_and_no_secret(member):
    with_login = member.url.replace("://", f"://u:{PASSWORD}@")
    for variables, args, wanted in (
        (
            {},
            ["--endpoints", with_login, "--user", f"a b:{PASSWORD}", "--insecure-discovery=false"],
            f"fairleadctl rollback --endpoints={member.url} --insecure-discovery=false --user='a b'",
        ),
        (
            {"ETCDCTL_ENDPOINTS": member.url},
            ["--user", "a:b", "--password", PASSWORD],
            f"ETCDCTL_ENDPOINTS={member.url} fairleadctl rollback --user=a:b",
        ),
    ):
        at = put(member, "/k", "v")
        done = call(CTL, *args, "--command-timeout=60s", "rollback", "--all-keys", "--to-rev", "1", env=variables)
        assert done.stdout.decode().startswith(f"To undo: {wanted} --all-keys --to-rev {at}\n"), done


def test_import_does_not_take_the_dump_for_a_password(work, member):
    dump = dump_of({"/k": "v"})
    file = work / "dump.json"
    for variables, args in (({}, ["--user", "root"]), ({"ETCDCTL_USER": "root"}, ["-"]), ({}, ["--user", "root", "/dev/stdin"])):
        done = call(*v3_args(member, "import", "v2", *args), stdin=dump + b"\n", env=variables)
        assert done.returncode == 128 and b"ETCDCTL_PASSWORD" in done.stderr and calls_of(member, "Authenticate") == 0, done
    done = call(*v3_args(member, "import", "v2", "--user", "root"), stdin=dump, env={"ETCDCTL_PASSWORD": PASSWORD})
    assert done.returncode == 0 and content(member) == {"/k": ("v", 0)}, done
    file.write_bytes(dump)
    assert summary(member, "import", "v2", "--user", "root", file, stdin=PASSWORD.encode() + b"\n")["unchanged"] == 1


def test_rollback_keeps_concurrent_writes(member):
    post(member, "lease/grant", ID=7, TTL=600)
    for key, lease in (("a", 0), ("b", 0), ("c", 0), ("d", 0), ("e", 7)):
        to = put(member, "/p/" + key, "old", lease)
    for key in "abcf":
        put(member, "/p/" + key, "bad")
    for key in "de":
        delete(member, "/p/" + key)
    with blocked_rollback(member, to) as (p, output):
        for key in "bdf":
            put(member, "/p/" + key, "other")
        delete(member, "/p/c")
        post(member, "lease/revoke", ID=7)
        post(member, "kv/compaction", revision=revision(member))
        assert b'was revoked: 1 key: "/p/e"' in output.read()
        assert p.wait(TIMEOUT) == 1 and b'4 keys: "/p/b", "/p/c", "/p/d", "/p/f"' in p.stderr.read()
    assert content(member) == {"/p/a": ("old", 0), "/p/b": ("other", 0), "/p/d": ("other", 0), "/p/f": ("other", 0)}


def test_killed_and_run_again(work):
    values = {f"/n/{i:03}": "v" for i in range(300)}
    member, file = Member(work).start("--max-txn-ops=2"), work / "dump.json"
    file.write_bytes(dump_of(values))
    for args, wanted in ((["import", "v2", file], values), (["rollback", "--prefix", "/n/", "--to-rev", 1], {})):
        at = revision(member)
        with background(v3_args(member, *args), V3) as p:
            while revision(member) == at and p.poll() is None:
                pass
            p.kill()
            text = p.stdout.read()
        assert v3(member, *args).returncode == 0 and content(member).keys() == wanted.keys()
    assert text.startswith(f"To undo: fairleadctl rollback --endpoints={member.url} --prefix /n/ --to-rev {at}\n".encode()), text
