"""The v2 verbs of fairleadctl beside etcdctl 3.5, each at a fresh server of its own; `import v2`; `rollback`.

Run by v2ctl_test.sh, which sets ETCDCTL35. Needs FAIRLEAD_BIN, ETCD_BIN and openssl.
"""

import base64
import contextlib
import fcntl
import http.server
import json
import os
import pathlib
import re
import secrets
import shlex
import signal
import socket
import subprocess
import tempfile
import threading
import urllib.request

from doctor_test import cluster, make_certificates
from pair import etcd_binary, fairlead_binary, free_port, run_tests, server, tests_of, wait_for

WAIT = 60
OURS = os.path.join(os.environ["FAIRLEAD_BIN"], "fairleadctl")
TOOLS = (os.environ["ETCDCTL35"], OURS)
ENV = {"PATH": os.environ["PATH"]}
V2 = {**ENV, "ETCDCTL_API": "2"}
PATIENT = ["--timeout=60s", "--total-timeout=60s"]
PASSWORD = secrets.token_hex(8)


def argv_of(tool, words, env):
    """Where the variable tells etcdctl to speak v2, a word tells ours."""
    return [tool, *(["v2"] if tool == OURS and "ETCDCTL_API" in env else []), *words]


def call(tool, *words, stdin=b"", env=V2):
    return subprocess.run(argv_of(tool, words, env), input=stdin, capture_output=True, timeout=2 * WAIT, env=env)


def v2(tool, url, line, stdin=b""):
    return call(tool, "--endpoints", url, *PATIENT, *shlex.split(line), stdin=stdin)


def masked(text):
    text = re.sub(rb'"expiration":"[^"]+Z"', b"EXPIRATION", text)
    text = re.sub(rb'(TTL: |"ttl":)[1-9][0-9]{2,}', rb"\1TTL", text)
    text = re.sub(rb"127\.0\.0\.1:[0-9]+", b"ADDRESS", text)
    text = re.sub(rb"\b(?!0000)[0-9a-f]{13,16}\b", b"ID", text)
    return re.sub(rb"(?s)(Incorrect Usage[^\n]*\n).*", rb"\1", text)  # the pages of help are each tool's own


def outcome(done):
    """What a script sees. Of standard error that is what a server said about a key."""
    return done.returncode, masked(done.stdout), re.findall(rb"^Error:  [0-9]+: .*", done.stderr, re.M)


def compare(servers, lines, before=""):
    """Each tool runs each line at its own server. A tuple has standard input besides."""
    differences = []
    for entry in lines:
        line, stdin = entry if isinstance(entry, tuple) else (entry, b"")
        theirs, ours = (v2(tool, s.url, f"{before} {line}", stdin) for tool, s in zip(TOOLS, servers, strict=True))
        if outcome(theirs) != outcome(ours):
            differences.append(f"{before} {line}\n  etcdctl {outcome(theirs)} {theirs.stderr!r}\n  ours    {outcome(ours)} {ours.stderr!r}")
    assert not differences, "\n".join(differences)


@contextlib.contextmanager
def two_servers(flags=()):
    with server(fairlead_binary(), flags) as a, server(fairlead_binary(), flags) as b:
        yield a, b


# ---- the v2 verbs

