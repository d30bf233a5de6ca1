"""Runs the native programs together with those of build/cross under qemu-user. Use ./dev test cross."""

import os
import re
import secrets
import shutil

import pytest
from harness import ROOT, Cluster, Member, b64, programs, run, wait_for

EMULATOR = os.environ["FAIRLEAD_EMULATOR"].split()
PREFIXES = {"native": [], "emulated": list(EMULATOR)}
DIRECTORIES = {"native": programs.BIN, "emulated": ROOT / "build/cross/static"}
# Many arm64 kernels use 64 KiB pages. qemu's option for that maps shared libraries incorrectly, and was removed in version 9.
if EMULATOR[0] == "qemu-aarch64" and re.search(r"version [78]\.", run(EMULATOR[0], "--version").stdout):
    PREFIXES["emulated"] += ["-p", "65536"]
both_directions = pytest.mark.parametrize(("first", "second"), [("native", "emulated"), ("emulated", "native")])


def run_on(side, name, *arguments):
    return run(*PREFIXES[side], DIRECTORIES[side] / name, *arguments).stdout


def move_to(side, member):
    member.prefix, member.program = PREFIXES[side], DIRECTORIES[side] / "fairlead"
    return member


def write(member, prefix):
    """Writes every kind of state. Key order depends on bytes above 127, and the value sizes reach each loop of the CRC."""
    lease = member.call("lease/grant", {"TTL": 3600})["ID"]
    for size, suffix in enumerate((b"\x00", b"a", b"\x7f", b"\x80", b"\xff") * 3):
        member.call("kv/put", {"key": b64(prefix.encode() + suffix), "value": b64(secrets.token_bytes(2**size + 1)), "lease": lease})
    member.ctl("del", prefix + "a")
    member.ctl("role", "add", prefix)
    wait_for("a v2 write", lambda: member.request("PUT", f"/v2/keys/{prefix}", form={"value": "grün"}).check())


def contents(member):
    return (
        member.call("kv/range", {"key": b64("\0"), "range_end": b64("\0")})["kvs"],
        member.call("maintenance/hashkv")["hash"],
        sorted(lease["ID"] for lease in member.call("lease/leases")["leases"]),
        member.call("auth/role/list")["roles"],
        member.request("GET", "/v2/keys/?quorum=true&sorted=true").check().json(),
    )


def test_version_names_the_architecture():
    assert {re.search(r"linux/(\w+)", run_on(side, "fairlead", "--version"))[1] for side in PREFIXES} == {"amd64", "arm64"}


@pytest.mark.parametrize("seed", range(1, 51))
def test_simulator_hash_is_the_same(seed):
    commands = [programs.BIN / "fairlead-sim"], [*EMULATOR, ROOT / "build/cross/bin/fairlead-sim"]
    native, emulated = (re.search(r"hash \w{16}", run(*command, "--seed", seed, timeout=1800).stdout)[0] for command in commands)
    assert native == emulated


@both_directions
def test_data_directory_and_snapshot_move(work, first, second):
    member = move_to(first, Member(work)).start()
    write(member, "in-segments")
    write(member.restart(), "in-the-log")
    expected = contents(member)
    run_on(first, "fairleadctl", *member.client_flags(), "snapshot", "save", work / "snapshot")
    member.kill()
    assert contents(move_to(second, member).start()) == expected
    assert member.stop() == 0

    shutil.rmtree(member.data)
    run_on(
        second,
        "fairleadctl",
        "snapshot",
        "restore",
        work / "snapshot",
        "--data-dir",
        member.data,
        "--initial-cluster",
        member.initial_cluster,
        "--initial-advertise-peer-urls",
        member.peer_url,
    )
    assert contents(member.start()) == expected


@both_directions
def test_mixed_cluster_replicates_and_sends_snapshots(work, pki, first, second):
    cluster = Cluster(
        work,
        peer_tls=pki.issue("peer"),
        flags=["--snapshot-catchup-entries=1", "--fairlead-checkpoint-tail=1MiB", "--fairlead-log-segment=1MiB"],
    )
    for member, side in zip(cluster, (first, first, second), strict=True):
        move_to(side, member)
    cluster.start()
    for leader in (cluster[2], cluster[0]):
        cluster.ctl("move-leader", f"{int(leader.status()['header']['member_id']):x}")
        for member in cluster:
            write(member, leader.name + member.name)

    cluster[2].kill()
    write(cluster[0], "missed")
    for _ in range(80):  # This fills several log segments, so the leader truncates its log.
        cluster[0].put("large", secrets.token_bytes(100_000))
    cluster.start()
    assert contents(cluster[0]) == contents(cluster[1]) == contents(cluster[2])
    assert cluster[2].metrics()["fairlead_snapshots_installed_total"] >= 1
