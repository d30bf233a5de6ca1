"""fairleadctl beside etcdutl: each verb in each format, each tool on files of its own; equal output and exit code. Then
what only we have: data directories of ours, and the names that the program answers to."""

import fcntl
import filecmp
import os
import pty
import re
import shutil

import pytest
from ctl_support import FORMATS, commands, start_in
from harness import Process, programs, run

ETCDUTL, ETCDCTL = programs.etcd("etcdutl"), programs.etcd("etcdctl")

# Files of the folder that a line runs in:
#   etcd.db, ours.db   snapshots of both servers          new.db     of a server without a key
#   raw.db             a stopped member's database        bumped.db  after restore --bump-revision
#   rotten.db          a page overwritten                 torn.db    cut short          text   no database
#   etcd/              etcd's data directory, stopped
FILES = ["etcd.db", "ours.db", "new.db", "raw.db", "bumped.db", "rotten.db", "torn.db", "text", "etcd", "nothing"]
# etcdutl writes to a file that it hashes: restores come first.
LINES = [
    "snapshot", "snapshot nosuch", "snapshot restore", "snapshot restore etcd.db new.db", "snapshot restore nothing --data-dir d1",
    "snapshot restore etcd.db --data-dir d2", "snapshot restore etcd.db --data-dir d2", "snapshot restore raw.db --data-dir d3",
    "snapshot restore raw.db --data-dir d3b --skip-hash-check", "snapshot restore etcd.db --data-dir d4 --bump-revision 10",
    "snapshot restore etcd.db --data-dir d4 --mark-compacted", "snapshot restore etcd.db --data-dir d5 --bump-revision 10 --mark-compacted",
    "snapshot restore etcd.db --data-dir d6 --name other", "snapshot restore etcd.db --data-dir d6 --initial-cluster a",
    "snapshot restore etcd.db --data-dir d6 --initial-cluster default=http://127.0.0.1",
    "snapshot restore etcd.db --data-dir d6 --initial-cluster default=http://127.0.0.1:1/x",
    "snapshot restore etcd.db --data-dir d6 --initial-cluster default=ftp://127.0.0.1:1",
    "snapshot restore etcd.db --data-dir d6 --initial-advertise-peer-urls localhost:2380",
    "snapshot restore etcd.db --data-dir d6 --initial-advertise-peer-urls http://127.0.0.1:1",
    "snapshot restore etcd.db --data-dir d6 --bump-revision x", "snapshot restore etcd.db --name m1 --initial-cluster m1=http://localhost:2380",
    "snapshot restore etcd.db --data-dir d7 --initial-cluster-token t", "snapshot restore text --data-dir d8",
    "snapshot restore text --data-dir d8b --skip-hash-check", "snapshot restore ours.db --data-dir d9 --initial-memory-map-size 0",
] + [f"snapshot status {f}" for f in FILES] + [f"hashkv {f}" for f in FILES] + [
    "hashkv etcd.db --rev 6", "hashkv etcd.db --rev 9", "hashkv etcd.db --rev=12", "hashkv etcd.db --rev 3", "hashkv etcd.db --rev 99999",
    "hashkv etcd.db --rev -1", "hashkv ours.db --rev 7", "hashkv raw.db --rev 6", "hashkv bumped.db --rev 20", "hashkv etcd.db --rev x",
    "hashkv", "hashkv etcd.db ours.db", "hashkv --nosuch", "hashkv etcd.db -w nosuch", "snapshot status etcd.db -w nosuch",
    "snapshot status nothing -w nosuch", "hashkv nothing -w nosuch", "snapshot status", "snapshot status etcd.db ours.db",
    "defrag", "defrag --data-dir nothing", "defrag --data-dir etcd", "defrag --data-dir etcd extra", "defrag --data-dir",
    "snapshot status etcd/member/snap/db", "hashkv etcd/member/snap/db",
    "migrate", "migrate --data-dir etcd", "migrate --target-version 3.6", "migrate --data-dir nothing --target-version 3.6",
    "migrate --data-dir etcd --target-version 3", "migrate --data-dir etcd --target-version 3.6.1", "migrate --data-dir etcd --target-version x.y",
    "migrate --data-dir etcd --target-version 3.4", "migrate --data-dir etcd --target-version 3.7",
    "migrate --data-dir etcd --target-version 3.9", "migrate --data-dir etcd --target-version 4.0",
    "migrate --data-dir etcd --target-version 3.6", "snapshot status etcd/member/snap/db",
    "migrate --data-dir etcd --target-version 3.5", "snapshot status etcd/member/snap/db",
    "migrate --data-dir etcd --target-version 3.7", "snapshot status etcd/member/snap/db",
    "migrate --data-dir etcd --target-version 3.9 --force", "snapshot status etcd/member/snap/db",
    "migrate --data-dir etcd --target-version 3.7", "hashkv etcd/member/snap/db",
    "version", "version extra", "nosuch", "--nosuch", "completion", "completion nosuch", "completion bash zsh",
]
# Of what is no database or is damaged each says what it found; help and completion are each tool's own.
OWN_WORDS = re.compile(r"rotten|torn|text|snapshot status etcd$")
OWN_OUTPUT = re.compile(r"completion|snapshot$|snapshot nosuch")


