"""fairleadctl beside etcdctl: each verb in each format, each tool at a fresh server of its own; equal output and exit
code after masking. The list of verbs is read from etcdctl's own help."""

import base64
import concurrent.futures
import re
import signal
import subprocess

import pytest
from ctl_support import CTL, FORMATS, commands, ctl
from harness import TIMEOUT, Cluster, Member, Process, free_port, programs, run, wait_for
from resetting_proxy import ResettingProxy

ETCDCTL = programs.etcd("etcdctl")

# Lines in order; each runs once per format, so what they find grows from round to round, equally for both tools.
# $ROUND is the round, to make names of its own. A tuple has standard input besides.
LINES = [
    "put foo bar", "put foo bar2 --prev-kv", "put foo --ignore-value", ("put foo", "from stdin"), "put", "put foo a b --lease=xyz",
    "put foo a --lease=8000000000000000", "put foo a --lease=-1", "put leased v --lease=7fffffffffffffff", "put foo v --ignore-lease", "put -- --dash value", ("put empty", ""),
    "get foo", "get foo --hex", "get foo --print-value-only", "get --prefix f --keys-only", "get f g", "get --from-key f --limit 2",
    "get '' --prefix --sort-by MODIFY --order DESCEND", "get foo --rev 2", "get foo --rev 99999", "get foo --count-only",
    "get foo --consistency s", "get foo --consistency x", "--consistency s get foo", "--prefix get f", "--limit 1 --prefix=true get f", "-x 1 get f",
    "--nosuch get foo", "lease --keys timetolive 12", "lease --nosuch list", "get foo --order up", "get foo --sort-by color", "get", "get a b --prefix",
    "get foo --prefix --from-key", "get foo --keys-only --count-only", "get foo --stream", "get '' --prefix --stream --limit 1",
    "get foo --min-mod-rev 1 --max-mod-rev 2", "get foo --min-create-rev 3 --max-create-rev 2", "get nothing",
    ("txn", "mod(\"foo\") > \"0\"\nvalue(\"foo\") = \"nope\"\n\nput a b\n\nget foo\nput c 'd e'\ndel c --prev-kv\n\n"),
    ("txn", "create(\"new$ROUND\") = \"0\"\n\nput new$ROUND v\nget new --prefix\n\n\n"), ("txn -i", "\n\n\n"),
    ("txn", "bad line\n\n\n\n"), ("txn", "\nnonsense\n\n"), ("txn", "\n"), "txn extra",
    "del foo --prev-kv", "del foo", "del a b --range", "del --prefix new", "del", "del a b c", "del x --prefix --from-key",
    "compaction 2", "compaction 2", "compaction 99999", "compaction x", "compaction", "compaction 3 --physical",
    "lease grant 600", "lease grant x", "lease grant", "lease grant 99999999999", "lease list", "lease list extra",
    "lease timetolive 1234", "lease revoke 1234", "lease revoke zz", "lease revoke", "lease keep-alive 1234 --once",
    "lease timetolive", "lease timetolive 12 --keys",
    "member list", "member list --hex", "member list --consistency s", "member add", "member add a b", "member add m1",
    "member add m1 --peer-urls=nourl", "member remove 1234", "member remove", "member remove zz", "member update 1234",
    "member update 1234 --peer-urls=http://127.0.0.1:1", "member promote 1234", "member promote",
    "endpoint status", "endpoint status --cluster", "endpoint health", "endpoint health --cluster", "endpoint hashkv",
    "endpoint hashkv --rev 99999", "endpoint health --endpoints 127.0.0.1:1 --command-timeout 300ms",
    "alarm list", "alarm disarm", "alarm list x", "defrag", "defrag --cluster", "move-leader", "move-leader zz", "move-leader 1234",
    "downgrade validate 3.6", "downgrade validate", "downgrade validate nonsense", "downgrade enable", "downgrade cancel",
    "snapshot save $WORK/snap$ROUND", "snapshot save", "snapshot save /nowhere/x",
    "role add r$ROUND", "role add r$ROUND", "role add", "role list", "role get r$ROUND", "role get nobody",
    "role grant-permission r$ROUND readwrite k", "role grant-permission r$ROUND READ a b",
    "role grant-permission r$ROUND write p --prefix", "role grant-permission r$ROUND read x --from-key",
    "role grant-permission r$ROUND fly x", "role grant-permission r$ROUND read a b --prefix", "role grant-permission r$ROUND",
    "role get r$ROUND", "role revoke-permission r$ROUND k", "role revoke-permission r$ROUND a b", "role revoke-permission r$ROUND zz",
    "role revoke-permission r$ROUND p --prefix", "role revoke-permission r$ROUND", "role get root",
    "user add u$ROUND:pw", "user add u$ROUND:pw", "user add :pw", "user add", "user add n$ROUND --no-password",
    "user add v$ROUND --new-user-password pw", ("user add i$ROUND --interactive=false", "secret\n"), "user list", "user list x",
    "user grant-role u$ROUND r$ROUND", "user grant-role u$ROUND nobody", "user grant-role u", "user get u$ROUND",
    "user get u$ROUND --detail", "user get nobody", "user get", "user revoke-role u$ROUND r$ROUND", "user revoke-role u$ROUND r$ROUND",
    ("user passwd u$ROUND --interactive=false", "new\n"), ("user passwd nobody --interactive=false", "new\n"), "user passwd",
    "user delete u$ROUND", "user delete u$ROUND", "user delete", "role delete r$ROUND", "role delete r$ROUND", "role delete",
    "auth status", "auth status x", "auth enable", "auth disable", "auth enable x", "auth disable x",
    "lock", "lock l echo locked", "lock l false", "lock l --ttl 0 echo locked", "lock l --ttl=-1 echo locked", "lock l no-such-program-here", "elect", "elect e", "elect e p x", "elect -l e p",
    "version", "nosuch", "get --nosuch", "get -z", "get foo --limit x", "get foo --limit 99999999999999999999", "get foo --limit -0x5", "compaction 99999999999999999999", "get foo --limit", "get foo -w nosuch",
    "get foo --endpoints 127.0.0.1:1 --command-timeout 300ms", "put foo 12345678901 --max-request-bytes 10",
    "get foo --max-recv-bytes 2", "get foo --user root:pw", "watch", "make-mirror",
]

