"""Runs `grpc-proxy start` of etcd and of Fairlead in front of the same three Fairlead members."""

import json
import re
import signal
import socket
import sys
import time

from harness import ROOT, TIMEOUT, Cluster, call, fairleadctl, free_port, free_ports, programs, request, run, wait_for
from pairs import KINDS, server_program, start_member, start_with_tls_port
from proxies import Gateway, ModeProxy, Proxy, add_member, addresses, ctl, spawn_ctl, try_ctl
from ws_raw import WebSocket


def get(url, method="GET"):
    response = request(method, url, timeout=TIMEOUT)
    return response.status, response.text


def watchers(*members):
    return sum(member.metrics()["etcd_debugging_mvcc_watcher_total"] for member in members)


def refused(kind, text, *flags):
    listen, endpoint = (f"127.0.0.1:{port}" for port in free_ports(2))
    done = run(server_program(kind), "grpc-proxy", "start", "--listen-addr", listen, "--endpoints", endpoint, *flags, code=1)
    assert text.lower() in (done.stdout + done.stderr).lower()


# ---- commands, one by one, through both

COMMANDS = [
    ("put", "P/a", "1"), ("put", "P/b", "2"), ("put", "P/b", "3", "--prev-kv"), ("get", "P/a"), ("get", "P/", "--prefix"),
    ("get", "P/", "--prefix", "--keys-only"), ("get", "P/", "--prefix", "--count-only", "-w=fields"), ("get", "P/", "P/b"),
    ("get", "P/", "--prefix", "--sort-by=KEY", "--order=DESCEND", "--limit=1"), ("get", "P/none"),
    ("put", "P/a", "new"), ("get", "P/a"), ("get", ""), ("put", "", "x"),
    ("get", "P/a", "--rev=1000000"), ("del", "P/b", "--prev-kv"), ("del", "P/none"), ("get", "P/", "--prefix"),
    ("put", "P/l", "x", "--lease=1"), ("lease", "timetolive", "1"), ("lease", "revoke", "1"), ("lease", "keep-alive", "1", "--once"),
    ("alarm", "list"), ("user", "add", "P-user:pw"), ("user", "add", "P-user:pw"), ("user", "get", "P-user"), ("role", "add", "P-role"),
    ("role", "grant-permission", "P-role", "readwrite", "P/", "--prefix"), ("role", "get", "P-role"), ("user", "grant-role", "P-user", "P-role"),
    ("user", "get", "P-user", "--detail"), ("user", "revoke-role", "P-user", "P-role"), ("role", "revoke-permission", "P-role", "P/", "--prefix"),
    ("role", "delete", "P-role"), ("user", "delete", "P-user"), ("user", "delete", "P-user"), ("auth", "status", "-w=fields"), ("defrag",),
    ("lock", "P-lock", "echo", "locked"), ("endpoint", "health"), ("del", "P/", "--prefix"), ("member", "remove", "1"),
]
VARYING = re.compile(r"(took|Took|in) (= )?[0-9.]+\S*|\[[0-9a-f]{16}\]|127\.0\.0\.1:\d+|\"(ClusterID|MemberID|Revision|RaftTerm|AuthRevision)\" : \d+"
                     r"|\"(ts|caller|logger|target|attempt)\":[^,}]*|[0-9]+ key|logger.go:[0-9]+"
                     r"|code = [A-Za-z]+")  # etcd's proxy says Unknown for KV's errors; ours passes the member's code on


def test_commands(work, backend):
    said = {}
    for kind in KINDS:
        with Proxy(work, addresses(backend), kind=kind) as proxy:
            said[kind] = []
            for command in COMMANDS:
                done = ctl(proxy.address, *(f"by-{kind}" + word[1:] if word.startswith("P") else word for word in command), code=None)
                text = re.sub(VARYING, "~", done.stdout + done.stderr).replace(f"by-{kind}", "P")
                said[kind].append((command, done.returncode, text))
    for theirs, ours in zip(said["etcd"], said["fairlead"]):
        assert theirs == ours, f"{theirs}\n{ours}"


