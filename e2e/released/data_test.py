"""Checks that the current build reads the data of earlier releases and can write to it."""

import gzip
import json
import secrets

import pytest
from content import content, root_token, same_everywhere
from harness import ROOT, Member, fairleadctl, programs, run
from make import put

# The data directories contain fixed ports.
pytestmark = pytest.mark.usefixtures("private_network")


@pytest.fixture(params=programs.RELEASES)
def release(request):
    return ROOT / "e2e/released" / request.param


def unpack(release, name, work):
    """Extracts the data directories and returns the content that the release reported for them."""
    run("tar", "-C", work, "-xzf", release / f"{name}.tar.gz")
    return json.loads((release / f"{name}.json").read_text())


@pytest.mark.parametrize("name", ["log", "checkpoint"])
def test_one_member(release, name, work):
    expected = unpack(release, name, work)
    member = Member(work, name, port=2379, peer_port=2380).start()
    assert content(member.url) == expected
    member.put("/later", "written by a later build")
    found = content(member.url)  # Computing the hash writes a checkpoint, which the restart then reads.
    assert [line for line in found["keys"] if not line.startswith("/later ")] == expected["keys"]
    assert len(found["keys"]) == len(expected["keys"]) + 1
    assert member.stop() == 0
    assert content(member.start().url) == found


def test_three_members_with_users(release, work):
    expected, secret = unpack(release, "three", work), secrets.token_bytes(32)
    (work / "secret").write_bytes(secret)
    flag = f"--auth-token=jwt,priv-key={work}/secret,sign-method=HS256"
    members = [Member(work, f"m{i}", port=2379 + 10 * i, peer_port=2380 + 10 * i).spawn(flag) for i in (1, 2, 3)]
    urls = [member.ready().url for member in members]
    token = root_token(urls[0], secret)
    assert same_everywhere(urls, token) == expected
    put(urls[1], "/later", "written by a later build", token=token)
    assert "/later" in str(same_everywhere(urls, token)["keys"])


def test_public_snapshot(release, work):
    expected = json.loads((release / "checkpoint.json").read_text())  # The snapshot was taken from this member.
    (work / "snapshot.db").write_bytes(gzip.decompress((release / "snapshot.db.gz").read_bytes()))
    member = Member(work, "restored")
    fairleadctl(
        "snapshot",
        "restore",
        work / "snapshot.db",
        "--data-dir",
        member.data,
        "--name",
        member.name,
        "--initial-cluster",
        member.initial_cluster,
        "--initial-advertise-peer-urls",
        member.peer_url,
    )
    found = content(member.start().url)
    for key in ("revision", "compacted", "hash", "keys", "history", "leases", "rights"):  # A restore resets members and alarms.
        assert found[key] == expected[key], key
