"""What a member does when it is stopped or signaled."""

import json
import signal
import socket

import pytest
from harness import Member, Process, b64, fairleadctl, programs, wait_for


def files_of(directory):
    return {path.relative_to(directory): path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@pytest.mark.parametrize("own_wal", [False, True])
def test_a_directory_that_took_the_place_of_its_own_is_left_alone(work, own_wal):
    wal = work / "wal"
    member = Member(work, flags=[f"--wal-dir={wal}"] if own_wal else []).start()
    member.put("key", "saved")
    member.ctl("snapshot", "save", work / "snapshot.db")
    urls = f"--initial-cluster={member.initial_cluster}", f"--initial-advertise-peer-urls={member.peer_url}"
    fairleadctl("snapshot", "restore", work / "snapshot.db", f"--data-dir={work / 'restored'}", f"--name={member.name}", *urls)
    restored = files_of(work / "restored")
    member.put("key", "mistake")

    with member.paused():
        member.data.rename(work / "aside")
        (work / "restored").rename(member.data)
        if own_wal:
            wal.rename(work / "wal-aside")
    member.stop()
    assert files_of(member.data) == restored and not wal.exists()
    assert member.start().get("key") == "saved"

    member.stop()
    member.data, member.flags = work / "aside", [f"--wal-dir={work / 'wal-aside'}"] if own_wal else []
    assert member.start().get("key") == "mistake"


def frozen_http_client(member, path, body=""):
    connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    connection.connect(("127.0.0.1", member.port))
    connection.sendall(f"{'POST' if body else 'GET'} {path} HTTP/1.1\r\nHost: test\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    assert connection.recv(12) == b"HTTP/1.1 200"
    return connection


def test_a_stop_does_not_wait_for_watchers_that_do_not_read(work):
    member = Member(work, flags=["--enable-v2"]).start()
    watcher = Process(work / "watch.log", programs.FAIRLEADCTL, *member.client_flags(), "watch", "key").spawn()
    watch = json.dumps({"create_request": {"key": b64("key")}})
    with frozen_http_client(member, "/v3/watch", watch), frozen_http_client(member, "/v2/keys/key?wait=true&stream=true"):
        wait_for("the watchers", lambda: member.metrics()["etcd_debugging_mvcc_watcher_total"] == 2)
        with watcher.paused():
            for _ in range(30):
                member.put("key", "v" * 500_000)
                member.request("PUT", "/v2/keys/key", form={"value": "v" * 200_000}).check()
            assert member.stop(seconds=15) == 0, "requests that can finish get 20 s"


def test_signals_that_etcd_ignores_do_not_end_a_member(work):
    member = Member(work).start()
    for number in signal.SIGUSR1, signal.SIGUSR2, signal.SIGALRM, signal.SIGVTALRM, signal.SIGPROF, signal.SIGIO, signal.SIGRTMIN + 3:
        member.send_signal(number)
        member.put("key", str(number))
    assert member.stop() == 0


def test_closed_standard_streams_are_not_reused_for_data_files(work):
    member = Member(work, prefix=["sh", "-c", 'exec "$@" <&- >&- 2>&-', "sh"], flags=["--fairlead-audit-log=-"]).start()
    member.put("key", "value")
    wait_for("the failure of the audit log", lambda: member.metrics()["fairlead_audit_write_errors_total"] > 0)
    assert member.restart().get("key") == "value"