def fill(ctl):
    for i in range(1, 7):
        ctl(f"put k{i} v{i}")
    ctl("put k1 again")
    ctl("del k2")
    ctl("compaction 6")
    ctl("put k3 again")
    ctl("del k5")
    ctl("put k5 back")
    lease = ctl("lease grant 5000").split()[1].decode()
    ctl(f"put leased one --lease={lease}")
    ctl("put k6 x")
    ctl("del k6")


def ctl_of(member):
    return lambda line: member.ctl("--command-timeout=60s", *line.split(), program=ETCDCTL, text=False).stdout


def stopped(work, program, change=fill, snapshot=None):
    """Starts a server on WORK/data, writes to it, optionally saves a snapshot, and stops it. Returns the data directory."""
    member = start_in(work, program=program)
    change(ctl_of(member))
    if snapshot:
        ctl_of(member)(f"snapshot save {snapshot}")
    member.stop()
    return member.data


@pytest.fixture(scope="module")
def files(module_work):
    """A directory with FILES. Tests use copies, because etcdutl modifies the files that it reads."""
    folder = module_work / "files"
    folder.mkdir()
    stopped(module_work / "fairlead", programs.FAIRLEAD, snapshot=folder / "ours.db")
    stopped(module_work / "new", programs.etcd(), lambda ctl: None, folder / "new.db")
    stopped(module_work / "etcd", programs.etcd(), snapshot=folder / "etcd.db").rename(folder / "etcd")
    shutil.copy(folder / "etcd/member/snap/db", folder / "raw.db")
    run(ETCDUTL, "snapshot", "restore", folder / "etcd.db", "--data-dir", module_work / "bumped", "--bump-revision", 1000, "--mark-compacted")
    shutil.move(module_work / "bumped/member/snap/db", folder / "bumped.db")
    whole = (folder / "etcd.db").read_bytes()
    (folder / "rotten.db").write_bytes(whole[:8192] + b"\xff" * (len(whole) - 8192))  # all but the meta pages
    (folder / "torn.db").write_bytes(whole[:6000])
    (folder / "text").write_text("no database\n" * 1000)
    return folder


def call(tool, line, folder, fmt="simple"):
    words = line.split()
    done = run(tool, *([] if "-w" in words else ["-w", fmt]), *words, cwd=folder, code=None, text=False)
    return done.returncode, done.stdout, done.stderr


def first_error(stderr):
    match = re.search(rb"^Error: (.*)$", stderr, re.M)
    return re.sub(rb" \(resolved .*| \(\".*", b"", match.group(1)) if match else b""


def size_masked(text):
    """Pages are filled in another way by a rewrite."""
    text = re.sub(rb"[0-9.]+ [kM]B", b"SIZE", text)
    return re.sub(rb'(Size" : |totalSize":)[0-9]+', rb"\1", re.sub(rb" +", b" ", text))


def difference(line, fmt, theirs, ours):
    damaged = "rotten" in line and theirs[0] and ours[0]  # by an error or by a panic, as chance has it
    if theirs[0] != ours[0] and not damaged:
        return f"{line} -w {fmt}: exit code {theirs[0]}, ours {ours[0]}\n  etcdutl {theirs[2][-300:]}\n  ours    {ours[2][-300:]}"
    mask = size_masked if "member/snap" in line else bytes
    if mask(theirs[1]) != mask(ours[1]) and not OWN_OUTPUT.match(line):
        return f"{line} -w {fmt}:\n  etcdutl {theirs[1][:500]}\n  ours    {ours[1][:500]}"
    errors = first_error(theirs[2]), first_error(ours[2])
    if errors[0] != errors[1] and theirs[0] != 2 and not OWN_WORDS.search(line):
        return f"{line} -w {fmt}: errors differ\n  etcdutl {errors[0]}\n  ours    {errors[1]}"
    return None


@pytest.mark.parametrize("fmt", FORMATS)
def test_each_verb_in_each_format(work, links, files, fmt):
    a, b = (shutil.copytree(files, work / name) for name in "ab")
    results = (difference(line, fmt, call(ETCDUTL, line, a, fmt), call(links / "etcdutl", line, b, fmt)) for line in LINES)
    differences = list(filter(None, results))
    assert not differences, f"{len(differences)} of {len(LINES)} lines differ:\n" + "\n".join(differences)