def test_transactions_and_leases(work, backend, kind):
    proxy = Proxy(work, addresses(backend), kind=kind)
    ctl(proxy.address, "put", f"{kind}/t", "1")
    txn = ctl(proxy.address, "txn", input=f'value("{kind}/t") = "1"\n\nput {kind}/t 2\nget {kind}/t\n\nget {kind}/none\n\n').stdout
    assert txn.split() == ["SUCCESS", "OK", f"{kind}/t", "2"], txn
    # etcd's proxy can drop the first keep-alive response. The next one follows after TTL/3, which must be less than TIMEOUT.
    lease = ctl(proxy.address, "lease", "grant", "120").stdout.split()[1]
    ctl(proxy.address, "put", f"{kind}/leased", "1", "--lease", lease)
    assert f"attached keys([{kind}/leased])" in ctl(proxy.address, "lease", "timetolive", lease, "--keys").stdout
    assert lease in ctl(proxy.address, "lease", "list").stdout
    assert "TTL(120)" in ctl(proxy.address, "lease", "keep-alive", lease, "--once").stdout
    ctl(proxy.address, "lease", "revoke", lease)
    assert ctl(proxy.address, "get", f"{kind}/leased").stdout == ""
    revision = json.loads(ctl(proxy.address, "get", "x", "-w=json").stdout)["header"]["revision"]
    assert f"compacted revision {revision}" in ctl(proxy.address, "compaction", str(revision)).stdout
    assert "has been compacted" in ctl(proxy.address, "get", "x", f"--rev={revision - 1}", code=None).stderr


def test_snapshot(work, backend, kind):
    ctl(backend.endpoints, "put", "large", input="x" * 1_000_000)
    proxy = Proxy(work, addresses(backend), kind=kind)
    path = f"{work}/{kind}.db"
    ctl(proxy.address, "snapshot", "save", path)
    assert run(programs.etcd("etcdutl"), "snapshot", "status", path).stdout


def test_lock_and_election(work, backend):
    proxy = Proxy(work, addresses(backend))
    leader = spawn_ctl(work, proxy.address, "elect", "e", "me")
    wait_for("the leader", lambda: leader.log().splitlines()[1:2] == ["me"])
    observer = spawn_ctl(work, proxy.address, "elect", "--listen", "e")
    observer.wait_for_log("me")


# ---- watches

def test_watch_coalescing(work, backend):
    wait_for("the end of other tests' watches", lambda: watchers(*backend) == 0)
    proxy = Proxy(work, addresses(backend))
    watches = [spawn_ctl(work, proxy.address, "watch", "coalesced", *flags) for flags in ([], ["--prev-kv"], [], ["--progress-notify"], [],
                                                                                          [], [], [])]
    wait_for("watchers", lambda: proxy.metric("fairlead_proxy_watchers") == 8)
    wait_for("one watch", lambda: proxy.metric("fairlead_proxy_watches") == 1)
    wait_for("one watch in the cluster", lambda: watchers(*backend) == 1)
    assert proxy.metric("etcd_grpc_proxy_watchers_coalescing_total") == 7
    ctl(backend.endpoints, "put", "coalesced", "1")
    ctl(proxy.address, "put", "coalesced", "2")
    for i, w in enumerate(watches):
        want = ["PUT", "coalesced", "1", "PUT", "coalesced", "2"] if i != 1 else \
            ["PUT", "coalesced", "1", "PUT", "coalesced", "1", "coalesced", "2"]
        wait_for(f"events {want}, not {w.lines()}", lambda w=w, want=want: w.lines() == want or len(w.lines()) > len(want))
        assert w.lines() == want
    assert proxy.metric("etcd_grpc_proxy_events_coalescing_total") == 14
    for w in watches:
        w.stop()
    wait_for("no watch", lambda: watchers(*backend) == 0)


def test_watch_history_filters_and_compaction(work, backend, kind):
    """What a watcher sees is the same through both, from the past too."""
    ctl(backend.endpoints, "put", "h", "0")
    first = json.loads(ctl(backend.endpoints, "put", "h", "1", "-w=json").stdout)["header"]["revision"]
    ctl(backend.endpoints, "put", "h", "2")
    ctl(backend.endpoints, "del", "h")
    last = json.loads(ctl(backend.endpoints, "put", "h", "3", "-w=json").stdout)["header"]["revision"]
    want = ["PUT", "h", "1", "PUT", "h", "2", "DELETE", "h", "", "PUT", "h", "3"]
    with Proxy(work, addresses(backend), kind=kind) as proxy, spawn_ctl(work, proxy.address, "watch", "h", f"--rev={first}") as whole, spawn_ctl(work, proxy.address, "watch", "h", f"--rev={last}") as end, spawn_ctl(work, proxy.address, "watch", "h", f"--rev={first}") as again:
        for w, lines in ((whole, want), (again, want), (end, want[-3:])):
            wait_for(f"{kind}: {lines}, not {w.lines()}", lambda w=w, lines=lines: w.lines() == lines)
    ctl(backend.endpoints, "compaction", str(last))
    proxy = Proxy(work, addresses(backend), kind=kind)
    done = ctl(proxy.address, "watch", "h", f"--rev={first}", code=None)
    assert "required revision has been compacted" in done.stderr, f"{kind}: {done}"