IN_EACH_FORMAT = [
    "set /k v", "set k '<a> & \"ü\"' --ttl 900", "get /k", "get -q --sort k", "set --swap-with-value no k x", "update k w",
    "set --swap-with-value w k ''", "mk /d/a 1", "mk /d/a 2", "mk --in-order --ttl 900 /d/q job", "mkdir /d/e --ttl 900",
    "setdir /d/f", "updatedir --ttl 800 /d/f", "ls", "ls -r -p /d", "ls /k", "ls /d/e", "get /d", "watch --after-index 1 /k",
    "watch -r --after-index 1 /d", "rm --with-value 1 /d/a", "rmdir /d/e", "rmdir /k", "rm -r /d",
]
IN_ONE_FORMAT = [
    "get /none", "get", "ls /none", "set", "set k", ("set k", b"from\nstdin\0\xff\n"), "get k", "set k -5", "set -- k --ttl",
    "set k -- v", "set k a b c", "set k v --ttl -1", "set -ttl=0x300 k v", "-o extended get k", "set --swap-with-index 1 k v",
    "set --swap-with-index -1 k v", "set '/a b/?#%+ü' 'x+y &z=%'", "set //a/./b/../c/ v", "set /_hidden v", "ls --recursive /",
    "ls -r / -p", "ls / --r", "get ''", "set / v", "update none v", "update", "mk", ("mk m", b"v"), "mk /k/below v", "mkdir",
    "mkdir /a", "setdir /a", "setdir /m", "updatedir /none", "updatedir /m extra", "rm", "rm /a", "rm --dir /a", "rm --dir /m",
    "rm --with-index 1 k", "rm --with-value no k", "rm /none", "rmdir", "rmdir /a", "watch", "exec-watch", "exec-watch k",
    "exec-watch --after-index 1 k -- /no/such/program", "-o table get k", "--no-sync get k", "--debug get k",
    "--total-timeout 0 get k", "--timeout 0 get k", "--nosuch get k", "get --prefix k", "get --no-sync k", "set --ttl", "set --ttl x k v",
    "--timeout 5 get k", "get --sort=maybe k", "nosuch", "help nosuch", "member nosuch", "--ca-file /no/such/file get k",
]
MEMBERS = [
    "member list", "member list x", "cluster-health", "member add", "member add m nourl", "member remove", "member remove default",
    "member remove 1234", "member update 1234", "member update 1234 http://127.0.0.1:1", "member update 1234 nourl",
]
ROOT = f"-u root:{PASSWORD}"
AUTH = [
    "user list", "role list", "auth enable", "auth disable", f"user add root:{PASSWORD}", ("user add u", PASSWORD.encode() + b"\r\n"),
    "user add", "user list", "user list x", "user get u", "user get none", "role add r", "role add r", "role add", "role get none",
    "role grant r --path '/r/*' --rw", "role grant r --path /w --write", "role grant --read --path /o r", "role grant r --path /o --read",
    "role grant r --path o --read", "role grant r --read", "role grant r --path /o", "role grant r --path /o --read --write", "role get r",
    "role revoke r --path /o --readwrite", "role revoke r --path /o --read", "role revoke none --path /o --read", "role add s", "role list",
    "user grant u --roles r --roles s", "user get u", "user grant u --roles r", "user grant u", "user revoke --roles s u",
    ("user passwd u", b" new" + PASSWORD.encode() + b" \n"), "auth enable x", "auth enable", "user list", f"{ROOT} user list",
    f"{ROOT} role revoke guest --path '/*' --rw", "set /r/k v", "-u u:wrong set /r/k v", f"-u u:new{PASSWORD} set /other v",
    ("-u u set /r/k", b"new" + PASSWORD.encode() + b"\nthe value"), f"{ROOT} get /r/k", f"{ROOT} user remove root", "auth disable",
    f"{ROOT} auth disable", "user remove u", "user remove u", "role remove r", "role remove r", ("user passwd none", b"x\n"),
]


def test_keys():
    with two_servers() as servers:
        for output in ("simple", "extended", "json"):
            compare(servers, IN_EACH_FORMAT, f"-o {output}")
        compare(servers, IN_ONE_FORMAT)


def test_users_and_roles():
    with two_servers(["--bcrypt-cost=4"]) as servers:
        compare(servers, AUTH)


def test_members():
    with two_servers() as servers:
        compare(servers, MEMBERS)
    with cluster(3, flags=["--strict-reconfig-check=false"]) as c:
        seen = []
        for tool in TOOLS:
            steps = [v2(tool, c.clients[0], f"member add new http://127.0.0.1:{free_port()}")]
            member = re.search(r"with ID (\w+)", steps[0].stdout.decode())[1]
            lines = [f"member add twice {c.peers[0]}", f"member update {member} http://127.0.0.1:{free_port()}", "member list",
                     "cluster-health", f"member remove {member}", "cluster-health"]
            steps += [v2(tool, c.clients[0], "--no-sync " + line) for line in lines]
            assert [step.returncode for step in steps] == [0, 1, 0, 0, 5, 0, 0], steps
            # Members are listed by their IDs, and the new one's is random.
            seen.append([sorted(re.split(rb'[\n,"]', masked(step.stdout))) for step in steps])
        assert seen[0] == seen[1], seen

        follower = next(i for i in range(3) if b"isLeader=false" in re.search(
            b"name=m%d .*" % i, v2(OURS, c.clients[0], "member list").stdout)[0])
        c.processes[follower].kill()
        c.processes[follower].wait()
        theirs, ours = (v2(tool, c.endpoints(), "cluster-health") for tool in TOOLS)
        assert (ours.returncode, ours.stdout) == (5, theirs.stdout), (theirs, ours)
        for i in range(6):  # in random order of endpoints
            for line in (f"mk /k{i} v", f"--no-sync rm /k{i}"):
                assert v2(OURS, c.endpoints(), line).returncode == 0, line