def test_no_verb_is_missing(links):
    wanted = set(commands(ETCDUTL)) - {"help"}  # The grammar's unit test covers `help`.
    assert len(wanted) >= 8
    assert set(commands(links / "etcdutl")) == wanted
    assert not [name for name in wanted if not any(line.startswith(name) for line in LINES)]


def test_no_flag_is_missing(links):
    for verb in {"", *commands(ETCDUTL)} - {"help"}:
        flags = []
        for tool in (ETCDUTL, links / "etcdutl"):
            text = run(tool, *verb.split(), "--help").stdout
            flags.append(set(re.findall(r"^ +(?:-\w, )?--([a-z-]+)", text, re.M)) - {"help"})
        assert flags[0] == flags[1], (verb, flags[0] ^ flags[1])


def test_a_rewritten_directory_serves(work, links):
    """etcd starts from its directory after our defrag and our migrate, with all that it held."""
    data = stopped(work, programs.etcd())
    before = call(ETCDUTL, f"snapshot status {data}/member/snap/db", work)[1].split(b",")[0]
    assert call(links / "etcdutl", f"defrag --data-dir {data}", work)[0] == 0
    assert call(ETCDUTL, f"snapshot status {data}/member/snap/db", work)[1].split(b",")[0] == before, "the content has changed"
    for version in ("3.6", "3.5", "3.7"):
        assert call(links / "etcdutl", f"migrate --data-dir {data} --target-version {version}", work)[0] == 0
    assert call(ETCDUTL, f"snapshot status {data}/member/snap/db", work)[1].split(b",")[0] == before
    assert os.listdir(f"{data}/member/snap") == ["db"], os.listdir(f"{data}/member/snap")
    ctl = ctl_of(start_in(work, program=programs.etcd()))
    assert ctl("get --prefix --keys-only k").split() == [b"k1", b"k3", b"k4", b"k5"]
    ctl("put after defrag")


def dead_weight(ctl):
    """Overwritten again and again, and on disk before it is compacted: a hash waits for that."""
    fill(ctl)
    for i in range(60):
        ctl(f"put heavy {'x' * 100000}")
    ctl("endpoint hashkv")
    revision = re.search(rb'"revision":([0-9]+)', ctl("get heavy -w json")).group(1).decode()
    ctl(f"compaction {revision} --physical")
    ctl("put last one")
    ctl("endpoint hashkv")


def size_of(folder):
    return sum(os.path.getsize(os.path.join(folder, f)) for f in os.listdir(folder) if f.startswith("seg-"))


def test_a_directory_of_ours_is_cleaned(work, links):
    data = stopped(work, programs.FAIRLEAD, dead_weight)
    hashed = call(links / "etcdutl", f"hashkv {data}", work)
    assert hashed[0] == 0, hashed
    size = size_of(data)
    assert size > 4_000_000, size
    code, out, error = call(links / "etcdutl", f"defrag --data-dir {data}", work)
    assert (code, out) == (0, b"") and re.search(rb"removed \d+ obsolete records", error), (code, out, error)
    assert size_of(data) < size / 4, (size, size_of(data))
    assert call(links / "etcdutl", f"hashkv {data}", work) == hashed
    code, out, error = call(links / "fairleadctl", f"defrag --data-dir {data}", work)
    assert code == 0 and b"nothing to defragment" in error, (code, error)
    ctl = ctl_of(start_in(work))
    assert ctl("get k1 --print-value-only") == b"again\n" and ctl("get last --print-value-only") == b"one\n"
    # While it serves, its directory is its own.
    for verb, name in ((f"defrag --data-dir {data}", "etcdutl"), (f"hashkv {data}", "fairleadctl")):
        code, _, error = call(links / name, verb + " --timeout 300ms", work)
        assert code == 2 and b"is locked" in error, (verb, code, error)
    revision = hashed[1].split(b",")[1].strip().decode()
    served = re.search(rb'"hash":([0-9]+)', ctl(f"endpoint hashkv --rev {revision} -w json")).group(1)
    assert served == hashed[1].split(b",")[0], (served, hashed)


def test_a_directory_of_ours_and_the_other_verbs(work, links):
    data = stopped(work, programs.FAIRLEAD)
    code, _, error = call(links / "etcdutl", f"snapshot status {data}", work)
    assert code == 1 and b"is a directory" in error, (code, error)
    assert call(links / "etcdutl", f"migrate --data-dir {data} --target-version 3.7", work)[0] == 0
    code, _, error = call(links / "etcdutl", f"migrate --data-dir {data} --target-version 3.6", work)
    assert code == 1 and b"snapshot restore" in error, (code, error)
    code, _, error = call(links / "etcdutl", f"hashkv {data} --rev 9999", work)
    assert code == 1 and b"future revision" in error, (code, error)


