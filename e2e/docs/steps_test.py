"""The harness for the manual must notice a wrong example."""

import concurrent.futures
import subprocess

import pytest
from harness import ROOT, CommandError, run
from podman import docker_shell
from steps import Page, Step

TEXT = """# Title

1. A step in a list:

   <!-- step: greet -->
   ```sh
   # a comment, not a heading
   echo hello
   ```

   The output is:

   ```text
   hello
   ```

<!-- step: silent -->
```sh
true
```

## Another section

```text
This belongs to no step.
```

<!-- tested by dev -->
```sh
./dev help
```

```sh
untested
```
"""


def test_marks_and_output(work):
    (work / "page.md").write_text(TEXT)
    page = Page(work / "page.md")
    assert {name: (step.text, step.output) for name, step in page.steps.items()} == {
        "greet": ("# a comment, not a heading\necho hello\n", ("hello",)),
        "silent": ("true\n", ()),
    }
    assert (page.tested_by, page.unmarked) == (["dev"], ["untested\n"])


def test_a_mark_must_be_directly_above_its_block(work):
    (work / "page.md").write_text("<!-- step: lost -->\nwords\n```sh\ntrue\n```\n")
    with pytest.raises(AssertionError, match="directly above"):
        Page(work / "page.md")


@pytest.mark.parametrize(
    "expected, output, missing",
    [
        (("a", "b"), "x\na\ny\nb\n", None),
        (("a", "b"), "b\na\n", "b"),
        (("lease ... TTL(60s)",), "lease 1a2b TTL(60s)\n", None),
        (("lease ... TTL(60s)",), "lease 1a2b TTL(61s)\n", "lease ... TTL(60s)"),
        (("lease ... TTL(60s)",), "a lease 1 TTL(60s)\n", "lease ... TTL(60s)"),
        (("lease ... TTL(60s)",), "lease 1\n TTL(60s)\n", "lease ... TTL(60s)"),
    ],
)
def test_expected_lines(expected, output, missing):
    assert Step("step", "", expected).missing_line(output) == missing


@pytest.mark.parametrize("commands, error", [("false\necho fine", "exited with 1"), ("false | cat", "exited with 1"), ("echo", "'fine'")])
def test_a_wrong_step_fails(shell, commands, error):
    with pytest.raises(CommandError, match=error):
        shell.run(Step("step", commands, ("fine",)))


def test_a_step_without_an_end_fails(shell):
    with pytest.raises(subprocess.TimeoutExpired):
        shell.run("while true; do sleep 0.1; done", seconds=1)


def test_variables_carry_over_and_only_exported_ones_reach_programs(shell):
    shell.run("plain=1; export exported=2 removed=3; mkdir inner; cd inner")
    shell.run("unset removed")
    assert shell.run("echo $plain ${PWD##*/}; sh -c 'echo ${plain-none} $exported ${removed-none}'") == "1 inner\nnone 2 none\n"


def test_a_reset_of_one_docker_leaves_the_other(work):
    def docker(name, *arguments):
        run(ROOT / "e2e/docs/docker/docker", *arguments, env={"FAIRLEAD_DOCKER": work / name})

    docker("ours", "volume", "create", "data")
    docker("other", "ps")
    docker("other", "end-of-test")
    alive = list((work / "ours").rglob("alive"))  # Without this file, Podman considers all containers stopped.
    docker("ours", "end-of-test")
    assert alive


def test_networks_of_two_dockers(work):
    def create(name):
        (work / name).mkdir()
        with docker_shell(work / name) as shell:
            return shell.run("docker network create one\nsleep 1\ndocker network inspect one")

    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert all('"name": "one"' in output for output in pool.map(create, ["first", "second"]))