MASKS = [
    (re.compile(rb"(took = |took |\"took\":\")[0-9.a-z\xc2\xb5m]+"), rb"\1TOOK"),
    (re.compile(rb"\"Took\" : \S+"), b"TOOK"),
    (re.compile(rb"127\.0\.0\.1:[1-9][0-9]{3,5}"), b"ADDRESS"),
    (re.compile(rb"\b[0-9a-f]{12,16}\b"), b"ID"),  # IDs are printed without leading zeros, so 1 in 256 has fewer than 15 digits.
    (re.compile(rb"\b[0-9]{16,20}\b"), b"ID"),
    (re.compile(rb"(\"cluster_id\"|\"member_id\"|\"ID\"|\"leader\"|\"memberID\"):(\"[0-9a-f]+\"|[0-9]+)"), rb"\1:ID"),
    (re.compile(rb"(ClusterID|MemberID|Leader|ID)\" : \S+"), rb"\1 ID"),
    (re.compile(rb"(raft_?(term|index|appliedindex)|db_?size(inuse)?|raftIndex|raftTerm|raftAppliedIndex|dbSize|dbSizeInUse)\":[0-9]+",
                re.I), rb"\1"),
    (re.compile(rb"\"(RaftTerm|RaftIndex|RaftAppliedIndex|DBSize|DBSizeInUse)\" : [0-9]+"), rb"\1"),
    (re.compile(rb"/tmp/\S+/snap"), b"SNAP"),
    (re.compile(rb"[0-9.]+ [kMG]?B, [0-9.]+ [kMG]?B, [0-9-]+%.*"), b"SIZES"),
    (re.compile(rb"\([0-9]+ vs\. "), b"(N vs. "),
    (re.compile(rb" +"), b" "),
    (re.compile("[─┬┐┘└┴┼├┤┌]+".encode()), b"-"),
]