def test_flags_that_have_no_place_say_so(work, links):
    stopped(work, programs.FAIRLEAD, lambda ctl: None, work / "s.db")
    code, _, error = call(links / "etcdutl", "snapshot restore s.db --data-dir d --initial-memory-map-size 1", work)
    assert code == 0 and b"no effect" in error, (code, error)


def test_a_member_whose_log_is_elsewhere_is_restored(work, links, files):
    """Restored with --wal-dir or without it: a member that is started with it goes on from both."""
    shutil.copy(files / "ours.db", work / "s.db")
    os.makedirs(f"{work}/used/something")
    code, _, error = call(links / "etcdutl", "snapshot restore s.db --data-dir no --wal-dir used", work)
    assert code == 1 and b"wal-dir" in error and b"exists" in error, (code, error)
    assert not os.path.exists(f"{work}/no")
    for member, flag in (("a", "--wal-dir log-a"), ("b", "")):
        os.makedirs(f"{work}/{member}")
        code, _, error = call(links / "etcdutl", f"snapshot restore s.db --data-dir {member}/data {flag}", work)
        assert code == 0, error
        assert os.path.exists(f"{work}/{member}/data/log") != bool(flag)
        for start in range(2):
            s = start_in(work / member, flags=["--wal-dir", f"{work}/log-{member}"])
            assert s.get("k1"), member
            s.put("after", str(start))
            s.stop()
        assert any(f.startswith("log-") for f in os.listdir(f"{work}/log-{member}"))
        assert not os.path.exists(f"{work}/{member}/data/log")


def test_a_database_in_use_is_waited_for(work, links, files):
    db = shutil.copy(files / "raw.db", work / "db")
    with open(db, "r+b") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        for tool in (ETCDUTL, links / "etcdutl"):
            assert call(tool, "hashkv db --timeout 300ms", work)[0] == 2, tool
        assert call(links / "etcdutl", "snapshot status db --timeout 300ms", work)[0] == 2
        waiting = Process(work / "hashkv.log", links / "etcdutl", "hashkv", db, "--timeout", "0").spawn()
        fcntl.flock(f, fcntl.LOCK_UN)
        assert waiting.wait(60) == 0


@pytest.mark.parametrize("line", ["hashkv db", "snapshot status db", "snapshot restore db --data-dir d --skip-hash-check"])
def test_files_stay_as_they_are(work, links, files, line):
    db = shutil.copy(files / "raw.db", work / "db")
    assert call(links / "etcdutl", line, work)[0] == 0
    assert filecmp.cmp(db, files / "raw.db", shallow=False)


def test_names(work, links, files):
    """etcdctl has the verbs for snapshot files too, as up to 3.5; fairleadctl has all of both tools."""
    shutil.copy(files / "etcd.db", work / "s.db")
    expected = call(ETCDUTL, "snapshot status s.db", work)
    for name in os.listdir(links):
        assert call(links / name, "snapshot status s.db", work)[:2] == expected[:2], name
        assert call(links / name, f"snapshot restore s.db --data-dir {name}.data", work)[0] == 0, name
        assert os.path.exists(f"{work}/{name}.data/manifest")
    assert call(links / "fairleadctl", "hashkv s.db", work)[:2] == call(ETCDUTL, "hashkv s.db", work)[:2]
    assert call(links / "etcdctl", "hashkv s.db", work)[0] == 1
    assert call(links / "fairleadctl", "defrag --data-dir nothing", work)[0] == 1
    assert call(links / "fairleadctl", "defrag --data-dir nothing --cluster", work)[0] == 128
    own, theirs = call(links / "fairleadctl", "version", work)[1], call(ETCDCTL, "version", work)[1]
    assert re.fullmatch(rb"fairleadctl version: [0-9.]+\n" + re.escape(theirs), own), own
    merged, both = set(commands(links / "fairleadctl")), {*commands(ETCDUTL), *commands(ETCDCTL)}
    assert {v for v in both if not v.startswith(("help", "check"))} <= merged, both - merged


def test_progress_is_for_terminals(work, links, files):
    shutil.copy(files / "etcd.db", work / "s.db")
    assert call(links / "etcdutl", "hashkv s.db", work)[2] == b""
    for line in ("hashkv s.db", "snapshot status s.db", "snapshot restore s.db --data-dir d"):
        terminal, side = pty.openpty()
        done = run(links / "etcdutl", *line.split(), cwd=work, stderr=side, text=False)
        os.close(side)
        shown = os.read(terminal, 65536)
        os.close(terminal)
        assert b"(100%)" in shown and b"\r" not in done.stdout, (line, shown)
