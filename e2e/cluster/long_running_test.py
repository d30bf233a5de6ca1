"""Tests lock, elect, watch, lease keep-alive and make-mirror of fairleadctl under faults."""

import contextlib
import os
import pty
import re
import secrets
import select
import shlex
import signal
import subprocess

import pytest
from cluster_test import command, ctl
from harness import TIMEOUT, Member, b64, environment, free_port, is_alive, programs, wait_for

# Starts a child that ignores SIGTERM, and prints the child's process ID.
IGNORES_SIGTERM = ("--", "sh", "-c", "sh -c 'trap \"\" TERM; echo $$; exec sleep 600' & wait")


@contextlib.contextmanager
def running(words):
    with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, bufsize=0, env=environment()) as process:
        try:
            yield process
        finally:
            process.kill()


def read_until(file, pattern):
    text = ""
    while not (found := re.search(pattern, text)):
        byte = select.select([file], [], [], TIMEOUT)[0] and file.read(1)
        assert byte, f"no {pattern!r} in {text!r}"
        text += byte.decode(errors="replace")
    return found


def child_of(holder):
    return int(read_until(holder.stdout, r"(?m)^\d+\n")[0])


def watch_responses(member):
    return sum(count for name, count in member.metrics().items() if re.match('grpc_server_msg_sent_total{.*grpc_method="Watch"', name))


@pytest.mark.parametrize(
    ("ttl", "fault"),
    [
        pytest.param(3600, lambda member: ctl(member, "lease", "revoke", ctl(member, "lease", "list").split()[-1]), id="lease revoked"),
        pytest.param(3600, lambda member: ctl(member, "del", "job/", "--prefix"), id="key deleted"),
        pytest.param(8, Member.kill, id="member killed"),
    ],
)
def test_a_lost_lock_kills_the_command_and_its_children(member, ttl, fault):
    with running(command(member, "lock", f"--ttl={ttl}", "job", *IGNORES_SIGTERM)) as holder:
        child = child_of(holder)
        fault(member)
        assert holder.wait(TIMEOUT) == 1 and not is_alive(child)
        read_until(holder.stdout, "session expired")


def test_the_command_is_gone_before_the_unlock(member):
    with running(command(member, "lock", "--ttl=3600", "job", *IGNORES_SIGTERM)) as holder:
        child = child_of(holder)
        holder.terminate()
        ctl(member, "lock", "--ttl=3600", "job", "--", "test", "!", "-e", f"/proc/{child}")
        assert holder.wait(TIMEOUT) == 128 + signal.SIGTERM


@pytest.mark.parametrize(("ttl", "number"), [(3600, signal.SIGKILL), (8, signal.SIGSTOP)], ids=["killed", "stopped"])
def test_the_command_does_not_outlive_the_holder(member, ttl, number):
    with running(command(member, "lock", f"--ttl={ttl}", "job", *IGNORES_SIGTERM)) as holder:
        child = child_of(holder)
        holder.send_signal(number)
        wait_for("the command to be killed", lambda: not is_alive(child))


def test_a_command_that_cannot_run_is_reported_and_unlocks(member):
    for program, cause in (("/dev/null", "permission denied"), ("./absent", "no such file"), ("absent", r"not found in \$PATH")):
        with running(command(member, "lock", "job", program)) as holder:
            read_until(holder.stdout, cause)
            assert holder.wait(TIMEOUT) == 1 and ctl(member, "get", "job/", "--prefix") == ""


def test_an_interactive_command_has_the_terminal_and_job_control(member):
    script = "echo ready:$$; while read a; do echo got:$a; done"
    line = shlex.join(command(member, "lock", "--ttl=3600", "job", "--", "sh", "-c", script))
    shell, fd = pty.fork()
    if shell == 0:
        os.execvpe("bash", ["bash", "--norc", "--noediting", "+o", "history"], {"PATH": os.defpath, "PS1": "status:$? "})
    with open(fd, "r+b", buffering=0) as terminal:
        for pipe in ("", " | cat"):
            for typed, shown in (
                (f"{line}{pipe}\n", r"ready:\d"),
                ("one\n", "got:one"),
                ("\x1a", "status:148"),
                ("fg\ntwo\n", "got:two"),
                ("\x03", r"exit status 130[\s\S]*status:\d"),
            ):
                terminal.write(typed.encode())
                read_until(terminal, shown)
    os.waitpid(shell, 0)


def test_holders_waiters_and_observers_survive_restarts(cluster):
    with running(command(cluster, "elect", "boss", "first")) as first, running(command(cluster, "elect", "-l", "boss")) as observer:
        read_until(first.stdout, "first\n")
        read_until(observer.stdout, "first\n")
        with running(command(cluster, "elect", "boss", "second")) as second:
            wait_for("the second candidate", lambda: "second" in ctl(cluster, "get", "boss/", "--prefix"))
            queue = ctl(cluster, "get", "boss/", "--prefix", "--sort-by=CREATE")
            for member in cluster:
                member.stop()
                cluster.start()
            assert ctl(cluster, "get", "boss/", "--prefix", "--sort-by=CREATE") == queue
            first.terminate()
            assert first.wait(TIMEOUT) == 0
            read_until(second.stdout, "second\n")
            read_until(observer.stdout, "second\n")