def mask(text, line):
    if line.startswith("endpoint status"):
        text = re.sub(rb"[0-9.]+ [kMG]?B", b"SIZE", text)
        text = re.sub(rb"[0-9-]+%", b"%", text)
        text = re.sub("│ +[0-9]+ (?=│)".encode(), "│ N ".encode(), text)
        text = re.sub(rb"((true|false), (true|false)), [0-9]+, [0-9]+, [0-9]+", rb"\1, N, N, N", text)
    if line.startswith("endpoint health"):
        text = re.sub("[0-9.]+(ms|µs|s)\\b".encode(), b"TOOK", text)
    for pattern, replacement in MASKS:
        text = pattern.sub(replacement, text)
    return text


@pytest.fixture(scope="module")
def tools(links):
    """fairleadctl runs under etcdctl's name here. Under its own name, CTL, it also explains errors."""
    return {"etcdctl": ETCDCTL, "fairleadctl": links / "etcdctl"}


@pytest.fixture
def two_members(work):
    return Member(work / "a").start(), Member(work / "b").start()


def call(tool, *words, stdin=None, **variables):
    """Returns the exit code, standard output and standard error."""
    done = run(tool, *words, input=stdin, env=variables, code=None, text=False)
    return done.returncode, done.stdout, done.stderr


def background(work, *command):
    return Process(work / "client.log", *command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE).spawn().popen


def run_line(tool, member, line, fmt, stdin):
    words = [w.strip("'") for w in line.replace("$ROUND", fmt[0]).replace("$WORK", str(member.data.parent)).split()]
    flags = [word for flag in (("--endpoints", member.address), ("-w", fmt)) if flag[0] not in words for word in flag]
    return call(tool, *flags, *words, stdin=stdin.replace("$ROUND", fmt[0]).encode())


def difference(line, fmt, a, b):
    if a[0] != b[0]:
        return f"{line} -w {fmt}: exit code {a[0]}, ours {b[0]}\n  etcdctl {a[2][-200:]}\n  ours    {b[2][-200:]}"
    if fmt == "protobuf":  # ids are bytes there: the length tells
        same = abs(len(a[1]) - len(b[1])) <= 4
    else:
        same = mask(a[1], line) == mask(b[1], line)
    if not same:
        return f"{line} -w {fmt}:\n  etcdctl {mask(a[1], line)[:500]}\n  ours    {mask(b[1], line)[:500]}"
    # Errors of the tool itself and of the server read the same; those of the network stack do not.
    error = [re.search(rb"^Error: (.*)$", e, re.M) for e in (a[2], b[2])]
    texts = [mask(e.group(1), line) if e else b"" for e in error]
    own = [t for t in texts if b"context deadline" not in t and b"exec:" not in t]
    if len(own) == 2 and own[0] != own[1]:
        return f"{line} -w {fmt}: errors differ\n  etcdctl {texts[0]}\n  ours    {texts[1]}"
    return None


@pytest.mark.parametrize("fmt", FORMATS)
def test_each_verb_in_each_format(tools, two_members, fmt):
    differences = []
    for entry in LINES:
        line, stdin = entry if isinstance(entry, tuple) else (entry, "")
        if d := difference(line, fmt, *(run_line(tool, m, line, fmt, stdin) for tool, m in zip(tools.values(), two_members))):
            differences.append(d)
    assert not differences, f"{len(differences)} of {len(LINES)} lines differ:\n" + "\n".join(differences)