def test_member_killed(work, backend):
    """Watchers go on where they were, and so do commands."""
    proxy = Proxy(work, addresses(backend))
    one = spawn_ctl(work, proxy.address, "watch", "k")
    other = spawn_ctl(work, proxy.address, "watch", "k")
    wait_for("one watch", lambda: proxy.metric("fairlead_proxy_watches") == 1)
    wait_for("two watchers", lambda: proxy.metric("fairlead_proxy_watchers") == 2)
    want = []
    for i in range(3):
        backend[i].kill()
        others = ",".join(m.address for j, m in enumerate(backend) if j != i)
        wait_for("a leader", lambda: try_ctl(others, "put", "k", str(i)))
        wait_for("a read", lambda: ctl(proxy.address, "get", "k", "--print-value-only", code=None).stdout == f"{i}\n")
        want += ["PUT", "k", str(i)]
        for w in (one, other):
            wait_for(f"{want}, not {w.lines()}", lambda w=w: w.lines() == want)
        backend[i].start()
    assert proxy.metric("fairlead_proxy_watches_resumed_total") >= 1


# ---- what the proxy itself does

def test_namespace(work, backend, kind):
    space = f"space-{kind}/"
    proxy = Proxy(work, addresses(backend), "--namespace", space, kind=kind)
    watch = spawn_ctl(work, proxy.address, "watch", "", "--prefix")
    ctl(backend.endpoints, "put", "outside", "1")
    wait_for("the event", lambda: ctl(proxy.address, "put", "a", "in") and watch.lines()[:3] == ["PUT", "a", "in"])
    assert ctl(backend.endpoints, "get", space + "a", "--print-value-only").stdout == "in\n"
    assert ctl(proxy.address, "get", "", "--prefix").stdout == "a\nin\n"
    assert ctl(proxy.address, "get", "a", "--from-key").stdout == "a\nin\n"
    txn = ctl(proxy.address, "txn", input='value("a") = "in"\n\nput b 2\nget a\n\nget none\n\n').stdout
    assert txn.split() == ["SUCCESS", "OK", "a", "in"], txn
    assert ctl(backend.endpoints, "get", space + "b", "--print-value-only").stdout == "2\n"
    lease = ctl(proxy.address, "lease", "grant", "600").stdout.split()[1]
    ctl(proxy.address, "put", "leased", "1", "--lease", lease)
    ctl(backend.endpoints, "put", "outside", "2", "--lease", lease)
    assert "attached keys([leased])" in ctl(proxy.address, "lease", "timetolive", lease, "--keys").stdout
    assert ctl(proxy.address, "put", "b", "3", "--prev-kv").stdout == "OK\nb\n2\n"
    assert ctl(proxy.address, "del", "a", "--from-key").stdout == "3\n"
    assert ctl(backend.endpoints, "get", "outside", "--print-value-only").stdout == "2\n"
    assert "outside" not in watch.log()


def test_cache(work, backend):
    proxy = Proxy(work, addresses(backend))

    def read(*more):
        return ctl(proxy.address, "get", "cached", "--print-value-only", *more).stdout.strip()
    ctl(proxy.address, "put", "cached", "1")
    wait_for("a member that has it", lambda: read("--consistency=s") == "1")
    assert proxy.metric("etcd_grpc_proxy_cache_misses_total") >= 1
    hits = proxy.metric("etcd_grpc_proxy_cache_hits_total")
    assert read("--consistency=s") == "1" and proxy.metric("etcd_grpc_proxy_cache_hits_total") == hits + 1
    assert proxy.metric("etcd_grpc_proxy_cache_keys_total") == 1
    ctl(backend.endpoints, "put", "cached", "2")  # not through the proxy: it does not know
    assert read("--consistency=s") == "1" and read() == "2" and read("--consistency=s") == "2"
    ctl(proxy.address, "put", "cached", "3")
    wait_for("the new value", lambda: read("--consistency=s") == "3")
    ctl(proxy.address, "del", "cach", "cachee")
    wait_for("the end of the key", lambda: read("--consistency=s") == "")


