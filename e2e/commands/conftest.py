"""one_row.py ROW CLIENT FOLDER: the test of one row. run.py starts it in new namespaces. CLIENT is `original` or `ours`."""
import importlib
import inspect
import os
import pathlib
import sys
import traceback
from collections.abc import Callable

import page
from lab import Lab, check

HERE = pathlib.Path(__file__).resolve().parent
Test = Callable[..., None]


def tests() -> dict[str, Test]:
    """The row `member-add` has the test `test_member_add(lab, LINE...)` in one of the files test_*.py."""
    found: dict[str, Test] = {}
    for file in sorted(HERE.glob("test_*.py")):
        for name, function in inspect.getmembers(importlib.import_module(file.stem), inspect.isfunction):
            row = name.removeprefix("test_").replace("_", "-")
            if name.startswith("test_") and found.setdefault(row, function) is not function:
                raise page.PageError(f"two tests have the name {name}")
    return found


def programs(row: page.Row, original: bool) -> dict[str, pathlib.Path]:
    ours, etcd = pathlib.Path(os.environ["FAIRLEAD_BIN"]), pathlib.Path(os.environ["ETCD_BIN"])
    found = {"etcd": ours / "fairlead", "fairlead": ours / "fairlead", "original-etcdctl": etcd / "etcdctl"}
    found |= dict.fromkeys(("etcdctl", "etcdutl", "fairleadctl"), ours / "fairleadctl")
    if original:
        v2 = any("ETCDCTL_API=2" in line for line in row.lines)  # etcdctl 3.7 has no v2 verbs
        found |= {"etcdctl": (pathlib.Path(os.environ["ETCD34_BIN"]) if v2 else etcd) / "etcdctl", "etcdutl": etcd / "etcdutl"}
    return found


def main(name: str, client: str, folder: str) -> int:
    if os.getpid() != 1:
        sys.exit("one_row.py changes the network and the mounts: start it through run.py")
    row = next(row for row in page.read() if row.name == name)
    lab = Lab(pathlib.Path(folder), programs(row, client == "original"))
    try:
        tests()[name](lab, *row.lines)
        for line in row.lines:
            check(any(process.line == line for process in lab.processes), f"the test runs this line of the page: {line}")
    except Exception as error:
        print(lab.transcript())
        for frame in traceback.extract_tb(error.__traceback__):
            if pathlib.Path(frame.filename).name.startswith("test_"):
                print(f"{pathlib.Path(frame.filename).name}:{frame.lineno}: {frame.line}")
        print(f"{type(error).__name__}: {error}")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