# Verbs that are not in LINES: what they are tested by instead.
ELSEWHERE = {"help": "the grammar's unit test", "completion": "prints a script that is the tool's own", "options": "test_options",
             "check": "doctor_test.py", "check perf": "doctor_test.py", "check datascale": "doctor_test.py", "snapshot": "its sub-commands"}


def test_no_verb_is_missing(tools):
    wanted = set(commands(ETCDCTL))
    assert wanted - {"help"} <= set(commands(tools["fairleadctl"]))
    lines = [e[0] if isinstance(e, tuple) else e for e in LINES]
    assert {name for name in wanted if not any(f"{line} ".startswith(f"{name} ") for line in lines)} <= set(ELSEWHERE)


def wait_for_watchers(member, count):
    wait_for(f"{count} watchers", lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] == count)


def watch_and_put(tool, member, args, puts, fmt):
    """What a watch shows of these changes; the last of them puts a value that nothing else has."""
    last = puts[-1].split()[-1].encode()
    if fmt == "json":
        last = base64.b64encode(last)
    if "--" in args:
        last = b'"%s"\n' % last  # the command prints it after the event
    with Process(member.data.with_name("watch.log"), tool, stderr=subprocess.DEVNULL) as watch:
        watch.spawn("--endpoints", member.address, "-w", fmt, "watch", *args)
        wait_for_watchers(member, 1)
        for put in puts:
            ctl(member, *put.split(), program=ETCDCTL)
        watch.wait_until("the last event", lambda: last.decode() in watch.log())
    wait_for_watchers(member, 0)
    return watch.log().encode()


@pytest.mark.parametrize("fmt", ["simple", "fields", "json"])
def test_watches_show_the_same(tools, two_members, fmt):
    cases = [(["k"], ["put k v1", "put k v2", "del k", "put k last1"]), (["k", "--prev-kv"], ["put k v1", "put k v2", "del k", "put k last2"]),
             (["--prefix", "p"], ["put p1 a", "put q b", "put p2 last3"]), (["k", "--rev", "2"], ["put k last4"]),
             (["a", "c"], ["put a 1", "put c 3", "put b last5"])]
    command = (["k", "--", "sh", "-c", "echo $ETCD_WATCH_EVENT_TYPE $ETCD_WATCH_KEY $ETCD_WATCH_VALUE"], ["put k v", "del k", "put k last6"])
    for args, puts in [*cases, *([command] if fmt == "simple" else [])]:
        theirs, ours = (watch_and_put(tool, m, args, puts, fmt) for tool, m in zip(tools.values(), two_members))
        assert mask(theirs, "watch") == mask(ours, "watch"), f"{args} -w {fmt}:\n{theirs.decode()}\n---\n{ours.decode()}"


@pytest.mark.parametrize("name", ["etcdctl", "fairleadctl"])
@pytest.mark.parametrize("line", ["watch k", "lease keep-alive 4d2"])
def test_closed_output_raises_sigpipe(work, member, tools, name, line):
    member.call("lease/grant", {"ID": 0x4d2, "TTL": 5})
    printing = background(work, tools[name], "--endpoints", member.address, *line.split())
    if line == "watch k":
        wait_for_watchers(member, 1)
        member.put("k", "v")
    assert printing.stdout.readline()
    printing.stdout.close()
    for _ in range(2):  # the first may have been under way
        member.put("k", "v")
    assert printing.wait(TIMEOUT) == -signal.SIGPIPE
    member.call("lease/revoke", {"ID": 0x4d2})


def test_full_output_device_is_an_error(member, tools):
    member.put("k", "v")
    with open("/dev/full", "w") as full:  # etcdctl does not notice
        assert "No space left" in ctl(member, "get", "k", program=tools["fairleadctl"], stdout=full, code=1).stderr


