#!/usr/bin/env python3
"""Runs test suites of the v2 API against Fairlead or, with --reference, against etcd. `./dev test v2-clients` gives the paths.

Every test must pass, unless the page of --exceptions lists it for that server. A listed test must not pass.
"""
import argparse
import concurrent.futures
import dataclasses
import functools
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
OURS = "Fairlead"
OUTCOME = re.compile(r"^--- (PASS|FAIL|SKIP): (\S+)", re.MULTILINE)
EXCEPTION = re.compile(r"^\| ([\w.-]+) \| (`[^|]+`) \| ([^|]+) \| [^|]+ \|$", re.MULTILINE)
UNIT_SECONDS_MAX = 400
# Only Debian's Python has the modules of Debian's packages.
UNITTEST = ["/usr/bin/python3", "-B", str(HERE / "run_unittest.py")]
PYTHON_ETCD = ["etcd.tests.integration.test_simple", "etcd.tests.integration.test_ssl", "etcd.tests.test_auth"]
# The references of each suite.
REFERENCES = {"python-etcd": ["3.4", "3.5"], "etcd-3.4": ["3.4"], "etcdctl": ["3.5"], "ctdb": ["3.5"]}
# These have short time limits of their own, which etcd too misses on a busy machine.
REPEATED = {"python-etcd", "etcd-3.4"}
SAMPLE = {"python-etcd": "TestSimple|TestErrors", "etcdctl": "Keys|Users", "ctdb": "WithUsers"}

Outcomes = dict[str, str]


@dataclasses.dataclass
class Unit:
    """What runs in one process: a class of Python's tests, or one test of Go."""
    name: str
    command: list[str]
    tests: list[str]


def python_units(modules: list[str], environment: dict[str, str]) -> list[Unit]:
    units: dict[str, Unit] = {}
    for test in subprocess.check_output([*UNITTEST, "list", *modules], env=environment, text=True).split():
        module, group, name = test.rsplit(".", 2)
        units.setdefault(group, Unit(group, [*UNITTEST, "run", f"{module}.{group}"], [])).tests.append(f"{group}.{name}")
    return list(units.values())


def go_units(program: str, programs: pathlib.Path, certificates: str) -> list[Unit]:
    flags = ["-test.v", "-bin-dir", str(programs), "-cert-dir", certificates]
    names = subprocess.check_output([program, "-test.list", "V2"], text=True).split()
    return [Unit(name, [program, *flags, "-test.run", f"^{name}$"], [name]) for name in names if name.startswith("Test")]


@functools.cache
def isolation() -> list[str]:
    """A network of its own, as the suites use fixed ports; and processes of its own, which all end with the first."""
    for user in [], ["--map-root-user"]:
        prefix = ["unshare", *user, "--net", "--pid", "--kill-child", "sh", "-c", 'ip link set lo up && "$@"', "sh"]
        if subprocess.run([*prefix, "true"], stderr=subprocess.DEVNULL).returncode == 0:
            return prefix
    sys.exit("the suites need network namespaces: run them as root, or allow user namespaces")


def make_certificates(folder: pathlib.Path) -> None:
    """Under the names that etcd's tests use, with the common name that they expect."""
    folder.mkdir()
    new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2"
    for command in (f"{new} -subj /CN=ca -keyout ca.key -out ca.crt",
                    f"{new} -subj /CN=example.com -keyout server.key.insecure -out server.crt -CA ca.crt -CAkey ca.key"
                    " -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost,IP:127.0.0.1"):
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)


def write_script(path: pathlib.Path, body: str) -> None:
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


def place_programs(args: argparse.Namespace, suite: str, server: str, folder: pathlib.Path) -> None:
    """The server and the client under the names `etcd` and `etcdctl`."""
    folder.mkdir()
    releases = {"3.4": args.etcd34, "3.5": args.etcd35}
    original = shlex.quote(f"{releases[REFERENCES[suite][0]]}/etcdctl")
    if server != OURS:
        write_script(folder / "etcd", f'exec {shlex.quote(f"{releases[server]}/etcd")} --enable-v2 "$@"')
        write_script(folder / "etcdctl", f'exec {original} "$@"')
        return
    shutil.copy(args.ours / "fairlead", folder / "etcd")  # a build meanwhile changes nothing
    # `backup` reads the files of a data directory, and ours are not etcd's.
    write_script(folder / "etcdctl", f'case " $* " in *" backup "*) exec {shlex.quote(f"{args.ours}/fairleadctl")} "$@" ;; esac\n'
                                     f'exec {original} "$@"')


