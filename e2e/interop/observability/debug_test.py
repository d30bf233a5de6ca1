"""debug_test.py: what one looks at when something is wrong: /debug/requests, /debug/pprof, the log's level, the line
"request stats", probes of a member whose loop stands or whose data is corrupt. Where etcd has the same, beside it.
"""

import ctypes.util
import json
import os
import struct
import threading

import pytest
from harness import TIMEOUT, free_port, request, run, wait_for
from pairs import KINDS, start_member
from proxies import ctl


def start_debug(work, *flags, kind="fairlead"):
    """Returns a member that has served one write, and the URL of its metrics listener."""
    metrics = f"http://127.0.0.1:{free_port()}"
    member = start_member(work, "--listen-metrics-urls", metrics, *flags, kind=kind)
    ctl(member.url, "put", "first", "1")
    return member, metrics


def records(member, message):
    return [record for record in member.records() if record.get("msg") == message]


def http(url, method="GET", body=None, headers=None, timeout=TIMEOUT):
    response = request(method, url, body, headers=headers, timeout=timeout)
    return response.status, response.body


def test_request_stats(work):
    """A unary call over --warning-unary-request-duration is told, by both with the same fields; values never."""
    told = {}
    for kind in KINDS:
        m, _ = start_debug(work, "--warning-unary-request-duration", "1ns", kind=kind)
        ctl(m.url, "put", "key", "secret-value")
        ctl(m.url, "get", "key", "--prefix")
        ctl(m.url, "txn", input='value("key") = "secret-value"\n\nput key other-secret\n\n\n')
        ctl(m.url, "lease", "grant", "100")
        want = ["/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range", "/etcdserverpb.KV/Txn", "/etcdserverpb.Lease/LeaseGrant"]
        wait_for("lines", lambda: all([x for x in records(m, "request stats") if x["response type"] == w] for w in want))
        assert "secret" not in m.log(), f"{kind} logs values"
        lines = records(m, "request stats")
        told[kind] = {w: [x for x in lines if x["response type"] == w][-1] for w in want}
    for path, theirs in told["etcd"].items():
        ours = told["fairlead"][path]
        assert set(theirs) == set(ours), (path, sorted(theirs), sorted(ours))
        for field in ("level", "request count", "request size", "response count"):
            assert theirs[field] == ours[field], path
    assert told["fairlead"]["/etcdserverpb.KV/Put"]["request content"] == 'key:"key" value_size:12'


def test_fast_requests_are_not_logged(work):
    m, _ = start_debug(work, "--experimental-warning-unary-request-duration", "1m")
    ctl(m.url, "put", "key", "v")
    assert not records(m, "request stats"), "told although it was quick"


@pytest.mark.parametrize("flags, open_pages", [((), False), (("--enable-pprof",), True)])
def test_slow_requests(work, flags, open_pages):
    """/debug/requests: always with times; keys and addresses only on the client port, with the debug pages."""
    m, metrics = start_debug(work, *flags)
    ctl(m.url, "put", "a-key", "v")
    for root in (m.url, metrics):
        code, body = http(root + "/debug/requests?format=json")
        assert code == 200
        puts = [r for r in json.loads(body)["requests"] if r["method"] == "etcdserverpb.KV/Put"]
        assert puts, body
        for stage in ("receive_ns", "check_ns", "queue_ns", "raft_ns", "log_sync_ns", "apply_wait_ns", "apply_ns", "answer_ns"):
            assert stage in puts[0]
        assert puts[0]["raft_ns"] > 0 and puts[0]["log_sync_ns"] > 0, puts[0]
        assert (b"a-key" in body) == (open_pages and root == m.url)
        code, page = http(root + "/debug/requests")
        assert code == 200 and b"<table>" in page and b"etcdserverpb.KV/Put" in page, page[:200]


def test_pprof(work, kind):
    """As in etcd, /debug/pprof exists only with --enable-pprof."""
    m = start_member(work, kind=kind)
    assert http(m.url + "/debug/pprof/")[0] == 404
    m, metrics = start_debug(work, "--enable-pprof", kind=kind)
    assert http(m.url + "/debug/pprof/")[0] == 200
    assert http(metrics + "/debug/pprof/")[0] == 404
    code, line = http(m.url + "/debug/pprof/cmdline")
    assert code == 200 and line.split(b"\0")[1:3] == [b"--name", m.name.encode()], line
    assert http(m.url + "/debug/vars")[0] == 200


def test_go_reads_the_cpu_profile(work):
    m, metrics = start_debug(work, "--enable-pprof")
    done = threading.Event()

    def load():
        while not done.is_set():
            ctl(m.url, "get", "", "--prefix")
    threads = [threading.Thread(target=load) for _ in range(2)]
    for t in threads:
        t.start()
    try:
        busy = threading.Thread(target=lambda: [http(metrics + "/metrics") for _ in range(2000) if not done.is_set()])
        busy.start()
        profile = m.request("GET", "/debug/pprof/profile?seconds=3", timeout=TIMEOUT).check().body
        assert http(m.url + "/debug/pprof/symbol")[1].startswith(b"num_symbols: 1")
    finally:
        done.set()
        for t in threads + [busy]:
            t.join()
    assert struct.unpack("5Q", profile[:40])[:3] == (0, 3, 0)
    (work / "profile").write_bytes(profile)
    # Go builds this tool when it is asked for first.
    assert "flat%" in run("go", "tool", "pprof", "-top", m.program, work / "profile", timeout=600, env={"PPROF_TMPDIR": work}).stdout
    count = struct.unpack("Q", profile[48:56])[0]
    pc = struct.unpack("Q", profile[56:64])[0]
    assert count > 0
    code, names = http(m.url + "/debug/pprof/symbol", "POST", hex(pc))
    assert code == 200, names