def test_settings_from_the_environment(member, tools):
    here = member.address
    for words in (["put", "k", "v"], ["get", "k"], ["endpoint", "health", "--cluster"], ["endpoint", "status"], ["endpoint", "hashkv"], ["defrag"]):
        for name, tool in tools.items():
            code, out, error = call(tool, *words, ETCDCTL_ENDPOINTS=here, ETCDCTL_DIAL_TIMEOUT="3s")
            assert code == 0 and out, (name, words, error)
    for variables in ({"ETCDCTL_ENDPOINTS": "127.0.0.1:1"}, {"ETCDCTL_ENDPOINTS": ""}):  # one of both would be ignored
        for name, tool in tools.items():
            assert call(tool, "get", "k", "--endpoints", here, **variables)[0] == 1, name
    for name, tool in tools.items():
        code, out, error = call(tool, "get", "k", "-w", "fields", ETCDCTL_ENDPOINTS=here, ETCDCTL_PASWORD="x")
        assert code == 0 and b"ETCDCTL_PASWORD" in error, (name, error)
    _, _, error = call(tools["fairleadctl"], "watch", "--command-timeout", "x", ETCDCTL_WATCH_KEY="k", ETCDCTL_API="3")
    assert b"unrecognized" not in error, error
    code, _, error = call(tools["fairleadctl"], "get", "k", "--endpoints", here, "--debug", "--user", "root:geheim")
    assert b"ETCDCTL_ENDPOINTS=[" in error and b"geheim" not in error, error
    # What gRPC itself has to say goes to --debug alone.
    assert call(tools["fairleadctl"], "get", "k", "--endpoints", here, GRPC_VERBOSITY="DEBUG")[2] == b""
    assert b".cc:" in call(tools["fairleadctl"], "get", "k", "--endpoints", here, "--debug", GRPC_VERBOSITY="DEBUG")[2]


def test_timeouts(work, member, tools):
    here = ["--endpoints", member.address]
    for words in (["get", "k"], ["get", "k", "--stream"], ["endpoint", "status"], ["member", "list"]):
        for limit in ("0", "-1s"):
            results = [call(tool, *here, *words, "--command-timeout", limit)[0] for tool in tools.values()]
            assert results[0] == results[1] == 1, (words, limit, results)
    for name, tool in tools.items():
        assert call(tool, *here, "snapshot", "save", work / name, "--dial-timeout", "1us")[0] == 0, name
    # Who could not be asked, and why.
    code, _, error = call(tools["fairleadctl"], "get", "k", "--endpoints", "127.0.0.1:1,https://127.0.0.1:2", "--command-timeout", "1s")
    assert code == 1 and error.endswith(b"Error: context deadline exceeded\n"), error
    assert b"127.0.0.1:1: connection refused\nhttps://127.0.0.1:2: " in error, error


@pytest.mark.parametrize("line", ["get k --stream", "snapshot save $FILE", "snapshot save --to $FILE"])
def test_no_call_outruns_an_expired_deadline(work, member, line):
    """The calls run in parallel, because a reply can win the race against gRPC's timer only while the CPUs are busy."""

    def attempt(number):
        words = line.replace("$FILE", str(work / f"saved{number}")).split()
        return call(CTL, "--endpoints", member.address, "--command-timeout=0", *words)

    with concurrent.futures.ThreadPoolExecutor(6) as pool:
        for code, _, error in pool.map(attempt, range(100)):
            assert code != 0 and b"deadline exceeded" in error, error


def test_a_broken_range_stream_starts_again(member):
    for number in range(12):
        ctl(member, "put", f"key{number}", input="v" * 500_000)
    proxy = ResettingProxy(member.port, 2, downloads=True)
    with proxy.listener:
        lines = ctl(proxy.url, "get", "--prefix", "key", "--stream").stdout.splitlines()
    assert proxy.resets == 2
    assert lines[::2] == sorted(f"key{number}" for number in range(12))
    assert [len(value) for value in lines[1::2]] == [500_000] * 12