def run_unit(unit: Unit, environment: dict[str, str], log: pathlib.Path) -> Outcomes:
    with tempfile.TemporaryDirectory(prefix="fairlead-v2-") as temp, log.open("w") as out:
        try:
            subprocess.run([*isolation(), *unit.command], cwd=temp, env={**environment, "TMPDIR": temp, "HOME": temp},
                           stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT, timeout=UNIT_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            out.write(f"\nended after {UNIT_SECONDS_MAX} s\n")
    told = {test: outcome for outcome, test in OUTCOME.findall(log.read_text(errors="replace"))}
    return {test: told.get(test, "FAIL") for test in unit.tests}


def listed_tests(page: pathlib.Path, suite: str, server: str) -> set[str]:
    """Of the table's rows: | suite | `test` `test` | servers on which they do not pass | reason |"""
    return {test for name, tests, servers in EXCEPTION.findall(page.read_text()) if name == suite and server in servers.split(", ")
            for test in re.findall(r"`([^`]+)`", tests)}


def surprises(outcomes: Outcomes, listed: set[str]) -> list[str]:
    return [test for test, outcome in outcomes.items() if (outcome == "PASS") == (test in listed)]


def run_units(units: list[Unit], environment: dict[str, str], logs: pathlib.Path, listed: set[str], repeat: bool) -> Outcomes:
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir(parents=True)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        results = list(pool.map(lambda unit: run_unit(unit, environment, logs / f"{unit.name}.log"), units))
    outcomes: Outcomes = {}
    for unit, result in zip(units, results, strict=True):
        outcomes |= result
        if repeat and (odd := surprises(result, listed)):
            print(f"   again, alone: {' '.join(odd)}", flush=True)
            (logs / f"{unit.name}.log").rename(logs / f"{unit.name}.first.log")
            again = run_unit(unit, environment, logs / f"{unit.name}.log")
            outcomes |= {test: again[test] for test in odd}
    return outcomes


def units_of(args: argparse.Namespace, suite: str, programs: pathlib.Path, environment: dict[str, str]) -> list[Unit]:
    if suite == "etcd-3.4":
        return go_units(args.e2e, programs, environment["CERTIFICATES"])
    return python_units(PYTHON_ETCD if suite == "python-etcd" else [f"{suite}_test"], environment)


def judge(args: argparse.Namespace, suite: str, server: str, work: pathlib.Path) -> tuple[int, int]:
    """How many tests went as they should, and how many did not."""
    programs, logs = work / f"{suite}-{server}", args.logs / f"{suite}-{server}"
    place_programs(args, suite, server, programs)
    environment = {"PATH": f"{programs}:/usr/sbin:/usr/bin:/sbin:/bin", "PYTHONPATH": f"{HERE}:{HERE.parent / 'lib'}", "LANG": "C.UTF-8",
                   "CERTIFICATES": str(work / "certificates"), "CTDB_LOCK": args.ctdb}
    units, listed = units_of(args, suite, programs, environment), listed_tests(args.exceptions, suite, server)
    if unknown := listed - {test for unit in units for test in unit.tests}:
        sys.exit(f"{args.exceptions} lists tests that {suite} does not have: {' '.join(sorted(unknown))}")
    units = [unit for unit in units if re.search(args.run, unit.name) and (not args.short or re.fullmatch(SAMPLE[suite], unit.name))]
    outcomes = run_units(units, environment, logs, listed, suite in REPEATED)
    bad = surprises(outcomes, listed)
    for unit in units:
        for test in sorted(set(bad) & set(unit.tests)):
            what = f"passes: take it out of {args.exceptions.name}" if test in listed else f"{outcomes[test]}, see {logs}/{unit.name}.log"
            print(f"   FAIL  {suite} on {server}, {test}: {what}")
    passing = list(outcomes.values()).count("PASS")
    print(f"   {suite} on {server}: {passing} of {len(outcomes)} pass, {len(listed & outcomes.keys())} are listed", flush=True)
    return len(outcomes.keys() - listed - set(bad)), len(bad)


def pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise argparse.ArgumentTypeError(f"'{text}' is no regular expression: {error}") from None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("suites", nargs="+", choices=list(REFERENCES))
    for flag, text in (("ours", "folder with fairlead and fairleadctl"), ("etcd34", "folder with etcd and etcdctl 3.4"),
                       ("etcd35", "the same of 3.5"), ("logs", "folder for logs"), ("exceptions", "the page that lists exceptions")):
        parser.add_argument("--" + flag, required=True, type=lambda path: pathlib.Path(path).resolve(), help=text)
    parser.add_argument("--e2e", required=True, help="the built tests of etcd 3.4")
    parser.add_argument("--ctdb", required=True, help="Samba's ctdb_etcd_lock")
    parser.add_argument("--reference", action="store_true", help="against etcd")
    parser.add_argument("--short", action="store_true", help="the sample of ./dev test")
    parser.add_argument("--run", default="", type=pattern, help="only classes of tests, and tests of Go, that match")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="fairlead-v2-suites-") as temp:
        make_certificates(pathlib.Path(temp, "certificates"))
        scores = [judge(args, suite, server, pathlib.Path(temp)) for suite in dict.fromkeys(args.suites)
                  if not args.short or suite in SAMPLE for server in (REFERENCES[suite] if args.reference else [OURS])]
    good, bad = sum(score[0] for score in scores), sum(score[1] for score in scores)
    if good + bad == 0:
        sys.exit("no test that should pass has run: check --run and --short")
    print(f"{good} passed, {bad} failed")
    return 1 if bad else 0


if __name__ == "__main__":
    sys.exit(main())