def test_ordering(work, backend):
    """An endpoint that is behind, here one of another cluster, is not believed."""
    behind = start_member(work, kind="etcd")
    ctl(backend.endpoints, "put", "ordered", "first")  # Even a new cluster must have the higher revision.
    ctl(backend.endpoints, "put", "ordered", "new")
    ctl(behind.address, "put", "ordered", "old")
    both = f"{backend[0].address},{behind.address}"

    def read(proxy):
        return {ctl(proxy.address, "get", "ordered", "--print-value-only", "--consistency=s").stdout.strip() for _ in range(8)}
    with Proxy(work, both, "--experimental-serializable-ordering") as proxy:
        wait_for("the newer cluster", lambda: read(proxy) == {"new"})
        assert read(proxy) == {"new"}
    proxy = Proxy(work, behind.address, "--experimental-serializable-ordering")
    assert read(proxy) == {"old"}


def test_member_list(work, backend, kind):
    with Proxy(work, addresses(backend), "--advertise-client-url", "proxy.example.com:1", kind=kind) as proxy:
        members = json.loads(ctl(proxy.address, "member", "list", "-w=json").stdout)["members"]
        assert members == [{"name": socket.gethostname(), "clientURLs": ["proxy.example.com:1"]}]
    proxy = Proxy(work, addresses(backend), "--advertise-client-url=", kind=kind)
    names = sorted(m["name"] for m in json.loads(ctl(proxy.address, "member", "list", "-w=json").stdout)["members"])
    assert names == ["m0", "m1", "m2"]


def test_resolver(work, backend):
    """Proxies of both kinds see one another, and one that dies is gone when its lease is."""
    flags = ("--resolver-prefix", "___proxies", "--resolver-ttl", "2")
    with Proxy(work, addresses(backend), *flags, kind="etcd") as theirs, Proxy(work, addresses(backend), *flags) as ours:
        def listed(proxy):
            members = json.loads(ctl(proxy.address, "member", "list", "-w=json").stdout)["members"]
            assert {m["name"] for m in members} == {socket.gethostname()}, members
            return sorted(m["clientURLs"][0] for m in members)
        both = sorted([theirs.address, ours.address])
        wait_for("both proxies", lambda: listed(ours) == both and listed(theirs) == both)
        values = [json.loads(line) for line in ctl(backend.endpoints, "get", "___proxies", "--prefix",
                                                   "--print-value-only").stdout.splitlines()]
        assert sorted(values[0]) == sorted(values[1]) and values[0]["Metadata"] == values[1]["Metadata"], values
        time.sleep(5)  # longer than the lease: it is kept alive
        assert listed(ours) == both
        theirs.kill()
        wait_for("one proxy", lambda: listed(ours) == [ours.address])
    wait_for("no proxy", lambda: ctl(backend.endpoints, "get", "___proxies", "--prefix").stdout == "")


def test_invalid_resolver_flags(kind):
    refused(kind, "invalid resolver-ttl 0", "--resolver-prefix=x")
    refused(kind, 'invalid resolver-prefix ""', "--resolver-ttl=5")
    refused(kind, 'invalid advertise-client-url ""', "--resolver-prefix=x", "--resolver-ttl=5", "--advertise-client-url=")


def test_endpoints_auto_sync(work, backend):
    proxy = Proxy(work, backend[0].address, "--endpoints-auto-sync-interval=500ms")
    ctl(proxy.address, "put", "sync", "1")
    assert backend[1].running()
    time.sleep(3)
    backend[0].kill()
    wait_for("another endpoint", lambda: try_ctl(proxy.address, "put", "sync", "2"))
    backend[0].start()


# ---- pages, limits, connections