def test_watches():
    show = "echo $ETCD_WATCH_ACTION $ETCD_WATCH_MODIFIED_INDEX $ETCD_WATCH_KEY $ETCD_WATCH_VALUE$ETCDCTL_API"
    with server(fairlead_binary()) as s:
        index = json.loads(v2(OURS, s.url, "-o json set /before v").stdout)["node"]["modifiedIndex"]
        watches = [["watch", "-f", "-r", "--after-index", str(index), "/w"],
                   ["exec-watch", "-r", "--after-index", str(index), "/w", "--", "sh", "-c", show],
                   ["exec-watch", "-r", "--after-index", str(index), "--", "sh", "-c", show, "/w"]]
        with contextlib.ExitStack() as stack:
            running = [stack.enter_context(background([tool, "--endpoints", s.url, *PATIENT, *words], V2))
                       for words in watches for tool in TOOLS]
            for line in ("set /w/a 1", "mkdir /w/d", "set /other 2", "rm /w/a"):
                assert v2(OURS, s.url, line).returncode == 0
            shown = [sorted(p.stdout.readline() for _ in range(4 if "watch" in p.args else 2)) for p in running]
            assert shown[0::2] == shown[1::2] and b"set %d /w/a 1\n" % (index + 1) in shown[3], shown
            for p in running:
                p.send_signal(signal.SIGINT)
                assert (p.wait(WAIT), p.stdout.read()) == (0, b""), p.args


def waiting(url):
    with urllib.request.urlopen(url + "/v2/stats/store", timeout=WAIT) as reply:
        return json.load(reply)["watchers"]


def test_a_watch_misses_nothing_when_its_member_stops():
    def check(writes, wanted):
        with cluster(3) as c:
            wait_for(lambda: v2(OURS, c.clients[0], "set /k before").returncode == 0, what="v2 writes")
            with background([OURS, "--endpoints", c.endpoints(), *PATIENT, "watch", "/k"], V2) as watch:
                wait_for(lambda: any(map(waiting, c.clients)), what="the wait")
                first = next(i for i in range(3) if waiting(c.clients[i]))
                others = [url for url in c.clients if url != c.clients[first]]
                watch.send_signal(signal.SIGSTOP)
                c.processes[first].terminate()
                c.processes[first].wait()
                wait_for(lambda: v2(OURS, others[0], "set /k missed").returncode == 0, what="a write")
                for _ in range(writes - 1):
                    urllib.request.urlopen(urllib.request.Request(others[0] + "/v2/keys/other", method="PUT"), timeout=WAIT).close()
                assert v2(OURS, others[1], "--no-sync get -q /k").returncode == 0
                watch.send_signal(signal.SIGCONT)
                wait_for(lambda: watch.poll() is not None or any(map(waiting, others)), what="the next wait")
                v2(OURS, others[0], "set /k later")
                assert (watch.stdout.read(), b"may have missed" in watch.stderr.read()) == (wanted, writes > 1)

    check(1, b"missed\n")
    check(1001, b"later\n")  # more than the history holds


def test_a_quiet_watch_outlives_two_members_and_the_history():
    with cluster(5) as c:
        wait_for(lambda: v2(OURS, c.clients[0], "set /k before").returncode == 0, what="v2 writes")
        running = dict(zip(c.clients, c.processes, strict=True))

        def stop_its_member():
            process = running.pop(next(filter(waiting, running)))
            process.terminate()
            process.wait()
            wait_for(lambda: watch.poll() is not None or any(map(waiting, running)), what="the next wait")

        with background([OURS, "--endpoints", c.endpoints(), *PATIENT, "watch", "/k"], V2) as watch:
            wait_for(lambda: any(map(waiting, running)), what="the wait")
            stop_its_member()
            url = next(iter(running))
            wait_for(lambda: v2(OURS, url, "set /other x").returncode == 0, what="a write")
            for _ in range(1100):
                urllib.request.urlopen(urllib.request.Request(url + "/v2/keys/other", method="PUT"), timeout=WAIT).close()
            stop_its_member()
            wait_for(lambda: v2(OURS, next(iter(running)), "set /k later").returncode == 0, what="a write")
            assert watch.stdout.read() == b"later\n"


@contextlib.contextmanager
def background(argv, env, stdout=subprocess.PIPE):
    argv = argv_of(argv[0], argv[1:], env)
    with subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, env=env) as process:
        limit = threading.Timer(WAIT, process.kill)
        limit.start()
        try:
            yield process
        finally:
            limit.cancel()
            process.kill()