def test_renewals_skip_a_frozen_follower(cluster):
    follower = cluster.followers()[0]
    lease = ctl(cluster, "lease", "grant", "9").split()[1]
    with running(command(cluster, "lease", "keep-alive", lease)) as keeper:
        for renewal in range(7):
            read_until(keeper.stdout, "keepalived")
            if renewal == 3:  # by now it is connected to all members
                follower.send_signal(signal.SIGSTOP)


def test_calls_go_from_a_learner_to_a_voter(member, work):
    learner = Member(work, "learner")
    learner.initial_cluster += "," + member.initial_cluster
    wait_for("the addition", lambda: member.call("cluster/member/add", {"peerURLs": [learner.peer_url], "isLearner": True}))
    learner.spawn("--initial-cluster-state=existing")
    wait_for("the learner", lambda: "learner" in learner.request("POST", "/v3/kv/put", {"key": b64("key")}).text)
    both = f"{learner.url},{member.url}"
    for _ in range(10):
        ctl(both, "put", "key", "value")
        assert ctl(both, "get", "key", "--stream") == "key\nvalue\n"
        with running(command(both, "watch", "key", "--rev=1")) as watch:
            read_until(watch.stdout, "value")
    assert member.call("kv/range", {"key": b64("key")})["kvs"][0]["version"] == "10"
    with running(command(learner, "put", "key", "value")) as put:
        read_until(put.stdout, "not supported for learner")


def test_streams_authenticate_again(work):
    member = Member(work, flags=["--bcrypt-cost=4"]).start()
    user = f"root:{secrets.token_hex(8)}"
    for line in (f"user add {user}", "user grant-role root root", "auth enable"):
        ctl(member, *line.split())
    root = (member, "--user", user)
    lease = ctl(*root, "lease", "grant", "9").split()[1]
    ctl(*root, "put", "key", "before", "--lease", lease)
    with running(command(*root, "lease", "keep-alive", lease)) as keeper, running(command(*root, "watch", "key", "--rev=1")) as watch:
        read_until(keeper.stdout, "keepalived")
        read_until(watch.stdout, "before")
        for line in ("auth disable", "auth enable"):  # invalidates all tokens
            ctl(*root, *line.split())
        member.kill()
        member.start()
        ctl(*root, "put", "key", "after", "--lease", lease)
        assert "before" not in read_until(watch.stdout, "after").string
        for _ in range(2):
            read_until(keeper.stdout, "keepalived")


def test_a_quiet_watch_resumes_after_a_compaction(member):
    with running(command(member, "watch", "quiet")) as watch:
        wait_for("the watch", lambda: watch_responses(member))
        for _ in range(3):
            ctl(member, "put", "other", "value")
        ctl(member, "compaction", "4")
        sent = watch_responses(member)
        wait_for("progress notifications", lambda: watch_responses(member) >= sent + 2)
        watch.send_signal(signal.SIGSTOP)
        member.kill()
        member.start()
        ctl(member, "put", "quiet", "written while disconnected")
        watch.send_signal(signal.SIGCONT)
        assert "progress" not in read_until(watch.stdout, "written while disconnected").string


def test_locks_and_mirrors_respect_the_namespace_of_a_proxy(member):
    address = f"127.0.0.1:{free_port()}"
    with running([programs.FAIRLEAD, "grpc-proxy", "start", "--endpoints", member.url, "--listen-addr", address, "--namespace", "team/"]):
        assert ctl(address, "lock", "job", "--", *command(member, "get", "", "--prefix")).startswith("team/job/")
        ctl(member, "put", "shop/color", "red")
        with running(command(member, "make-mirror", "--prefix=shop/", address)):
            wait_for("the copy", lambda: ctl(member, "get", "team/shop/color"))


def test_a_restarted_mirror_warns_that_deleted_keys_remain(member):
    for key in "shop/new", "copy/deleted":
        ctl(member, "put", key, "value")
    with running(command(member, "make-mirror", "--prefix=shop/", "--dest-prefix=copy/", member.url)) as mirror:
        read_until(mirror.stdout, "the destination already has 1 key")


def test_a_mirror_into_its_own_source_is_rejected(member):
    ctl(member, "put", "shop/shop/color", "red")
    alias = member.address
    for words in ([member.url], [alias], [alias, "--dest-prefix=shop/copy/"], [alias, "--rev=2"], [member.url, "--no-dest-prefix"]):
        with running(command(member, "make-mirror", "--prefix=shop/", *words)) as mirror:
            read_until(mirror.stdout, "the destination is the source")
    assert member.call("kv/range", {"key": b64("key")})["header"]["revision"] == "2"
    with running(command(member, "make-mirror", "--prefix=shop/", "--dest-prefix=copy/", member.url)):
        wait_for("the copy", lambda: ctl(member, "get", "copy/shop/color"))