def test_pages(work, backend, kind):
    port = free_port()
    with Proxy(work, addresses(backend), f"--metrics-addr=http://127.0.0.1:{port}", kind=kind) as proxy:
        for url in (proxy.url, f"http://127.0.0.1:{port}"):
            assert get(url + "/health") == (200, '{"health":"true","reason":""}'), (kind, get(url + "/health"))
            assert get(url + "/proxy/health") == (200, '{"health":"true","reason":""}'), (kind, get(url + "/proxy/health"))
            assert get(url + "/health", "POST")[0] == 405
            assert "etcd_server_has_leader 1" in get(url + "/metrics")[1]
            page = get(url + "/proxy/metrics")[1]
            for name in ("watchers_coalescing_total gauge", "events_coalescing_total counter", "cache_keys_total gauge", "cache_hits_total gauge",
                         "cache_misses_total gauge"):
                assert f"# TYPE etcd_grpc_proxy_{name}" in page, (kind, name)
            assert get(url + "/nothing")[0] == 404
    proxy = Proxy(work, f"127.0.0.1:{free_port()}", kind=kind)
    code, body = get(proxy.url + "/health")
    assert code == 503 and json.loads(body)["health"] == "false" and "GET ERROR" in body, (kind, code, body)
    assert get(proxy.url + "/metrics")[0] == 500


def test_message_limits(work, backend):
    proxy = Proxy(work, addresses(backend), "--max-send-bytes=1000", "--max-recv-bytes=2000")
    ctl(proxy.address, "put", "limited", "x" * 900)
    assert "trying to send message larger than max" in ctl(proxy.address, "put", "limited", "x" * 1100, code=None).stderr
    ctl(backend.endpoints, "put", "limited", "x" * 2100)
    assert "larger than the limit" in ctl(proxy.address, "get", "limited", code=None).stderr


def h2raw(proxy, *args):
    return run(sys.executable, "-B", ROOT / "e2e/interop/support/h2raw.py", args[0], proxy.port, *args[1:], code=None).stdout.strip()


def test_max_concurrent_streams(work, backend):
    proxy = Proxy(work, addresses(backend), "--max-concurrent-streams=7")
    assert "3 7" in h2raw(proxy, "settings").splitlines(), h2raw(proxy, "settings")


def test_too_many_pings(work, backend):
    strict = Proxy(work, addresses(backend), "--grpc-keepalive-min-time=10s")
    lenient = Proxy(work, addresses(backend), "--grpc-keepalive-min-time=1ms")
    assert h2raw(strict, "ping", "20", "8") == "too_many_pings"
    assert h2raw(lenient, "ping", "20", "8") == "fine"


def test_keepalive_to_clients(work, backend):
    proxy = Proxy(work, addresses(backend), "--grpc-keepalive-interval=1s", "--grpc-keepalive-timeout=1s")
    first, end = (float(x) for x in h2raw(proxy, "silent").split()[-2:])
    assert first >= 0.5 and end >= first + 0.5, (first, end)


def test_dial_keepalive(work, member):
    flags = ("--dial-keepalive-time=1s", "--dial-keepalive-timeout=1s")
    pings = Proxy(work, member.address, *flags, "--permit-without-stream")
    quiet = Proxy(work, member.address, *flags)
    ctl(pings.address, "put", "a", "1")
    ctl(quiet.address, "put", "a", "1")
    member.send_signal(signal.SIGSTOP)
    pings.wait_for_log("keepalive ping timed out")
    assert "keepalive" not in quiet.log(), "it has no call open"
    member.send_signal(signal.SIGCONT)
    wait_for("the endpoint again", lambda: try_ctl(pings.address, "put", "a", "2"))


def test_a_member_that_limits_pings_keeps_a_waiting_call(work):
    member = start_member(work, "--grpc-keepalive-min-time=30s")
    proxy = Proxy(work, member.address, "--dial-keepalive-time=1s")
    watch = spawn_ctl(work, proxy.address, "watch", "a")
    time.sleep(8)
    assert member.metrics()["fairlead_connections_dropped_total"] == 0 and "too_many_pings" not in proxy.log()
    member.put("a", "still connected")
    watch.wait_for_log("still connected")


def test_a_frozen_member_is_left_out_by_default(work, member, backend):
    endpoints = f"{member.address},{backend[0].address}"
    proxy, gateway = Proxy(work, endpoints), Gateway(work, endpoints)
    wait_for("a write on the first endpoint", lambda: ctl(proxy.address, "put", "a", "1") and member.metrics()["etcd_mvcc_put_total"])
    member.send_signal(signal.SIGSTOP)
    for address, process, line in ((proxy.address, proxy, "keepalive ping timed out"), (gateway.address, gateway, "the endpoint accepts connections but does not respond")):
        wait_for(line, lambda: ctl(address, "get", "a", "--command-timeout=2s", code=None) and line in process.log())
        for _ in range(4):
            ctl(address, "put", "a", "2")


