"""Every suite belongs to a tier of e2e/testing.md, and ./dev nightly and .ci/run select and count their parts correctly."""

import re
import shutil

import pytest
from harness import ROOT
from sample_project import PARTS, create_project, run

TIERS = ("first run", "gate", "daily", "release")


@pytest.fixture
def tree(work):
    return create_project(work)


def commands_in_table(*tiers):
    """Returns the commands in these rows of the table of tiers, each cut to two words."""
    rows = dict(re.findall(rf"^\| ({'|'.join(TIERS)}) \|.*\|([^|]*)\|$", (ROOT / "e2e/testing.md").read_text(), re.M))
    return {suite_of(command) for tier in tiers for command in re.findall("`([^`]*)`", rows[tier])}


def suite_of(command):
    return " ".join(command.split()[:2])


def test_every_suite_is_in_a_tier(tree):
    suites, verb = set(), ""
    for indent, word, rest in re.findall(r"^( {2}| {6})([a-z][\w-]*)( [a-z][\w-]*)?", run(tree, "./dev help").stdout, re.M):
        verb = word if len(indent) == 2 else verb
        if verb in ("test", "e2e", "sim"):
            suites.add(word + rest if len(indent) == 2 else f"{verb} {word}")
    suites -= {"test", "sim", "e2e kube"}  # The last one only starts Kubernetes.
    assert {"test unit", "test fresh", "e2e operator", "sim planted"} <= suites
    assert not suites - commands_in_table(*TIERS)


def test_the_table_has_what_the_scripts_run():
    steps = re.findall(r"^step \S+ (.*)$", (ROOT / ".ci/run").read_text(), re.M)
    assert "test" in steps and not set(map(suite_of, steps)) - {"test"} - commands_in_table("gate")
    for name, (tier, command) in PARTS.items():
        assert suite_of(command) in commands_in_table("daily", tier), name


def test_every_folder_of_tests_is_run_by_a_script():
    scripts = "".join(path.read_text() for path in (*ROOT.glob("tools/dev/*.sh"), *ROOT.glob("e2e/*/run.sh")))
    folders = {path.relative_to(ROOT).parts[1] for path in ROOT.glob("e2e/**/*_test.*")}
    assert "cluster" in folders
    assert not [folder for folder in folders if not re.search(rf"^[^#\n]*e2e/{folder}(?![\w-])", scripts, re.M)]


def test_the_table_of_paths_names_only_parts_and_groups():
    text = (ROOT / "tools/dev/parts.sh").read_text()
    groups = set(re.findall(r"(?:daily|release) +(@\w+)", text))
    named = {name for names in re.findall(r'^  ".* = (.*)"$', text, re.M) for name in names.split()}
    assert named and not named - groups - PARTS.keys()


@pytest.fixture
def clone(tree):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    result = run(
        tree,
        """mkdir -p docs operator e2e/v2 && echo text >operator/a.cc && echo /build >.gitignore
        git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm first""",
    )
    assert result.returncode == 0, result
    return tree


def output_of(tree, script):
    result = run(tree, script)
    assert result.returncode == 0, result
    return result.stdout


def test_the_daily_tier_is_a_part_of_the_release_tier(tree):
    assert output_of(tree, "./dev nightly --list").split() == list(PARTS)
    daily = output_of(tree, "./dev nightly --daily --list").split()
    assert "planted" in daily and daily == [name for name, (tier, _) in PARTS.items() if tier == "daily"]


@pytest.mark.parametrize(
    ("change", "options", "expected"),
    [
        ("true", "", []),
        ("touch 'e2e/v2/new file.go'", "", ["test", "v2", "v2-clients", "v2-reference"]),
        ("touch e2e/v2/a.go", "--daily", ["test", "v2", "v2-clients"]),
        ("touch e2e/v2/a.go", "v2 asan", ["v2"]),
        ("touch CHANGELOG.md unknown.txt", "", list(PARTS)),
        ("git mv src/code.cc docs/code.md", "", list(PARTS)),
        ("rm operator/a.cc", "smoke asan seeds", ["asan", "smoke"]),
    ],
)
def test_since_selects_the_parts_that_a_change_can_affect(clone, change, options, expected):
    assert output_of(clone, f"{change}; ./dev nightly --since=HEAD --list {options}").split() == expected


def fake_dev(tree, script):
    """Replaces ./dev with a script that records its arguments in build/calls."""
    (tree / "dev").write_text(f'#!/bin/bash\nmkdir -p build; echo "$*" >>build/calls\n{script}\n')


def test_resume_repeats_only_the_parts_that_did_not_pass_on_these_sources(clone):
    def parts_run(options):
        script = f". tools/dev/common.sh; . tools/dev/nightly.sh; begin_run nightly; rm -f build/calls; verb_nightly {options}"
        result = run(clone, script)
        return (clone / "build/calls").read_text().splitlines(), result.returncode

    # The second part fails after it has printed a clean score.
    fake_dev(clone, 'echo "1 passed, 0 failed"; [ "$2" != swap ] || [ -e build/fixed ]')
    assert parts_run("upgrade swap") == (["test upgrade", "test swap"], 1)
    (clone / "build/fixed").touch()
    assert parts_run("upgrade swap --resume") == (["test swap"], 0)
    assert parts_run("upgrade swap") == (["test upgrade", "test swap"], 0)
    (clone / "operator/a.cc").write_text("changed")
    assert parts_run("upgrade swap --resume") == (["test upgrade", "test swap"], 0)


@pytest.mark.parametrize(("failing", "stops"), [("fmt", True), ("tidy", False)])
def test_the_gate_stops_early_only_for_formatting(tree, failing, stops):
    shutil.copytree(ROOT / ".ci", tree / ".ci")
    fake_dev(tree, f'[ "$1" = fmt ] || echo "1 passed, 0 failed"; [ "$1" != {failing} ]')
    result = run(tree, ".ci/run")
    assert result.returncode == 1 and result.stdout.endswith(" passed, 1 failed\n"), result
    assert ((tree / "build/calls").read_text() == "fmt --check\n") == stops
