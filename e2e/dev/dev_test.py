"""Tests ./dev and the CMake helpers on a minimal project. Installs nothing."""

import concurrent.futures
import fcntl
import os
import re
import shutil

import pytest
from harness import ROOT, Process, is_alive
from sample_project import PARTS, USER, USES_APT, create_project, error_of, run


@pytest.fixture
def tree(work):
    return create_project(work)


def run_concurrently(tree, script, count):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        for result in pool.map(lambda _: run(tree, script), range(count)):
            assert result.returncode == 0, result


def test_concurrent_builds_compile_once_and_keep_their_logs(tree):
    run_concurrently(tree, "./dev build small", 4)
    logs = [log.read_text() for log in tree.glob("build/log/*/compile-build.log")]
    assert len(logs) == 4 and sum("Linking" in log for log in logs) == 1, logs
    assert run(tree, "build/bin/small").returncode == 7


def test_a_failed_build_prints_its_first_error_on_stderr(tree):
    (tree / "src/code.cc").write_text("".join(f"int f{i}() {{ return undeclared_{i}_; }}\n" for i in range(50)))
    assert "undeclared_0_" in error_of(tree, "./dev build small >/dev/null")
    (tree / "src/code.cc").write_text("int code() { return 8; }\n")
    assert run(tree, "./dev build small; build/bin/small").returncode == 8


def test_a_copied_checkout_builds_its_own_sources(tree, module_work):
    copy = create_project(module_work)
    assert run(tree, f"./dev build small; cp -a build {copy}").returncode == 0
    (copy / "src/code.cc").write_text("int code() { return 9; }\n")
    assert run(copy, "./dev build small; build/bin/small").returncode == 9


def test_unmet_requirements_and_typos_are_reported_before_the_build(tree):
    for command, message in (
        ("test upgrade", "needs a git clone"),
        ("image --dockerfile", "needs root"),
        ("nightly seeds smoke", "needs root"),
        ("nightly sedes", "'sedes'"),
        ("nightly --dayly", "unknown option '--dayly'"),
        ("nightly --daily asan", "cannot be combined"),
        ("nightly --since", "needs a commit"),
        ("nightly --since HEAD", "needs a git clone"),
        ("test uint", "is unknown"),
        ("test --seconds soon", "whole number"),
    ):
        assert message in error_of(tree, f"./dev {command}"), command
    assert "apt, conda, system" in error_of(tree, "FAIRLEAD_TOOLCHAIN=mamba ./dev build")
    assert not (tree / "build/build.ninja").exists()


@pytest.mark.parametrize(
    ("apt", "uid", "missing", "conda", "expected"),
    [
        (True, 0, "g++", True, "apt"),
        (True, 1, "", True, "apt"),
        (True, 1, "g++", True, "conda"),
        (True, 1, "g++", False, "apt"),
        (False, 0, "g++", True, "conda"),
        (False, 1, "g++", False, "system"),
    ],
)
def test_toolchain_is_chosen(tree, apt, uid, missing, conda, expected):
    result = run(
        tree,
        f""". tools/dev/common.sh; . tools/dev/setup.sh; FAIRLEAD_TOOLCHAIN=
        has_apt() (({apt:d})); has_conda() (({conda:d})); id() (echo {uid}); missing_packages() (echo {missing})
        choose_toolchain; echo $FAIRLEAD_TOOLCHAIN""",
    )
    assert result.stdout.strip() == expected, result


@pytest.mark.skipif(not USES_APT, reason="the toolchain is not from apt")
def test_missing_packages_are_reported_before_the_build(tree):
    with (tree / "tools/dev/requirements.sh").open("a") as file:
        file.write("requirement_groups[build]+=' absent-package'\n")
    assert "install --no-install-recommends absent-package\n" in error_of(tree, "FAIRLEAD_TOOLCHAIN=apt ./dev build")
    assert not (tree / "build/build.ninja").exists()