def enable_auth(member):
    for line in ("user add root:pw", "user grant-role root root", "auth enable"):
        ctl(member.address, *line.split())
    return "--user=root:pw"


def test_a_learner_and_the_proxy_itself_get_no_calls(work):
    cluster = Cluster(work, 1).start()
    learner = add_member(cluster, "--learner")
    for _ in range(4):  # HTTP starts at a random endpoint
        own = f"127.0.0.1:{free_port()}"
        with Proxy(work, f"{learner.address},{own},{cluster[0].address}", "--listen-addr", own) as proxy:
            proxy.wait_for_log("leads back to the proxy")
            for _ in range(3):
                lease = ctl(own, "lease", "grant", "60").stdout.split()[1]
                ctl(own, "lease", "keep-alive", "--once", lease)
            call(f"http://{own}", "kv/put", {"key": "YQ=="})


def test_a_loop_of_two_proxies_ends(work):
    second = f"127.0.0.1:{free_port()}"
    first = Proxy(work, second)
    Proxy(work, first.address, "--listen-addr", second)
    assert "leads back to the proxy" in ctl(first.address, "put", "a", "1", code=None).stderr


def test_members_are_followed_with_authentication(work):
    cluster = Cluster(work, 1).start()
    root = enable_auth(cluster[0])
    proxy = Proxy(work, addresses(cluster), "--endpoints-auto-sync-interval=200ms")
    wait_for("health without a user", lambda: get(proxy.url + "/health")[0] == 200)
    added = add_member(cluster, root)
    wait_for("the new member", lambda: added.url in get(proxy.url + "/v2/config/local/proxy")[1])


def test_a_watch_outlives_its_token(work, member):
    proxy = Proxy(work, member.address)
    root = enable_auth(member)
    watch = spawn_ctl(work, proxy.address, "watch", root, "w")
    wait_for("the watch", lambda: watchers(member) == 1)
    ctl(member.address, root, "user", "passwd", "root", "--interactive=false", input="pw\n")  # revokes the token
    member.stop()
    member.spawn()
    wait_for("the member", lambda: try_ctl(member.address, root, "put", "w", "new"))
    watch.wait_for_log("^new$")


def test_websocket(work, backend):
    proxy = Proxy(work, addresses(backend))
    with WebSocket(proxy.port, None) as client:
        assert client.handshake("/v3/watch", None)[0] == 101
        client.say('{"create_request": {"key": "d3M="' + " " * 100_000 + "}}")
        assert b'"created":true' in client.frames(1)[0][1]
        for _ in range(8):  # more than the proxy queues
            ctl(backend.endpoints, "put", "ws", input="v" * 1_000_000)
        events = 0
        while events < 8:
            events += len(json.loads(client.frames(1)[0][1])["result"]["events"])
    wait_for("the end of the relay", lambda: proxy.metric("fairlead_proxy_http_requests") == 0)


def test_a_readonly_proxy_rejects_websockets(work, backend):
    proxy = ModeProxy(work, "readonly", "--proxy=readonly", "--initial-cluster", backend.initial_cluster)
    wait_for("the proxy", lambda: get(proxy.url + "/version")[0] == 200)
    with WebSocket(proxy.port, None) as client:
        assert client.handshake("/v3/kv/put", None)[0] == 501


def test_status_and_doctor_recognize_a_proxy(work, backend, kind):
    proxy = Proxy(work, addresses(backend), kind=kind)
    for verb in ("status", "doctor"):
        said = fairleadctl("--endpoints", proxy.address, "--dial-timeout=30s", verb, code=None).stdout
        assert "is a gRPC proxy" in said and "cluster-id" not in said and "delete its data" not in said, said


def test_logging(work, backend):
    with Proxy(work, addresses(backend), "--experimental-enable-grpc-logging") as proxy:
        ctl(proxy.address, "put", "logged", "secret-value")
        proxy.wait_for_log('"grpc.method":"Put"')
        assert "secret-value" not in proxy.log()
    with Proxy(work, addresses(backend)) as proxy:
        ctl(proxy.address, "put", "logged", "1")
        assert '"grpc.method"' not in proxy.log()
    proxy = Proxy(work, addresses(backend), "--debug")
    proxy.wait_for_log('"level":"debug"')


