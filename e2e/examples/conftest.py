#!/usr/bin/env python3
"""run.py [--list] [NAME...]: runs the files of examples/ against real servers, one server for each test.

A NAME is a group's number (1 to 8; 0 checks the files themselves), or a part of the name of a test or of a file that it runs.
FAIRLEAD_BIN is the folder of fairlead and fairleadctl. `./dev test examples` prepares the rest in build/examples.
"""
import concurrent.futures
import importlib
import pathlib
import signal
import sys
import time
import traceback

sys.dont_write_bytecode = True
HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))
from stage import BIN, BUILT, CASES, Case, Stage  # noqa: E402

SIDE_BY_SIDE = 6  # They mostly wait.


def chosen(names: list[str]) -> list[Case]:
    def matches(name: str, case: Case) -> bool:
        return int(name) == case.group if name.isdigit() else any(name in text for text in (case.name, *case.files))

    for module in sorted(HERE.glob("test_*.py")):
        importlib.import_module(module.stem)
    for name in names:
        if not any(matches(name, case) for case in CASES):
            sys.exit(f"no test of an example matches '{name}': e2e/examples/run.py --list names them")
    return sorted((case for case in CASES if not names or any(matches(name, case) for name in names)), key=lambda case: case.group)


def run(case: Case, stage: Stage) -> bool:
    began = time.monotonic()
    try:
        if case.files:
            stage.start_server()
        case.function(stage)
        assert stage.used == set(case.files), f"it names {case.files}, and ran {sorted(stage.used)}"
    except Exception:
        if not stage.closed:
            details = "".join(f"   | {line}\n" for line in (traceback.format_exc() + stage.outputs()).splitlines())
            print(f"   FAIL  {case}\n{details}", end="", flush=True)
        return False
    finally:
        stage.close()
    print(f"   ok    {case} ({time.monotonic() - began:.0f} s)\n", end="", flush=True)
    return True


def main(words: list[str]) -> int:
    if {"-h", "--help"} & set(words):
        print(__doc__)
        return 0
    cases = chosen([word for word in words if word != "--list"])
    if "--list" in words:
        print("\n".join(f"{case.group} {case.name}  {' '.join(case.files)}" for case in cases))
        return 0
    for needed in BIN / "fairlead", BIN / "fairleadctl", BUILT / "venv", BUILT / "subscribe":
        if not needed.exists():
            sys.exit(f"there is no {needed}: ./dev test examples makes it")
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda got, _: sys.exit(128 + got))
    stages = [Stage() for _ in cases]
    with concurrent.futures.ThreadPoolExecutor(SIDE_BY_SIDE) as pool:
        try:
            passed = sum(pool.map(run, cases, stages))
        finally:
            for stage in stages:
                stage.close()
    print(f"{passed} passed, {len(cases) - passed} failed")
    return 0 if passed == len(cases) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