@contextlib.contextmanager
def mock(status, body=b"", location=None):
    """(its URL, the methods of the requests that it got)"""
    got = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            got.append(self.command)
            self.send_response(status)
            if location:
                self.send_header("Location", location + self.path)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_POST = do_DELETE = answer

        def log_message(self, *_):
            pass

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as listener:
        threading.Thread(target=listener.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{listener.server_port}", got
        finally:
            listener.shutdown()


def both_end_with(code, *words, env=V2):
    theirs, ours = (call(tool, *words, env=env) for tool in TOOLS)
    assert theirs.returncode == code and outcome(theirs) == outcome(ours), (words, theirs, ours)
    return ours


def test_endpoints_that_fail():
    nobody = f"http://127.0.0.1:{free_port()}"
    with server(fairlead_binary()) as s, socket.create_server(("127.0.0.1", 0)) as deaf:
        silent = f"http://127.0.0.1:{deaf.getsockname()[1]}"
        both_end_with(0, *PATIENT, "--endpoints", f"{nobody},{s.url}", "set", "k", "v")
        for code, words in ((2, "get k"), (4, "--no-sync get k"), (4, "cluster-health"), (2, "member list"), (1, "--no-sync user list")):
            assert b"connection refused" in both_end_with(code, "--endpoints", nobody, *words.split()).stderr
        assert b"header timeout" in both_end_with(4, "--endpoints", silent, "--timeout=50ms", "--total-timeout=60s", "get", "k").stderr
        both_end_with(2, "--endpoints", silent, "--timeout=60s", "--total-timeout=50ms", "get", "k")
        with mock(307, location=s.url) as (url, _):
            both_end_with(0, *PATIENT, "--endpoints", url, "--no-sync", "set", "k", "redirected")
        with mock(404, b"404 page not found") as (url, _):
            assert b"--enable-v2" in both_end_with(4, *PATIENT, "--endpoints", url, "ls").stderr
            for i in range(8):  # in random order of endpoints
                assert v2(OURS, f"{url},{s.url}", f"--no-sync mk /upgrade{i} v").returncode == 0
        with mock(200, b'{"members":[]}') as (url, _):
            assert b"--no-sync" in both_end_with(4, *PATIENT, "--endpoints", url, "ls").stderr
        with mock(500, b'{"errorCode":300,"cause":"quota"}') as (url, got):
            both_end_with(0, *PATIENT, "--endpoints", f"{url},{s.url}", "--no-sync", "set", "k", "v")
            for line, requests in (("set k v", 2), ("mk k v", 1), ("mk --in-order q v", 1), ("rm k", 1)):
                got.clear()
                done = v2(OURS, f"{url},{url}", "--no-sync " + line)
                assert (done.returncode, len(got)) == (4, requests) and b"quota" in done.stderr, (line, got, done)
        # Each name of the endpoints wins over the older ones, and a flag over its variable.
        both_end_with(0, *PATIENT, "-C", nobody, "get", "k", env={**V2, "ETCDCTL_ENDPOINTS": s.url, "ETCDCTL_ENDPOINT": nobody})
        both_end_with(0, *PATIENT, "--endpoint", s.url, "get", "k", env={**V2, "ETCDCTL_ENDPOINT": nobody, "ETCDCTL_PEERS": nobody})
        assert v2(OURS, s.url.removeprefix("http://"), "get k").stdout == b"v\n"


def test_proxies():
    node = b'{"action":"get","node":{"key":"/k","value":"v"}}'
    with mock(200, node) as (url, direct), mock(200, node) as (proxy, proxied):
        far = url.replace("127.0.0.1", "0.0.0.0")  # the same mock, by an address that is not exempt as loopback
        for endpoint, variables, by_proxy in (
                (far, {"ALL_PROXY": proxy}, False), (far, {"all_proxy": proxy}, False), (far, {"HTTPS_PROXY": proxy}, False),
                (far, {"HTTP_PROXY": proxy}, True), (far, {"HTTP_PROXY": "", "http_proxy": proxy}, True),
                (url, {"HTTP_PROXY": proxy}, False),
                (far, {"HTTP_PROXY": proxy, "NO_PROXY": "0.0.0.0", "no_proxy": "other.invalid"}, False)):
            direct.clear()
            proxied.clear()
            both_end_with(0, *PATIENT, "--endpoints", endpoint, "--no-sync", "get", "k", env={**V2, **variables})
            assert (len(direct), len(proxied)) == ((0, 2) if by_proxy else (2, 0)), (variables, direct, proxied)


def test_tls():
    with tempfile.TemporaryDirectory() as pki:
        make_certificates(pki, [2, 2])
        flags = [f"--cert-file={pki}/m0.crt", f"--key-file={pki}/m0.key", f"--trusted-ca-file={pki}/ca.crt", "--client-cert-auth"]
        with server(fairlead_binary(), flags, split_tls=True) as s:
            here = [*PATIENT, "--endpoints", f"https://127.0.0.1:{s.tls_port}", "--no-sync"]
            ca, me = [f"--ca-file={pki}/ca.crt"], [f"--cert-file={pki}/m1.crt", f"--key-file={pki}/m1.key"]
            for code, words in ((0, ca + me), (4, ca), (4, me), (1, ca + me[:1])):
                both_end_with(code, *here, *words, "set", "k", "v")
            files = {"ETCDCTL_CA_FILE": f"{pki}/ca.crt", "ETCDCTL_CERT_FILE": f"{pki}/m1.crt", "ETCDCTL_KEY_FILE": f"{pki}/m1.key"}
            assert both_end_with(0, *here, "get", "k", env={**V2, **files}).stdout == b"v\n"


def test_no_verb_or_flag_is_missing():
    def offered(tool, *path):
        text = call(tool, *path, "--help").stdout.decode()
        listed = re.search(r"(?is)commands:\n(.*?)\n\n", text)
        verbs = set(re.findall(r"(?m)^ +([a-z-]+)", listed[1])) - {"help", "completion"} if listed else set()
        flags = set(re.findall(r"(?<=[ ,])--?([A-Za-z][a-z-]*)", text.partition("OPTIONS:" if tool != OURS else "Flags:")[2]))
        return verbs, flags - {"h", "help", "v", "version"}

    paths = [()]
    for path in paths:
        (verbs, flags), (our_verbs, our_flags) = (offered(tool, *path) for tool in TOOLS)
        assert verbs == our_verbs and flags <= our_flags, (path, verbs ^ our_verbs, flags - our_flags)
        paths += [(*path, verb) for verb in verbs]
    assert len(paths) > 30, paths
    assert call(OURS, "--version").stdout.endswith(b"\nAPI version: 2\n")
    assert b"cluster-health" in call(OURS, "completion", "bash").stdout
    assert b"--to-rev" in call(OURS, "completion", "bash", env=ENV).stdout


def test_verbs_of_the_other_api():
    with server(fairlead_binary()) as s:
        done = call(OURS, "--no-sync", "--endpoints", s.url, "ls", "/", env=ENV)
        assert done.returncode == 1 and b"fairleadctl v2 ls" in done.stderr, done
        assert b"--no-sync" in v2(OURS, s.url, "set k v --no-sync").stderr
        assert v3(s, "rol", "list").returncode == 0


def test_which_api_a_line_speaks():
    with server(fairlead_binary()) as s, tempfile.TemporaryDirectory() as work:
        own, etcdctl = f"{work}/fairleadctl", f"{work}/etcdctl"
        for link in (own, etcdctl):
            os.symlink(OURS, link)

        def run(tool, env, line):
            done = call(tool, "--endpoints", s.url, *line.split(), env=env)
            assert done.returncode == 0, done
            return done

        for tool in (own, etcdctl):
            assert b"ETCDCTL_API" in run(tool, V2, "put k three --command-timeout=60s").stderr
            run(tool, V2, "--timeout=60s --total-timeout=60s set k two")
            assert run(tool, ENV, "--timeout=60s v2 --total-timeout=60s get k").stdout == b"two\n"
        assert run(etcdctl, V2, "--timeout=60s --total-timeout=60s get k").stdout == b"two\n"
        # As in the releases that ignored the variable.
        done = run(own, V2, "get k --command-timeout=60s")
        assert done.stdout == b"k\nthree\n" and b"fairleadctl v2 get" in done.stderr, done
        for line in ("member list", "user list", "role list", "auth status", "help", "completion bash"):
            assert run(own, V2, line).stdout == run(own, ENV, line).stdout, line
        assert b"fairleadctl v2 get" in call(own, "v2", "get", "--help", env=ENV).stdout


# ---- import v2 and rollback


def v3_words(s, *words):
    return [OURS, "--endpoints", s.url, "--command-timeout=60s", *map(str, words)]


def v3(s, *words, stdin=b""):
    return call(*v3_words(s, *words), stdin=stdin, env=ENV)


def summary(s, *words, stdin=b""):
    done = v3(s, *words, "-w", "json", stdin=stdin)
    assert done.returncode == 0, done
    return json.loads(done.stdout)


def post(s, path, **body):
    with urllib.request.urlopen(urllib.request.Request(f"{s.url}/v3/{path}", json.dumps(body).encode()), timeout=WAIT) as reply:
        return json.load(reply)


def b64(text):
    return base64.b64encode(text.encode()).decode()


def put(s, key, value, lease=0):
    return int(post(s, "kv/put", key=b64(key), value=b64(value), lease=lease)["header"]["revision"])


def delete(s, key):
    post(s, "kv/deleterange", key=b64(key))


def revision(s):
    return int(post(s, "kv/range", key=b64("k"))["header"]["revision"])


def content(s):
    """Key to (value, lease)."""
    kvs = post(s, "kv/range", key="AA==", range_end="AA==").get("kvs", [])
    return {base64.b64decode(kv["key"]).decode(): (base64.b64decode(kv.get("value", "")).decode(), int(kv.get("lease", 0))) for kv in kvs}


def dump_of(values):
    return json.dumps({"node": {"dir": True, "nodes": [{"key": k, "value": v} for k, v in values.items()]}}).encode()


def test_import():
    with server(fairlead_binary()) as s, tempfile.TemporaryDirectory() as work:
        for line in ("set /a 'ü\r\n'", "set /_hidden x", "mkdir /empty", "mkdir /d --ttl 600", "set /d/e/k 1", "set /d/long 2 --ttl 9000",
                     "set /d/short 3 --ttl 300"):
            assert v2(OURS, s.url, line).returncode == 0
        raw = urllib.request.urlopen(s.url + "/v2/keys/?recursive=true", timeout=WAIT).read()
        file = pathlib.Path(work, "dump.json")
        file.write_bytes(json.dumps(json.loads(raw), indent=2, sort_keys=True).replace("\n", "\r\n").encode("utf-8-sig"))

        rehearsal = v3(s, "import", "v2", file, "--prefix", "/old/", "--dry-run").stdout
        assert b'put "/old/a"\n' in rehearsal and b"4 put" in rehearsal and b'"/empty"' in rehearsal, rehearsal
        assert not content(s) and "leases" not in post(s, "lease/leases")
        assert summary(s, "import", "v2", file, "--prefix", "/old")["put"] == 4
        whole = content(s)
        assert {k: v for k, (v, _) in whole.items()} == {"/old/a": "ü\r\n", "/old/d/e/k": "1", "/old/d/long": "2", "/old/d/short": "3"}
        assert whole["/old/a"][1] == 0 and whole["/old/d/e/k"][1] == whole["/old/d/long"][1]
        for key, most in (("/old/d/long", 600), ("/old/d/short", 300)):
            assert most - 250 < int(post(s, "lease/timetolive", ID=whole[key][1])["grantedTTL"]) <= most

        delete(s, "/old/d/long")  # as if the first run had not got there
        again = summary(s, "import", "v2", "--prefix", "/old", stdin=raw)
        assert (again["put"], again["unchanged"]) == (1, 3) and content(s) == whole, again

        delete(s, "/old/d/long")
        at = put(s, "/old/a", "newer")
        refused = v3(s, "import", "v2", file, "--prefix", "/old")
        assert refused.returncode == 1 and b'"/old/a"' in refused.stderr and revision(s) == at, refused
        assert summary(s, "import", "v2", file, "--prefix", "/old", "--skip-existing")["put"] == 1 and content(s)["/old/a"][0] == "newer"
        assert summary(s, "import", "v2", file, "--prefix", "/old", "--overwrite")["put"] == 1 and content(s) == whole

        assert summary(s, "import", "v2", "-", stdin=v2(TOOLS[0], s.url, "-o json get /_hidden").stdout)["put"] == 1
        at = revision(s)
        for code, words, stdin in ((3, [], raw[:-20]), (3, [], b""), (6, [work], b""), (6, [f"{work}/none"], b""), (128, [file, file], b""),
                                   (128, [file, "--overwrite", "--skip-existing"], b""), (4, [file, "-w", "table"], b"")):
            assert v3(s, "import", "v2", *words, stdin=stdin).returncode == code and revision(s) == at, words


def roll_back_and_undo(s):
    for lease in (7, 8):
        post(s, "lease/grant", ID=lease, TTL=600)
    for key, lease in (("same", 0), ("rewritten", 0), ("changed", 0), ("deleted", 0), ("leased", 7), ("detached", 7), ("lock", 8)):
        to = put(s, "/p q/" + key, "old", lease)
    then = content(s)
    for key, value in (("/p q/rewritten", "old"), ("/p q/changed", "new"), ("/p q/detached", "old"), ("/p q/new", ""), ("/p q0", "other")):
        put(s, key, value)
    delete(s, "/p q/deleted")
    delete(s, "/p q/leased")
    post(s, "lease/revoke", ID=8)
    now, at = content(s), revision(s)
    words = ["rollback", "--prefix", "/p q/", "--to-rev", to, "--include-leased"]

    rehearsal = v3(s, *words, "--dry-run").stdout.decode()
    assert rehearsal.startswith('put "/p q/changed"\nput "/p q/deleted"\nput "/p q/detached"\nput "/p q/leased"\ndelete "/p q/new"\n')
    assert revision(s) == at
    done = v3(s, *words)
    assert done.returncode == 0 and b"4 put, 1 deleted, 2 unchanged" in done.stdout and b'gone: 1 key: "/p q/lock"' in done.stdout, done
    del then["/p q/lock"]
    assert content(s) == {**then, "/p q0": ("other", 0)} and revision(s) == at + 1
    assert summary(s, *words)["put"] == 0 and revision(s) == at + 1
    assert [summary(s, *words, "--revive")["put"] for _ in range(2)] == [1, 0] and content(s)["/p q/lock"] == ("old", 0)

    undo = shlex.split(re.match("To undo: fairleadctl (.*)", done.stdout.decode())[1])
    assert f"--endpoints={s.url}" in undo, undo
    assert call(OURS, *undo, "--command-timeout=60s", env=ENV).returncode == 0 and content(s) == now
    assert summary(s, "rollback", "--all-keys", "--to-rev", 1)["deleted"] == len(now) and not content(s)

    post(s, "kv/compaction", revision=at)
    at, oldest = revision(s), at
    for code, said, line in ((1, f"oldest that is left is {oldest}.", f"--prefix / --to-rev {to}"),
                             (1, "future", f"--prefix / --to-rev {at + 1}"),
                             (128, "--all-keys", f"--prefix '' --to-rev {oldest}"), (128, "--all-keys", f"--to-rev {oldest}"),
                             (128, "contradict", f"--all-keys --prefix / --to-rev {oldest}"), (128, "--to-rev", "--prefix /"),
                             (128, "--to-rev", "--prefix / --to-rev -1"), (1, "0 arg", f"/p --all-keys --to-rev {oldest}"),
                             (0, "No key has this prefix", f"--prefix /typo --to-rev {oldest}")):
        done = v3(s, "rollback", *shlex.split(line))
        assert done.returncode == code and said.encode() in done.stdout + done.stderr and revision(s) == at, done


def test_rollback():
    for binary in (fairlead_binary(), etcd_binary()):
        with server(binary) as s:
            roll_back_and_undo(s)


def test_more_than_a_transaction_takes():
    many = {f"/n/{i:05}": str(i) for i in range(5100)} | {f"/large/{i}": str(i) * 900_000 for i in range(3)}
    few = {f"/n/{i}": "x" * 3000 * (i % 3) for i in range(40)}
    for flags, values in (([], many), (["--max-txn-ops=5", "--max-request-bytes=8000"], few)):
        with server(fairlead_binary(), flags) as s:
            assert summary(s, "import", "v2", stdin=dump_of(values))["put"] == len(values)
            emptied = summary(s, "rollback", "--prefix", "/", "--to-rev", 1)
            assert emptied["deleted"] == len(values) and not content(s)
            assert summary(s, "rollback", "--prefix", "/", "--to-rev", emptied["undoRevision"])["put"] == len(values)
            assert content(s) == {k: (v, 0) for k, v in values.items()}
            done = v3(s, "import", "v2", stdin=dump_of({"/a": "", "/huge": "x" * 3_000_000, "/z": ""}))
            assert done.returncode == 1 and b'"/huge"' in done.stderr and {"/a", "/z"} <= content(s).keys(), done


def calls_of(s, method):
    page = urllib.request.urlopen(s.url + "/metrics", timeout=WAIT).read().decode()
    return sum(map(float, re.findall(rf'(?m)^grpc_server_handled_total{{.*grpc_method="{method}".*}} (\S+)$', page)))


@contextlib.contextmanager
def held_rollback(s, to, *words):
    """A full pipe holds it at the line "To undo", before its first write. Its last read must be that of a lease."""
    words += ("--include-leased",)
    reader, writer = os.pipe()
    os.write(writer, b"\n" * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
    with background(v3_words(s, "rollback", "--prefix", "/p/", "--to-rev", to, *words), ENV, writer) as p, open(reader, "rb") as output:
        os.close(writer)
        wait_for(lambda: calls_of(s, "LeaseTimeToLive") > 0, WAIT, "the last read")
        yield p, output


def test_rollback_that_stops_names_what_others_wrote():
    with server(fairlead_binary(), ["--max-txn-ops=1"]) as s:
        post(s, "lease/grant", ID=7, TTL=600)
        to = put(s, "/p/z", "old", 7)
        delete(s, "/p/z")
        put(s, "/p/a", "bad")
        with held_rollback(s, to) as (p, output):
            put(s, "/p/a", "theirs")
            post(s, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE", memberID=1)  # refuses the put, not the delete
            output.read()
            said = p.stderr.read()
            assert p.wait(WAIT) == 1 and b"space exceeded" in said and b'kept: 1 key: "/p/a"' in said and b"may overwrite" in said, said
        assert content(s) == {"/p/a": ("theirs", 0)}


def test_rollback_revives_a_lease_that_ends_meanwhile():
    with server(fairlead_binary()) as s:
        post(s, "lease/grant", ID=7, TTL=600)
        to = put(s, "/p/k", "old", 7)
        delete(s, "/p/k")
        with held_rollback(s, to, "--revive") as (p, output):
            post(s, "lease/revoke", ID=7)
            said = output.read().strip()
            assert p.wait(WAIT) == 0 and b"1 put" in said and b"--revive" not in said, said
        assert content(s) == {"/p/k": ("old", 0)}


def test_undo_line_has_the_connection_and_no_secret():
    with server(fairlead_binary()) as s:
        with_login = s.url.replace("://", f"://u:{PASSWORD}@")
        for variables, words, wanted in (
                ({}, ["--endpoints", with_login, "--user", f"a b:{PASSWORD}", "--insecure-discovery=false"],
                 f"fairleadctl rollback --endpoints={s.url} --insecure-discovery=false --user='a b'"),
                ({"ETCDCTL_ENDPOINTS": s.url}, ["--user", "a:b", "--password", PASSWORD],
                 f"ETCDCTL_ENDPOINTS={s.url} fairleadctl rollback --user=a:b")):
            at = put(s, "/k", "v")
            done = call(OURS, *words, "--command-timeout=60s", "rollback", "--all-keys", "--to-rev", "1", env={**ENV, **variables})
            assert done.stdout.decode().startswith(f"To undo: {wanted} --all-keys --to-rev {at}\n"), done


def test_import_does_not_take_the_dump_for_a_password():
    dump = dump_of({"/k": "v"})
    with server(fairlead_binary()) as s, tempfile.NamedTemporaryFile() as file:
        for variables, words in (({}, ["--user", "root"]), ({"ETCDCTL_USER": "root"}, ["-"]), ({}, ["--user", "root", "/dev/stdin"])):
            done = call(*v3_words(s, "import", "v2", *words), stdin=dump + b"\n", env={**ENV, **variables})
            assert done.returncode == 128 and b"ETCDCTL_PASSWORD" in done.stderr and calls_of(s, "Authenticate") == 0, done
        done = call(*v3_words(s, "import", "v2", "--user", "root"), stdin=dump, env={**ENV, "ETCDCTL_PASSWORD": PASSWORD})
        assert done.returncode == 0 and content(s) == {"/k": ("v", 0)}, done
        file.write(dump)
        file.flush()
        assert summary(s, "import", "v2", "--user", "root", file.name, stdin=PASSWORD.encode() + b"\n")["unchanged"] == 1


def test_rollback_keeps_what_others_write_meanwhile():
    with server(fairlead_binary()) as s:
        post(s, "lease/grant", ID=7, TTL=600)
        for key, lease in (("a", 0), ("b", 0), ("c", 0), ("d", 0), ("e", 7)):
            to = put(s, "/p/" + key, "old", lease)
        for key in "abcf":
            put(s, "/p/" + key, "bad")
        for key in "de":
            delete(s, "/p/" + key)
        with held_rollback(s, to) as (p, output):
            for key in "bdf":
                put(s, "/p/" + key, "theirs")
            delete(s, "/p/c")
            post(s, "lease/revoke", ID=7)
            post(s, "kv/compaction", revision=revision(s))
            assert b'lease is gone: 1 key: "/p/e"' in output.read()
            assert p.wait(WAIT) == 1 and b'4 keys: "/p/b", "/p/c", "/p/d", "/p/f"' in p.stderr.read()
        assert content(s) == {"/p/a": ("old", 0), "/p/b": ("theirs", 0), "/p/d": ("theirs", 0), "/p/f": ("theirs", 0)}


def test_killed_and_run_again():
    values = {f"/n/{i:03}": "v" for i in range(300)}
    with server(fairlead_binary(), ["--max-txn-ops=2"]) as s, tempfile.NamedTemporaryFile() as file:
        file.write(dump_of(values))
        file.flush()
        for words, wanted in ((["import", "v2", file.name], values), (["rollback", "--prefix", "/n/", "--to-rev", 1], {})):
            at = revision(s)
            with background(v3_words(s, *words), ENV) as p:
                while revision(s) == at and p.poll() is None:
                    pass
                p.kill()
                said = p.stdout.read()
            assert v3(s, *words).returncode == 0 and content(s).keys() == wanted.keys()
        assert said.startswith(f"To undo: fairleadctl rollback --endpoints={s.url} --prefix /n/ --to-rev {at}\n".encode()), said


if __name__ == "__main__":
    run_tests(tests_of(globals()))