def test_the_quickstart_requires_only_the_build_and_every_suite_is_declared(tree):
    def requirements(command):
        result = run(tree, f". tools/dev/common.sh; . tools/dev/requirements.sh; set -u; expand_requirements $(requirements_of {command})")
        assert result.returncode == 0 and result.stdout, (command, result)
        return set(result.stdout.split())

    assert requirements("test") == requirements("demo --local") == requirements("setup --build")
    assert [item for item in requirements("test") if item.startswith("+")] == ["+node"]
    assert {"etcd-client", "dpkg-dev"} <= requirements("test all")
    suites = re.findall(r"^ {6}([a-z][\w-]+)", "".join(re.findall(r"^  test.*\n(?:   .*\n)*", run(tree, "./dev help").stdout, re.M)), re.M)
    parts = [command for _, command in PARTS.values()]
    assert {"unit", "interop", "upgrade"} <= set(suites)
    assert len(parts) == len(run(tree, "./dev nightly --list").stdout.split()) > 0
    for command in [f"test {suite}" for suite in suites] + parts:
        requirements(command)


APT_LOCKS = {"lists": "var/lib/apt/lists/lock", "archives": "var/cache/apt/archives/lock", "dpkg": "var/lib/dpkg/lock-frontend"}
PRIVATE_APT = """
mkdir -p source/sample/DEBIAN system/{etc/apt/{apt.conf,preferences}.d,var/{{lib/apt/lists,cache/apt/archives}/partial,lib/dpkg,log/apt}}
touch system/var/lib/dpkg/status system/var/{lib/apt/lists/lock,cache/apt/archives/lock,lib/dpkg/lock-frontend} source/sample/sample-file
echo "deb [trusted=yes] copy:$root/source ./" >system/etc/apt/sources.list
echo "Dir \\"$root/system\\"; DPkg::Options { --root=$root/system; --log=/dev/null; --force-not-root; --force-bad-path; };" >apt.conf
cd source
printf 'Package: sample\\nVersion: 1\\nArchitecture: all\\nMaintainer: none\\nDescription: none\\n' | tee Packages >sample/DEBIAN/control
dpkg-deb --build sample
printf 'Filename: sample.deb\\nSize: %s\\nSHA256: %.64s\\n' "$(stat -c %s sample.deb)" "$(sha256sum sample.deb)" >>Packages
"""
USE_PRIVATE_APT = "export APT_CONFIG=$root/apt.conf; . tools/dev/common.sh; . tools/dev/setup.sh; apt_policy=$root/policy-rc.d; "


@pytest.fixture
def apt_system(tree):
    """A root directory for apt and dpkg. Its only source has the package `sample`, which contains /sample-file."""
    if not USES_APT:
        pytest.skip("the toolchain is not from apt")
    result = run(tree, PRIVATE_APT)
    assert result.returncode == 0, result
    return tree / "system"


@pytest.mark.parametrize(
    ("lock", "command"),
    [*((lock, "install_packages") for lock in APT_LOCKS), ("lists", "unpack_packages $root/system/unpacked")],
    ids=[*APT_LOCKS, "unpack"],
)
def test_a_lock_of_apt_is_waited_for(tree, apt_system, lock, command):
    script = f"{USE_PRIVATE_APT} {command} sample"
    with (apt_system / APT_LOCKS[lock]).open("w") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        error = error_of(tree, f"FAIRLEAD_APT_WAIT=0; {script}")
        assert f"still locked after 0 s: {file.name}" in error and "network" not in error
        assert not (tree / "policy-rc.d").exists()
        env = {"HOME": tree, "TMPDIR": tree, "root": tree, "FAIRLEAD_LOG_DIR": tree, "FAIRLEAD_CACHE": tree}
        process = Process(tree / "waiting.log", "bash", "-ec", script, cwd=tree, user=USER, env=env).spawn()
        message = f"waiting up to 900 s for apt's lock {file.name}. It is held by process {os.getpid()}"
        process.wait_until("the message", lambda: any(message in log.read_text() for log in tree.glob("*.log")))
    assert process.wait() == 0 and list(apt_system.rglob("sample-file"))


