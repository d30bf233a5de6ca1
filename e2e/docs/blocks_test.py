"""What blocks.py must find: a command that fails, a line that is missing, an order that is wrong, a mark without a block."""
import concurrent.futures
import os
import pathlib
import subprocess
import tempfile

import blocks
import pytest

MARK = "<!-- tested -->\n"


def one(commands, expected=()):
    return blocks.check([(commands, list(expected))])[0]


def one_docker(commands):
    return blocks.check([(commands, [])], docker=True)[0]


def test_only_marked_blocks():
    text = "```sh\nexit 1\n```\n" + MARK + "```sh\ntrue\n```\n\n```text\nfine\n```\n"
    assert blocks.blocks_of(text) == [([("true\n", ["fine"])], False)]


def test_every_block_needs_a_mark():
    with pytest.raises(ValueError, match="no test runs the block 'exit 1'"):
        blocks.blocks_of("```sh\nexit 1\n```\n", every=True)


def test_a_block_that_another_test_runs():
    assert blocks.blocks_of("<!-- tested by dev -->\n```sh\nexit 1\n```\n", every=True) == []
    with pytest.raises(ValueError, match=r"there is no gone\.sh"):
        blocks.blocks_of("<!-- tested by gone.sh -->\n```sh\nexit 1\n```\n")


def test_blocks_that_share_a_shell():
    text = MARK + "```sh\nx=1\n```\nwords\n<!-- tested: continued -->\n```sh\necho $x\n```\n```text\n1\n```\n"
    ((shell, docker),) = blocks.blocks_of(text)
    assert not docker
    assert blocks.check(shell) == [None, None]


def test_the_block_that_fails_is_named():
    first, second = blocks.check([("true\n", []), ("false\n", []), ("true\n", [])])
    assert first is None
    assert "exit code 1" in second


def test_a_mark_without_a_block():
    with pytest.raises(ValueError):
        blocks.blocks_of(MARK + "words\n```sh\ntrue\n```\n")


def test_lines_in_order():
    assert blocks.missing_line(["a", "b"], "x\na\ny\nb\n") is None
    assert blocks.missing_line(["a", "b"], "b\na\n") == "b"


def test_dots_stand_for_any_text_in_a_line():
    assert blocks.missing_line(["lease ... TTL(60s)"], "lease 1a2b TTL(60s)\n") is None
    for output in ("lease 1a2b TTL(61s)\n", "a lease 1 TTL(60s)\n", "lease 1\n TTL(60s)\n"):
        assert blocks.missing_line(["lease ... TTL(60s)"], output) is not None


def test_a_good_block():
    assert one("echo hello >/tmp/word\ncat /tmp/word\n", ["hello"]) is None


def test_a_failing_command_in_the_middle():
    assert "exit code 1" in one("false\necho fine\n", ["fine"])


def test_a_missing_line():
    assert "'bye'" in one("echo hello\n", ["bye"])


def test_a_process_left_in_the_background_is_ended():
    assert one("sleep 1000 &\necho fine\n", ["fine"]) is None


def test_a_block_without_an_end_is_named(monkeypatch):
    monkeypatch.setattr(blocks, "SECONDS_MAX", 5)
    results = blocks.check([("true\n", []), ("until false; do sleep 0.2; done\n", [])])
    assert "no end after 5 s" in results[-1]


def test_a_reset_of_one_docker_leaves_the_other():
    def docker(folder, *arguments):
        env = {**os.environ, "FAIRLEAD_DOCKER": str(folder)}
        subprocess.run([blocks.ROOT / "e2e/docs/docker/docker", *arguments], check=True, env=env, stdout=subprocess.DEVNULL)

    with tempfile.TemporaryDirectory(prefix="fairlead-docker.") as work:
        ours, other = pathlib.Path(work, "ours"), pathlib.Path(work, "other")
        docker(ours, "volume", "create", "data")
        docker(other, "ps")
        docker(other, "end-of-test")
        alive = list(ours.rglob("alive"))  # without it Podman takes all containers for stopped ones
        docker(ours, "end-of-test")
    assert alive


def test_networks_of_two_dockers():
    commands = "docker network create one\nsleep 1\ndocker network inspect one\n"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        results = list(pool.map(lambda _: one_docker(commands), range(2)))
    assert results == [None, None]