def test_what_is_not_there():
    refused("fairlead", "--enable-pprof: the proxy has no profiling endpoints yet", "--enable-pprof")


def test_mistakes(backend, kind):
    refused(kind, "unknown flag: --name-space", "--name-space=x")
    refused(kind, "flag needs an argument: --namespace", "--namespace")
    refused(kind, 'invalid argument "x" for "--resolver-ttl" flag', "--resolver-ttl=x")
    refused(kind, "address already in use", "--listen-addr", backend[0].address)


def test_flags_match_etcd():
    flags = {}
    for kind in KINDS:
        said = run(server_program(kind), "grpc-proxy", "start", "--help").stdout
        flags[kind] = set(re.findall(r"^ +(?:-h, )?--([a-z-]+)", said, re.M))
    assert flags["etcd"] == flags["fairlead"], flags["etcd"] ^ flags["fairlead"]


def test_systemd(work, backend, kind):
    path = f"{work}/notify-{kind}"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.bind(path)
        s.settimeout(TIMEOUT)
        Proxy(work, addresses(backend), kind=kind, env={"NOTIFY_SOCKET": path})
        assert s.recv(100) == b"READY=1"


# ---- users

def test_users(work, member):
    """Tokens go through; what one user has read is not shown to another."""
    proxy = Proxy(work, member.address)

    def as_user(user, *args, code=0):
        return ctl(proxy.address, "--user", user, *args, code=code)
    for args in (("user", "add", "root:pw"), ("role", "add", "root"), ("user", "grant-role", "root", "root"), ("user", "add", "u:pw"),
                 ("role", "add", "r"), ("role", "grant-permission", "r", "readwrite", "mine"), ("user", "grant-role", "u", "r")):
        ctl(proxy.address, *args)
    ctl(proxy.address, "put", "secret", "1")
    ctl(proxy.address, "get", "secret", "--consistency=s")  # kept
    ctl(proxy.address, "auth", "enable")
    assert "user name is empty" in ctl(proxy.address, "get", "secret", "--consistency=s", code=None).stderr
    as_user("root:pw", "get", "secret", "--consistency=s")
    assert "permission denied" in as_user("u:pw", "get", "secret", "--consistency=s", code=None).stderr
    as_user("u:pw", "put", "mine", "2")
    assert as_user("u:pw", "get", "mine", "--print-value-only").stdout == "2\n"
    with spawn_ctl(work, proxy.address, "--user", "u:pw", "watch", "secret") as watch:
        watch.wait_for_log("permission denied")
    watch = spawn_ctl(work, proxy.address, "--user", "u:pw", "watch", "mine")
    wait_for("the event", lambda: as_user("u:pw", "put", "mine", "3") and "mine" in watch.log())


def test_the_cache_does_not_outlive_a_permission(work, member):
    proxy = Proxy(work, member.address)
    member.put("secret", "1")
    member.call("auth/user/add", {"name": "root", "password": "pw"})
    member.call("auth/user/grant", {"user": "root", "role": "root"})
    assert ctl(proxy.address, "get", "secret", "--consistency=s").stdout == "secret\n1\n"
    member.call("auth/enable")
    wait_for("the denial", lambda: "user name is empty" in ctl(proxy.address, "get", "secret", "--consistency=s", code=None).stderr)
    member.stop()
    assert ctl(proxy.address, "get", "secret", "--consistency=s", "--command-timeout=1s", code=None).stdout == ""


# ---- TLS

def test_tls_to_the_cluster(work, certs, kind):
    _, secure = start_with_tls_port(work, *certs.server.server_flags(), *certs.server.client_auth_flags())
    for endpoint in (secure, secure.removeprefix("https://")):
        with Proxy(work, endpoint, *certs.nameless.client_flags(), kind=kind) as proxy:
            ctl(proxy.address, "put", "tls", kind)
            assert "etcd_server_has_leader 1" in get(proxy.url + "/metrics")[1] or endpoint != secure
    proxy = Proxy(work, secure, "--cert", certs.nameless.cert, "--key", certs.nameless.key, "--insecure-skip-tls-verify", kind=kind)
    ctl(proxy.address, "put", "tls", kind)