def error_lines(tool, *words, stdin=""):
    """(exit code, the line "Error: ...", what stands before it, what stands behind it)"""
    done = run(tool, *words, input=stdin, code=None)
    before, mark, rest = done.stderr.partition("Error: ")
    return done.returncode, mark + rest.split("\n")[0], before, rest.partition("\n")[2]


def explained(wanted, *words, stdin=""):
    """The same of fairleadctl, with these parts behind the error. On a busy machine a look at an endpoint may come to nothing: it is short."""
    for _ in range(20):
        seen = error_lines(CTL, *words, stdin=stdin)
        if all(w in seen[3] for w in wanted):
            return seen
    raise AssertionError((words, wanted, seen))


@pytest.fixture(scope="module")
def leaderless(module_work):
    """The URL of the remaining member of a cluster of two."""
    survivor, other = Cluster(module_work, 2).start()
    other.kill()
    wait_for("the loss of the leader", lambda: "no leader" in survivor.ctl("endpoint", "status", program=ETCDCTL).stdout)
    return survivor.url


@pytest.mark.parametrize("verb", ["get k", "get k --stream", "put k v", "txn", "compaction 1", "lease grant 9", "lease list", "member list",
                                  "member remove 1", "endpoint health", "alarm list", "user list", "lock l"])
def test_a_call_that_is_not_served_says_why(tools, leaderless, verb):
    nobody = f"127.0.0.1:{free_port()}"
    refused = f"{nobody}: connection refused, no server is listening"
    lost = [f"{leaderless}: reachable, but has no leader", "The cluster has no leader"]
    for endpoints, wanted in ((leaderless, lost), (nobody, [refused, "Check that these members are running"]), (f"{nobody},{leaderless}", [refused, *lost])):
        line = ["--endpoints", endpoints, "--command-timeout=1s", *verb.split()]
        code, error, before, _ = explained([*wanted, "`fairleadctl doctor`"], *line, stdin='value("a") = "1"\n\nput a b\n\n\n')
        assert code and error and (not before or verb == "endpoint health")
        if verb in ("get k", "member list"):  # what scripts see of it
            assert error_lines(ETCDCTL, *line)[:2] == (code, error)
            assert error_lines(tools["fairleadctl"], *line)[::3] == (code, ""), "under etcd's name nothing stands behind it"


@pytest.mark.parametrize("line", ["user list", "watch k --command-timeout=100ms"])
def test_a_call_without_an_end_says_what_it_waits_for(work, line):
    nobody = f"127.0.0.1:{free_port()}"
    waiting = background(work, CTL, "--endpoints", nobody, "--dial-timeout=100ms", *line.split())
    assert waiting.stderr.readline() == f"{nobody}: connection refused, no server is listening\n".encode()


@pytest.mark.parametrize(("endpoints", "wanted"), [
    ("localhost", "use localhost:2379"), ("http://host", "use http://host:2379"), ("ftp://127.0.0.1:1", "use http:// or https://"),
    ("::1:2379", "an IPv6 address needs brackets: [::1]:2379"), ("127.0.0.1:1 127.0.0.1:2", "it contains a space"), (",", "no available endpoints")])
def test_an_endpoint_that_is_none_is_named(endpoints, wanted):
    code, error, before, behind = error_lines(CTL, "get", "k", "--endpoints", endpoints)
    assert code in (1, 128) and not before and wanted in error and (endpoints in error or endpoints == ","), (endpoints, error)
    assert "HOST:PORT" in behind, behind


def test_sloppy_endpoint_lists(member):
    here = member.address
    for good in (f"{here},", f" {here} , {here}", f"localhost,{here}"):
        assert call(CTL, "put", "k", "v", "--endpoints", good) == (0, b"OK\n", b""), good
    # The shell makes two words of it.
    code, error, _, behind = error_lines(CTL, "--endpoints", f"{here},", here, "get", "k")
    assert code == 1 and error == f'Error: unknown command "{here}" for "fairleadctl"' and f"{here},{here}" in behind, (error, behind)
    assert f"{here},{here}".encode() in call(CTL, "get", "k", "--endpoints", f"{here},", here)[2]