def test_other_errors_of_apt_are_reported_at_once(tree, apt_system):
    assert "Unable to locate package absent" in error_of(tree, f"{USE_PRIVATE_APT} install_packages absent")


DEBIAN_12 = {"g++": "4:12.2.0-3", "nlohmann-json3-dev": "3.11.2-2", "libssl-dev": "3.0.17-1~deb12u2", "nodejs": "18.19.0+dfsg-6"}
UBUNTU_22 = {"g++": "4:11.2.0-1ubuntu1", "nlohmann-json3-dev": "3.10.5-2", "libssl-dev": "3.0.2-0ubuntu1", "nodejs": "12.22.9~dfsg-1"}
TOO_OLD = "too old.*: g[+]+ 11.2.0 [(]needs 12[)], nodejs 12.22.9 [(]needs 18[)], nlohmann-json3-dev 3.10.5 [(]needs 3.11[)]\n"


def prepare_build(tree, versions, script):
    """Prepares a build as root, on a system without any packages whose source offers these versions."""
    entries = (f"Package: {name}\nVersion: {version}\nArchitecture: all\nFilename: none\nSize: 1\n" for name, version in versions.items())
    (tree / "source/Packages").write_text("\n".join(entries))
    fakes = "id() (echo 0); installed_version() (:); setup_packages() (echo installing from $FAIRLEAD_TOOLCHAIN; exit 1)"
    return run(tree, f"{USE_PRIVATE_APT} {fakes}; {script}; prepare build")


@pytest.mark.parametrize(("versions", "expected"), [(DEBIAN_12, "apt"), (UBUNTU_22, "conda"), ({}, "apt")])
def test_conda_replaces_packages_that_are_too_old(tree, apt_system, versions, expected):
    result = prepare_build(tree, versions, "has_conda() (true)")
    assert f"installing from {expected}\n" in result.stdout, result
    assert bool(re.search(TOO_OLD, result.stdout)) == (expected == "conda")


@pytest.mark.parametrize(
    ("script", "advice"),
    [("has_conda() (false)", "install micromamba"), ("has_conda() (true); FAIRLEAD_TOOLCHAIN=apt", "  run this command again")],
)
def test_packages_that_are_too_old_are_reported_before_any_installation(tree, apt_system, script, advice):
    result = prepare_build(tree, UBUNTU_22, script)
    assert re.search(TOO_OLD, result.stderr) and advice in result.stderr and "FAIRLEAD_TOOLCHAIN=conda" in result.stderr, result
    assert result.returncode == 1 and "installing" not in result.stdout


@pytest.mark.parametrize(("cpus", "counts"), [(2, ["2"]), (3, ["2", "0"])])
def test_the_io_threads_suite_sets_the_count(tree, cpus, counts):
    for suite in ("cluster", "replication"):
        (tree / "e2e" / suite).mkdir()
        (tree / "e2e" / suite / f"{suite}_test.py").write_text(
            "from harness import run\ndef test_it():\n    run('sh', '-c', 'echo $ETCD_FAIRLEAD_IO_THREADS >>counts')\n"
        )
    run(tree, f". tools/dev/common.sh; . tools/dev/test.sh; nproc() (echo {cpus}); io_threads_jobs; run_jobs 1")
    assert (tree / "counts").read_text().split() == [count for count in counts for _ in range(2)]


def test_release_notes_need_the_right_tag_and_a_changelog(tree):
    shutil.copytree(ROOT / ".ci", tree / ".ci")
    for name, text in {
        "base/version.h": 'kFairleadVersion = "1.2.3";\n',
        "charts/a/Chart.yaml": "version: 1.2.3\n",
        "CHANGELOG.md": "# Changelog\n\n## 1.2.30\n\nLater.\n\n## 1.2.3\n\n### Added\n\nThis.\n\n## 1.2.2\n\nEarlier.\n",
    }.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)
    assert run(tree, ".ci/release_notes.sh v1.2.3").stdout == "### Added\n\nThis.\n"
    assert "must be v1.2.3" in error_of(tree, ".ci/release_notes.sh v1.2.30")
    (tree / "CHANGELOG.md").write_text("## 1.2.3\n\n## 1.2.2\n\nEarlier.\n")
    assert "has no text" in error_of(tree, ".ci/release_notes.sh v1.2.3")
    (tree / "charts/a/Chart.yaml").write_text("version: 1.2.2\n")
    assert "Chart.yaml" in error_of(tree, ".ci/release_notes.sh v1.2.3")