def test_wrong_certificates_for_the_cluster(work, pki, certs):
    _, secure = start_with_tls_port(work, *certs.server.server_flags(), *certs.server.client_auth_flags())
    refused("fairlead", "cert has non empty Common Name (client)", *certs.client.client_flags())
    for wrong in (("--cacert", pki.ca("other").cert, "--cert", certs.nameless.cert, "--key", certs.nameless.key), ("--cacert", certs.ca)):
        with Proxy(work, secure, *wrong) as proxy:
            assert get(proxy.url + "/health")[0] == 503


def test_metrics_while_the_first_endpoint_is_down(work, backend):
    proxy = Proxy(work, f"127.0.0.1:{free_port()},{addresses(backend)}")
    assert "etcd_server_has_leader 1" in get(proxy.url + "/metrics")[1]


def test_metrics_of_an_etcd_with_tls(work, certs):
    """etcd speaks the protocol that ALPN has chosen, whatever the client sends."""
    _, secure = start_with_tls_port(work, *certs.server.server_flags(), program=programs.etcd())
    proxy = Proxy(work, secure, "--cacert", certs.ca)
    assert "etcd_server_has_leader 1" in get(proxy.url + "/metrics")[1]


def tls_ctl(proxy, cert, *args, code=0):
    return ctl(proxy.url, *cert.client_flags(), *args, code=code)


def test_tls_for_clients(work, certs, backend, kind):
    with Proxy(work, addresses(backend), *certs.server.server_flags(), "--trusted-ca-file", certs.ca, kind=kind, scheme="https") as proxy:
        tls_ctl(proxy, certs.client, "put", "tls", kind)
        assert ctl("https://" + proxy.address, "--cacert", certs.ca, "--command-timeout=3s", "get", "tls", code=None).returncode != 0
    proxy = Proxy(work, addresses(backend), *certs.server.server_flags(), kind=kind, scheme="https")
    assert ctl("https://" + proxy.address, "--cacert", certs.ca, "get", "tls", "--print-value-only").stdout == kind + "\n"
    page = run("curl", "-s", "--http1.1", "--cacert", certs.ca, proxy.url + "/proxy/metrics")
    assert "etcd_grpc_proxy_cache_keys_total" in page.stdout


def test_cert_file_needs_key_file(certs):
    refused("fairlead", "KeyFile and CertFile must both be present", "--cert-file", certs.server.cert)


def test_revoked_client(work, module_pki, certs, backend):
    revoked = module_pki.issue("revoked", names="")
    module_pki.revoke("revoked")
    proxy = Proxy(work, addresses(backend), *certs.server.server_flags(), "--trusted-ca-file", certs.ca, "--client-crl-file",
                  module_pki.crl("crl"), scheme="https")
    tls_ctl(proxy, certs.client, "put", "tls", "x")
    assert tls_ctl(proxy, revoked, "--command-timeout=3s", "get", "tls", code=None).returncode != 0


def test_auto_tls(work, backend, kind):
    data = f"{work}/auto-{kind}"
    with Proxy(work, addresses(backend), "--auto-tls", "--data-dir", data, "--self-signed-cert-validity=3", kind=kind,
               scheme="https") as proxy:
        ctl("https://" + proxy.address, "--insecure-skip-tls-verify", "--insecure-transport=false", "put", "auto", kind)
    run("openssl", "x509", "-in", f"{data}/fixtures/proxy/cert.pem", "-noout", "-checkend", 2 * 365 * 86400)
    refused(kind, "selfSignedCertValidity is invalid", "--auto-tls", "--self-signed-cert-validity=0")


def test_tls_versions_and_ciphers(work, certs, backend):
    def version(proxy, *args):
        said = run("openssl", "s_client", "-connect", proxy.address, *args, code=None).stdout
        found = re.search(r"New, (TLSv1\.[23]), Cipher is (\S+)", said)
        return found.groups() if found else None
    with Proxy(work, addresses(backend), *certs.server.server_flags(), "--tls-min-version=TLS1.3", scheme="https") as proxy:
        assert version(proxy)[0] == "TLSv1.3" and version(proxy, "-tls1_2") is None
    proxy = Proxy(work, addresses(backend), *certs.server.server_flags(), "--tls-max-version=TLS1.2", "--listen-cipher-suites",
                  "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", scheme="https")
    assert version(proxy) == ("TLSv1.2", "ECDHE-ECDSA-AES256-GCM-SHA384")


def test_invalid_tls_versions(kind):
    refused(kind, "tls-min-version is invalid", "--tls-min-version=TLS1.1")
    refused(kind, "is greater than max version", "--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2")