@pytest.mark.parametrize("program", [programs.FAIRLEAD, programs.etcd()], ids=["fairlead", "etcd"])
def test_the_other_side_speaks_tls_or_does_not(work, pki, program):
    member, tls = Member(work, program=program), pki.issue("member")
    plain, secure = member.address, f"127.0.0.1:{free_port()}"
    member.start(f"--listen-client-urls=http://{plain},https://{secure}", *tls.server_flags())
    for endpoint, wanted in ((f"https://{plain}", f"the server does not use TLS: use http://{plain}"),
                             (secure, f"the server requires TLS: use https://{secure}"),
                             (f"https://{secure}", "cannot verify the server's certificate"),
                             (f"127.0.0.1:{member.peer_port}", "is this a peer URL?")):
        explained([wanted], "get", "k", "--command-timeout=1s", "--endpoints", endpoint)
    assert call(CTL, "get", "k", "--endpoints", f"https://{secure}", "--cacert", tls.ca) == (0, b"", b"")
    pki.issue("member", names="DNS:elsewhere.example")
    member.stop()
    member.start(f"--listen-client-urls=http://{plain},https://{secure}", *tls.server_flags())
    wanted = 'only for "elsewhere.example"; use a name of the certificate'
    explained([wanted], "get", "k", "--command-timeout=1s", "--endpoints", f"https://{secure}", "--cacert", tls.ca)


COMPARISON = 'value("a") = "1"\n'


@pytest.mark.parametrize(("lines", "number", "wanted"), [
    ('value("a") == "1"\n', 1, "= (not ==)"), (COMPARISON + 'value(a) = "1"\n', 2, "TARGET"), (COMPARISON + 'color("a") = "1"\n', 2, "targets: value"),
    ('mod("a") > "x"\n', 1, "TARGET"), (COMPARISON + "put a b\n", 2, "An empty line ends the comparisons"), (COMPARISON + "\nput\n", 3, "`put KEY VALUE`"),
    (COMPARISON + "\nputt a b\n", 3, "`put KEY VALUE`"), (COMPARISON + "\nget a --prefx\n", 3, "did you mean --prefix?"),
    (COMPARISON + "\nput a b\n\ndel a b c\n", 5, "`del KEY [RANGE_END]`"), (COMPARISON + "\nput a b\n", 4, "each terminated by an empty line")])
def test_a_line_of_a_txn_is_named(module_member, tools, lines, number, wanted):
    flags = ["--endpoints", module_member.address, "txn"]
    theirs, ours = (error_lines(tool, *flags, stdin=lines) for tool in (ETCDCTL, CTL))
    assert theirs[:2] == ours[:2] or "panic" in theirs[2], (lines, theirs, ours)
    assert not ours[2] and f"line {number}" in ours[3] and wanted in ours[3], (lines, ours)
    assert error_lines(tools["fairleadctl"], *flags, stdin=lines)[1:] == (ours[1], "", ""), lines


@pytest.mark.parametrize("typed", [b"\n", b"  secret more\n"])
def test_a_password_is_one_line(work, tools, two_members, typed):
    """More may follow, or nothing: whoever types has the other end open."""
    results = []
    for tool, member in zip(tools.values(), two_members):
        add = background(work, tool, "--endpoints", member.address, "user", "add", "u", "--interactive=false")
        add.stdin.write(typed)
        add.stdin.flush()
        results.append((add.wait(TIMEOUT), add.stdout.read(), re.findall(rb"Error: .*", add.stderr.read())))
        add.stdin.close()
    assert results[0] == results[1], results