def test_log_level(work):
    """The level at run time: GET tells it, PUT changes it, only on the client port, only root where users are on."""
    m, metrics = start_debug(work)
    assert json.loads(http(m.url + "/config/local/log")[1]) == {"Level": "info"}
    ctl(m.url, "put", "quiet", "1")
    assert not records(m, "request stats"), "told at info"
    assert http(metrics + "/config/local/log", "PUT", '{"Level":"debug"}')[0] == 405, "a metrics port changes nothing"
    for bad in ("", "[]", '{"Level":7}', '{"Level":"loud"}'):
        assert http(m.url + "/config/local/log", "PUT", bad)[0] == 400
    assert http(m.url + "/config/local/log", "PUT", '{"Level":"DEBUG"}')[0] == 204
    ctl(m.url, "put", "loud", "1")
    wait_for("debug line", lambda: [x for x in records(m, "request stats") if x["level"] == "debug"])
    assert json.loads(http(m.url + "/config/local/log")[1]) == {"Level": "debug"}
    for args in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("user", "add", "joe:pw"), ("auth", "enable")):
        ctl(m.url, *args)
    assert http(m.url + "/config/local/log", "PUT", '{"Level":"info"}')[0] == 401, "nobody"
    for user, code in (("joe", 401), ("root", 204)):
        _, reply = http(m.url + "/v3/auth/authenticate", "POST", json.dumps({"name": user, "password": "pw"}))
        token = json.loads(reply)["token"]
        got = http(m.url + "/config/local/log", "PUT", '{"Level":"info"}', {"Authorization": token})
        assert got[0] == code, user
    assert json.loads(http(m.url + "/config/local/log")[1]) == {"Level": "info"}


def test_promote_page(work):
    """/members/promote on the peer port: with users on, the token in Authorization decides, as with etcd."""
    answers = {}
    for kind in KINDS:
        m = start_member(work, kind=kind)
        for args in (("user", "add", "root:pw"), ("user", "grant-role", "root", "root"), ("auth", "enable")):
            ctl(m.url, *args)
        token = json.loads(http(m.url + "/v3/auth/authenticate", "POST", '{"name":"root","password":"pw"}')[1])["token"]
        page = m.peer_url + "/members/promote/1234"
        answers[kind] = http(page, "POST", "", {"Authorization": token})
        nobody = http(page, "POST", "")
        assert nobody[0] in (401, 500)
    assert answers["etcd"] == answers["fairlead"] and answers["etcd"][0] == 404, answers


class OneThreadStopped:
    """Stops a single thread of a process, the others run on: what a loop that stands looks like."""

    def __init__(self, thread):
        self.thread, self.libc = thread, ctypes.CDLL(ctypes.util.find_library("c"), use_errno=True)

    def call(self, request, data=0):
        if self.libc.ptrace(ctypes.c_long(request), ctypes.c_long(self.thread), ctypes.c_void_p(0), ctypes.c_void_p(data)) != 0:
            raise OSError(ctypes.get_errno(), "ptrace")

    def __enter__(self):
        self.call(0x4206)  # PTRACE_SEIZE
        self.call(0x4207)  # PTRACE_INTERRUPT
        os.waitpid(self.thread, 0x40000000)  # __WALL
        return self

    def __exit__(self, *_):
        self.call(17)  # PTRACE_DETACH


def test_stalled_loop(work):
    """A loop that stands: /livez says so on the metrics port, and is fine again afterwards."""
    m, metrics = start_debug(work)
    assert http(metrics + "/livez") == (200, b"ok\n")
    with OneThreadStopped(m.pid):  # the main thread has the loop
        def told():
            code, body = http(metrics + "/livez?verbose", timeout=2)
            assert code == 503 and body.startswith(b"[-]serializable_read failed: event loop has been blocked for "), (code, body)
            return True
        wait_for("answer of a stalled member", told)
        code, body = http(metrics + "/readyz", timeout=5)
        assert code == 503 and body.startswith(b"[-]serializable_read failed: "), body
        code, body = http(metrics + "/health", timeout=5)
        assert code == 503 and json.loads(body)["health"] == "false", body

    wait_for("recovery", lambda: http(metrics + "/livez", timeout=5) == (200, b"ok\n"))
    ctl(m.url, "put", "after", "1")
    wait_for("line of the stall", lambda: records(m, "event loop is blocked; probes return 503"))
    wait_for("line", lambda: records(m, "event loop is no longer blocked"))
    wait_for("count", lambda: b"fairlead_loop_stalls_total 1" in http(metrics + "/metrics")[1])


def test_data_corruption(work):
    """An alarm CORRUPT: /readyz fails by its check data_corruption and is fine without it; /livez does not care."""
    answers = {}
    for kind in KINDS:
        m, metrics = start_debug(work, kind=kind)
        member = m.status()["header"]["member_id"]
        alarm = json.dumps({"action": "ACTIVATE", "memberID": member, "alarm": "CORRUPT"})
        assert http(m.url + "/v3/maintenance/alarm", "POST", alarm)[0] == 200
        paths = ["/readyz", "/readyz?verbose", "/readyz/data_corruption", "/readyz?exclude=data_corruption", "/livez", "/health",
                 "/health?exclude=CORRUPT"]
        answers[kind] = {p: http(metrics + p) for p in paths}
    assert answers["fairlead"]["/readyz/data_corruption"] == (503, b"[-]data_corruption failed: alarm activated: CORRUPT\n\n")
    for path, theirs in answers["etcd"].items():
        ours = answers["fairlead"][path]
        same = theirs[0] == ours[0] and sorted(theirs[1].splitlines()) == sorted(ours[1].splitlines())  # Go's maps have no order
        assert same, (path, theirs, ours)
