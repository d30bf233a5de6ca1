"""Runs etcd's black-box tests (tests/common) on a server. Each test that passes on the reference etcd must pass there too.

Every top-level test runs in its own process and namespaces, because the tests use fixed ports and may hang or panic.
`./dev test conformance` sets these variables, each with the prefix CONFORMANCE_:

    SUITE, SOURCES   the test program and its package directory
    BIN              the directory with the programs under test, under etcd's names
    BASELINE         the cached results of the reference; if FRESH is not empty, the reference runs again
    LOGS, RESULTS    the directory for logs and the file for results
    RUN              a regular expression that selects tests
"""
import contextlib
import fcntl
import json
import os
import pathlib
import re
import subprocess
import tempfile
import time

from harness import ROOT, Process, programs, run

OUTCOME = re.compile(r"^\s*--- (PASS|FAIL|SKIP): (\S+) \((\d+\.\d+)s\)\s*$", re.MULTILINE)
EXCEPTION = re.compile(r"^\|\s*`(Test[^`]*)`\s*\|\s*(\S[^|]*?)\s*\|\s*$", re.MULTILINE)
EXCEPTIONS_MAX = 3
TEST_SECONDS_MAX = 600
OUT_OF_TIME = "test timed out after"  # The suite has its own limits of a few seconds.
ISOLATE = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-c", 'ip link set lo up && "$@"', "sh"]


def setting(name):
    return os.environ[f"CONFORMANCE_{name}"]


def list_tests(pattern):
    return re.findall(r"^Test.*", run(setting("SUITE"), "-test.list", pattern, cwd=setting("SOURCES")).stdout, re.MULTILINE)


def pytest_generate_tests(metafunc):
    names = []
    if "CONFORMANCE_SUITE" in os.environ:
        names = list_tests(setting("RUN"))
        if metafunc.config.getoption("short"):
            sample = set((ROOT / "e2e/conformance/short.txt").read_text().split())
            assert sample <= set(list_tests(".")), "short.txt names tests that do not exist"
            names = [name for name in names if name in sample]
        assert names, f"no test matches {setting('RUN')}"
    metafunc.parametrize("name", names)


def run_go_test(name, bin_dir, logs, short, alone=False):
    """Returns [PASS | FAIL | SKIP, seconds] for the test and each subtest. A test that misses its own time limit is repeated alone."""
    with open(__file__) as lock, tempfile.TemporaryDirectory(prefix="fairlead-conformance-") as temp:
        fcntl.flock(lock, fcntl.LOCK_EX if alone else fcntl.LOCK_SH)
        env = dict.fromkeys(variable for variable in os.environ if variable.startswith("FAIRLEAD_"))
        env |= {"TMPDIR": temp, "HOME": temp, "PATH": f"/usr/sbin:/sbin:{os.environ['PATH']}",
                "E2E_TEST_MINIMAL": "true" if short else None}
        process = Process(logs / f"{name}.log", "nice", *ISOLATE, setting("SUITE"), "-test.v", "-test.run", f"^{name}$",
                          f"-test.timeout={TEST_SECONDS_MAX}s", "-bin-dir", bin_dir,
                          "-cert-dir", pathlib.Path(setting("SOURCES")).with_name("fixtures"), env=env, cwd=setting("SOURCES"))
        begin = time.monotonic()
        with process.spawn(), contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(TEST_SECONDS_MAX + 30)
    results = {test: [status, float(seconds)] for status, test, seconds in OUTCOME.findall(process.log())}
    if name not in results or process.wait() not in (0, 1):
        results[name] = ["FAIL", time.monotonic() - begin]  # a panic or a hang
    if not alone and results[name][0] == "FAIL" and OUT_OF_TIME in process.log():
        process.log_path.replace(logs / f"{name}.late.log")
        return run_go_test(name, bin_dir, logs, short, alone=True)
    return results


def read_results(path):
    return json.loads(path.read_text()) if path.exists() else {}


def save_results(path, name, results):
    """Replaces the results of one top-level test in a file that parallel workers share."""
    with path.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        others = {test: result for test, result in read_results(path).items() if not is_within(test, name)}
        path.with_suffix(".new").write_text(json.dumps(others | results, indent=0, sort_keys=True))
        path.with_suffix(".new").replace(path)


def is_within(test, parent):
    return f"{test}/".startswith(f"{parent}/")


def regressions(reference, results):
    """Returns the tests that pass only on the reference. A failed subtest also fails its parents, so only the deepest is returned."""
    worse = sorted(n for n, r in reference.items() if r[0] == "PASS" and results.get(n, ["MISSING"])[0] != "PASS")
    ran = [n for n in worse if n in results] or worse
    missing = [n for n in worse if n not in results and not any(n.startswith(other + "/") for other in ran)]
    return sorted(missing + [n for n in ran if not any(other.startswith(n + "/") for other in ran)])


def test_like_etcd(name, short, record_property):
    allowed = dict(EXCEPTION.findall((ROOT / "e2e/conformance/plan.md").read_text()))
    assert len(allowed) <= EXCEPTIONS_MAX, "e2e/conformance/plan.md lists too many exceptions"
    baseline, logs = pathlib.Path(setting("BASELINE")), pathlib.Path(setting("LOGS"))
    if setting("FRESH") or name not in read_results(baseline):
        save_results(baseline, name, run_go_test(name, programs.etcd().parent, logs.with_name("reference"), short))
    reference = {test: result for test, result in read_results(baseline).items() if is_within(test, name)}
    results = run_go_test(name, setting("BIN"), logs, short)
    save_results(pathlib.Path(setting("RESULTS")), name, results)
    record_property("reference", reference[name][0])
    record_property(logs.name, results[name][0])
    if (logs / f"{name}.late.log").exists():
        record_property("repeated", "alone")
    failed = [test for test in regressions(reference, results) if not any(is_within(test, exception) for exception in allowed)]
    assert not failed, "\n".join(f"{results.get(test, ['MISSING'])[0]} {test}" for test in failed)