def test_setup_leaves_nothing_in_the_checkout(tree):
    assert run(tree, "./dev setup --build").returncode == 0 and not (tree / "build").exists()


def test_a_cache_entry_is_created_once_and_never_partly(tree):
    once = ". tools/dev/common.sh; once $root/entry entry sh -ec "
    assert "disk full" in error_of(tree, once + "'mkdir entry.new; echo disk full; false'") and not (tree / "entry").exists()
    run_concurrently(tree, once + "'echo run >>runs; sleep 0.5; mkdir entry.new'; test -d entry", 4)
    assert (tree / "runs").read_text() == "run\n"


def test_failed_cases_and_commands_are_reported_on_stderr(tree):
    begin = ". tools/dev/common.sh; . tools/dev/side_by_side.sh; begin_run test; "
    error = error_of(tree, begin + "job a counted case_failed 'wrong value'; job b echo crashed; run_jobs 2; print_score")
    assert "wrong value" in error and "crashed" in error, error
    assert "exited with code 3" in error_of(tree, begin + "sh -c 'exit 3'; true")


def test_each_cpu_runs_one_cpu_bound_job_while_other_jobs_overlap(tree):
    """The two busy jobs need the waiting one, which is added last, to finish. Each fails if the other holds the CPU."""
    result = run(
        tree,
        """FAIRLEAD_JOBS=1; . tools/dev/common.sh; . tools/dev/side_by_side.sh; begin_run test
        busy() { mkdir cpu && wait_for 60 'the waiting job' test -e started && sleep 1 && rmdir cpu && case_passed busy; }
        waiting() { wait_for 60 'a busy job' test -e cpu && touch started && case_passed waiting; }
        cpu_bound job a counted busy; cpu_bound job b counted busy; job c counted waiting; run_jobs 3; print_score""",
    )
    assert result.stdout.endswith("\n3 passed, 0 failed\n"), result


def test_skipped_unit_tests_are_listed(tree):
    (tree / "report.xml").write_text(
        '<testsuite><testcase name="net_test" status="run"><system-out>'
        "net_test.cc:9: Skipped\nno IPv6\n</system-out></testcase></testsuite>"
    )
    assert "skip  1 of its cases: no IPv6" in run(tree, "python3 tools/dev/ctest_score.py report.xml").stdout


SAMPLE_TESTS = """
import pytest
from harness import Process

@pytest.mark.long
def test_that_passes():
    pass

def test_that_fails(work):
    process = Process(work / "child.log", "sh", "-c", "echo child $$; exec sleep 600").spawn()
    process.wait_for_log("child")
    assert False
"""


def run_sample_tests(tree, arguments):
    (tree / "e2e/sample_test.py").write_text(SAMPLE_TESTS)
    return run(tree, f". tools/dev/common.sh; run_pytest e2e/sample_test.py {arguments}").stdout


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("that-passes", "1 passed, 0 failed"),
        ("--short", "0 passed, 1 failed"),
        ("-n 2", "1 passed, 1 failed"),
        ("passes typo", "no test name contains 'typo'"),
        ("-k typo", "no test was selected"),
    ],
)
def test_python_tests_are_selected_and_counted(tree, arguments, expected):
    assert expected in run_sample_tests(tree, arguments)


def test_a_failed_python_test_shows_logs_and_cleans_up(tree):
    child = re.search(r"\| child (\d+)", run_sample_tests(tree, "fails"))
    assert child and not is_alive(int(child[1]))
    assert not list(tree.glob("fairlead-*")) and not list(tree.rglob("__pycache__"))