@pytest.mark.parametrize(("first", "second"), [("etcdctl", "fairleadctl"), ("fairleadctl", "etcdctl")])
def test_lock_holds_until_a_signal(work, member, tools, first, second):
    holder = background(work, tools[first], "--endpoints", member.address, "lock", "name")
    assert holder.stdout.readline().startswith(b"name/"), first
    waiter = background(work, tools[second], "--endpoints", member.address, "lock", "name")
    wait_for("the second to wait", lambda: ctl(member, "get", "--prefix", "name/", "--keys-only").stdout.count("name/") == 2)
    assert waiter.poll() is None, f"{second} did not wait"
    holder.send_signal(signal.SIGINT)
    assert holder.wait(TIMEOUT) == 0, holder.stderr.read()
    assert waiter.stdout.readline().startswith(b"name/")
    waiter.send_signal(signal.SIGTERM)
    waiter.wait(TIMEOUT)


@pytest.mark.parametrize(("verb", "code", "end"), [("lock", 1, b"Error: session expired"), ("lease", 0, b"lease 00000000000004d2 expired or revoked.")])
def test_what_is_held_by_a_lease_is_given_up_without_a_server(work, member, tools, verb, code, end):
    """Somebody else may hold it by then."""
    member.call("lease/grant", {"ID": 0x4d2, "TTL": 5})
    holders = {name: background(work, tool, "--endpoints", member.address, *(["lock", name, "--ttl", "2"] if verb == "lock" else ["lease", "keep-alive", "4d2"]))
               for name, tool in tools.items()}
    for holder in holders.values():
        assert holder.stdout.readline(), holder.communicate()
    member.kill()
    for name, holder in holders.items():
        said = b"".join(holder.communicate(timeout=TIMEOUT))
        assert holder.returncode == code and end in said, (name, holder.returncode, said)


def test_elections_of_both_tools(work, member, tools):
    for tool in tools.values():
        leader = background(work, tools["fairleadctl"], "--endpoints", member.address, "elect", "e", "one")
        assert leader.stdout.readline().startswith(b"e/")
        observer = background(work, tool, "--endpoints", member.address, "elect", "-l", "e")
        assert observer.stdout.readline().startswith(b"e/")
        assert observer.stdout.readline() == b"one\n"
        leader.send_signal(signal.SIGINT)
        assert leader.wait(TIMEOUT) == 0, leader.stderr.read()
        observer.send_signal(signal.SIGINT)
        observer.wait(TIMEOUT)


def test_make_mirror_copies_and_follows(work, tools, two_members):
    a, b = two_members
    for i in range(5):
        a.put(f"m/{i}", f"v{i}")
    mirror = Process(work / "mirror.log", tools["fairleadctl"], "--endpoints", a.address)
    mirror.spawn("make-mirror", "--prefix", "m/", "--dest-prefix", "n/", b.address)

    def copied():
        return ctl(b, "get", "--prefix", "n/", "--keys-only").stdout.count("n/")
    mirror.wait_until("the copy", lambda: copied() == 5)
    for line in ("put m/new v", "del m/0", "put m/more v"):
        ctl(a, *line.split())
    mirror.wait_until("the changes", lambda: copied() == 6)


def test_several_endpoints(member, tools):
    """Whoever is there answers, well before gRPC by itself looks at connections (five seconds)."""
    for others in (["127.0.0.1:1"], ["127.0.0.1:1", "127.0.0.1:2"], [member.address] * 2):
        for place in range(len(others) + 1):
            endpoints = ",".join(others[:place] + [member.address] + others[place:])
            line = f"put k v --endpoints {endpoints} --command-timeout 4s"
            tries = (call(tools["fairleadctl"], *line.split()) for _ in range(5))  # on a busy machine one may fail
            assert any(code == 0 for code, _, _ in tries), endpoints


def test_options(tools):
    texts = [run(tool, "options").stdout for tool in tools.values()]
    names = [set(re.findall(r"--([a-z-]+)", t)) for t in texts]
    assert names[0] == names[1], names[0] ^ names[1]
