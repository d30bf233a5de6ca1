#!/usr/bin/python3
"""What a release offers, by asking its programs: flags, variables, config keys, verbs, routes, RPCs, metrics, CRD fields.

`promises.py list ROOT BIN_DIR` prints a line for each; `promises.py check ROOT BIN_DIR FILE ...` asks today's programs for
the lines of earlier releases and prints those that are gone. A list is made from every word in the sources of ROOT that
may be a name; which of them are names is what the programs say. Needs Debian's python3-yaml.
"""
import concurrent.futures
import functools
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import yaml

from make import fill
from members import Member, isolate, wait_for

SECTIONS = ("client-transport-security", "peer-transport-security", "socket-options", "discovery-config", "discovery-config.secure",
            "discovery-config.auth")
TOOLS = ("fairleadctl", "etcdctl", "etcdutl")
Names = set[str]
# Nobody has these: a check that finds one of them would find everything.
INVENTED = {"flag no-such-thing", "flag of gateway no-such-thing", "variable ETCD_NO_SUCH_THING", "config key no-such-thing",
            "config key socket-options.no-such-thing", "verb fairleadctl no-such-thing", "page on the client port /no/such/thing",
            "gateway /v3/no/such/thing", "rpc /etcdserverpb.KV/NoSuchThing", "metric no_such_thing gauge", "operator --no-such-thing"}


def words(root: pathlib.Path, folders: Iterable[str], pattern: str) -> Names:
    """What stands between quotes in sources that are no tests."""
    found: Names = set()
    for folder in folders:
        for path in (root / folder).rglob("*.cc"):
            if not path.name.endswith(("_test.cc", "_fuzz.cc")):
                found |= set(re.findall(f'"({pattern})"', path.read_text()))
    return found


def output(*command: str | pathlib.Path, env: dict[str, str] | None = None) -> str:
    run = subprocess.run([str(word) for word in command], capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=60,
                         check=False, env={**os.environ, **(env or {})})
    return run.stdout + run.stderr


def chosen(names: Names, test: Callable[[str], bool]) -> Names:
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return {name for name, good in zip(names, pool.map(test, names), strict=True) if good}


class Promises:
    """Asks for `wanted` (lines of an earlier release), or for all that the sources may mean."""

    def __init__(self, root: pathlib.Path, programs: pathlib.Path, work: pathlib.Path, wanted: Names | None) -> None:
        self.root, self.programs, self.work, self.wanted = root, programs, work, wanted
        self.server = programs / "fairlead"

    def names(self, kind: str, folders: Iterable[str], pattern: str) -> Names:
        if self.wanted is None:
            return words(self.root, folders, pattern)
        return {line.removeprefix(kind + " ") for line in self.wanted if line.startswith(kind + " ")}

    # The last flag is none, so that nothing starts: an error that names an earlier one says that this is none either.
    def server_flags(self) -> Names:
        names = self.names("flag", ["server/main", "server/config"], "[a-z0-9][a-z0-9-]+")
        if self.wanted is None:  # the old names have a prefix that a table may leave out
            names |= {"experimental-" + name for name in names}

        def known(name: str) -> bool:
            return re.search(rf"not defined: -{name}\b(?!-)", output(self.server, f"--{name}=", "--no-such-flag")) is None
        return chosen(names, known)

    def proxy_flags(self, command: str) -> Names:
        names = self.names(f"flag of {command}", ["server/main", "server/config"], "[a-z0-9][a-z0-9-]+")

        def known(name: str) -> bool:
            said = output(self.server, command, "start", f"--{name}=", "--no-such-flag")
            return re.search(rf"unknown flag: --{name}\b(?!-)", said) is None
        return chosen(names, known)

    def variables(self) -> dict[str, str]:
        """All of them at once, empty: a server warns of those that it does not know."""
        if self.wanted is None:
            return {"ETCD_" + name.upper().replace("-", "_"): "" for name in words(self.root, ["server/main", "server/config"], "[a-z0-9][a-z0-9-]+")}
        return {line.split()[1]: "" for line in self.wanted if line.startswith("variable ")}

    def config_keys(self) -> tuple[Names, Names]:
        """(asked, those without effect): a file in which no key has a value."""
        keys = self.names("config key", ["server/main", "server/config"], "[a-z0-9][a-z0-9-]+")
        if self.wanted is None:
            keys |= {f"{section}.{key}" for section in SECTIONS for key in keys if "." not in key}
        member = Member(self.work, "config", 4379, 4380)
        needed = {"name": "config", "data-dir": str(member.data), "listen-client-urls": member.url, "advertise-client-urls": member.url,
                  "listen-peer-urls": member.peer_url, "initial-advertise-peer-urls": member.peer_url,
                  "initial-cluster": f"config={member.peer_url}"}
        off: Names = set()  # some want to be told
        while True:
            text: dict[str, Any] = {}
            for key in sorted(keys):
                *path, last = key.split(".")
                inner = text
                for part in path:
                    inner[part] = inner = inner.get(part) or {}
                inner.setdefault(last, False if key in off else None)
            file = self.work / "config.yml"
            file.write_text(json.dumps(text | needed))
            member.start(self.server, flags=("--config-file", str(file)))
            wait_for("a start with every key", lambda: member.ended() is not None or "ready to serve" in member.log())
            refused = re.search(r"into field (\S+) of type bool", member.log())
            if member.ended() is None or not refused or refused[1] in off:
                break
            off.add(refused[1])
            member.end()
        member.ready()
        unknown = {key.replace("/", ".") for key in re.findall(r"config file.s key (\S+) is unknown", member.log())}
        member.close()
        return keys, unknown

    def tool_verbs(self) -> Iterator[str]:
        """Every verb of the tools under each of their names, with its flags, by the pages that --help shows."""
        for tool in TOOLS:
            link = self.work / tool
            link.symlink_to(self.programs / "fairleadctl")
            waiting: list[tuple[str, ...]] = [()]
            while waiting:
                path = waiting.pop()
                # The flags that all verbs share have a page of their own.
                page = output(link, *path, *([] if path == ("options",) else ["--help"]))
                at = " ".join((tool, *path))
                yield f"verb {at}"
                for flag in re.findall(r"^ +(?:-\w, )?--([a-z0-9-]+)", page, re.MULTILINE):
                    yield f"flag of {at}: {flag}"
                if children := re.search(r"^(?:Available Commands|COMMANDS):\n((?:[ \t]+.*\n|\n(?=[ \t]))+)", page, re.MULTILINE):
                    waiting += [(*path, name) for name in re.findall(r"^[ \t]+([a-z][\w-]*)", children[1], re.MULTILINE)]

    def running(self) -> Iterator[str]:
        """Variables, pages, calls and metrics of a member that runs and has done some work."""
        variables = self.variables()
        member = Member(self.work, "default", 2379, 2380)
        member.start(self.server, flags=("--enable-pprof", "--metrics", "extensive", "--listen-metrics-urls", "http://127.0.0.1:2381"),
                     variables=variables)
        member.ready()
        fill(member.url)
        wait_for("the log of the start", lambda: "ready to serve" in member.log())
        unknown = set(re.findall(r"unrecognized environment variable (\w+)", member.log()))
        yield from (f"variable {name}" for name in variables.keys() - unknown)
        for port, what in ((2379, "client"), (2380, "peer"), (2381, "metrics")):
            pages = self.names(f"page on the {what} port", ["server/api", "server/net", "server/peer"], "/[a-z][a-z/_]+")
            yield from (f"page on the {what} port {path}" for path in chosen(pages, functools.partial(self.page_is_there, port)))
        gateway = self.names("gateway", ["server/api", "server/gateway"], "/v3/[a-z/]+")
        yield from (f"gateway {path}" for path in chosen(gateway, self.gateway_has))
        calls = self.names("rpc", ["server/api"], r"/[a-zA-Z0-9.]+/[A-Z]\w+")
        yield from (f"rpc {path}" for path in chosen(calls, self.call_is_there))
        yield from (f"metric {name}" for name in self.metrics(2379))
        proxy = subprocess.Popen([str(self.server), "grpc-proxy", "start", "--endpoints", member.url, "--listen-addr", "127.0.0.1:2390"],
                                 stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        wait_for("the proxy", lambda: "health" in output("curl", "-sS", "http://127.0.0.1:2390/health"))
        yield from (f"metric of grpc-proxy {name}" for name in self.metrics(2390))
        proxy.terminate()
        proxy.wait()
        member.close()

    @staticmethod
    def is_found(url: str, *options: str) -> bool:
        code = output("curl", "-s", "-m", "50", "-o", "/dev/null", "-w", "%{http_code}", *options, url)
        assert code != "000", f"no answer from {url}"
        return code != "404"

    def page_is_there(self, port: int, path: str) -> bool:
        return self.is_found(f"http://127.0.0.1:{port}{path}?seconds=1")  # a profile's shortest time

    def gateway_has(self, path: str) -> bool:
        return self.is_found(f"http://127.0.0.1:2379{path}", "-d", "{", "-H", "grpc-timeout: 1S")

    @staticmethod
    def call_is_there(path: str) -> bool:
        """A call without a request changes nothing, and one that waits for it ends after a second. UNIMPLEMENTED is 12."""
        # With a body, an early answer would end the upload, and curl may then leave out the answer.
        reply = output("curl", "-s", "-m", "50", "--http2-prior-knowledge", "-X", "POST", "-H", "content-type: application/grpc",
                       "-H", "te: trailers", "-H", "grpc-timeout: 1S", "-o", "/dev/null", "-D", "-", f"http://127.0.0.1:2379{path}")
        status = re.search(r"^grpc-status: (\d+)", reply, re.MULTILINE)
        assert status, f"no answer to {path}: {reply}"
        return status[1] != "12"

    @staticmethod
    def metrics(port: int) -> Names:
        """Name and type. What a family's labels are is for e2e/interop/metrics_test.py."""
        return set(re.findall(r"^# TYPE (\S+ \S+)$", output("curl", "-s", f"http://127.0.0.1:{port}/metrics"), re.MULTILINE))

    def resources(self) -> Iterator[str]:
        """Fields of the CRDs: their types, the values that they take, and which may be left out."""
        for file in sorted((self.root / "manifests/crds").glob("*.yaml")):
            crd = yaml.safe_load(file.read_text())
            for name in crd["spec"]["names"].get("shortNames", []):
                yield f"crd {crd['metadata']['name']} short name {name}"
            for version in crd["spec"]["versions"]:
                at = f"crd {crd['metadata']['name']} {version['name']}"
                if version["served"]:
                    yield at
                yield from (f"{at} column {column['name']}" for column in version.get("additionalPrinterColumns", []))
                yield from (f"{at} {line}" for line in self.fields(version["schema"]["openAPIV3Schema"], ""))

    def fields(self, schema: dict[str, Any], path: str) -> Iterator[str]:
        yield from (f"{path} may be {value}" for value in schema.get("enum", []))
        for name, field in schema.get("properties", {}).items():
            here = f"{path}.{name}"
            yield f"{here} {field.get('type', 'any')}"
            if name not in schema.get("required", []):
                yield f"{here} optional"
            yield from self.fields(field, here)
        for key, mark in (("items", "[]"), ("additionalProperties", "{}")):
            if isinstance(schema.get(key), dict):
                yield from self.fields(schema[key], path + mark)

    def operator(self) -> Iterator[str]:
        """It runs in Kubernetes alone, so its sources speak for it."""
        for name in words(self.root, ["operator"], "--[a-z-]+|fairlead_operator_[a-z_]+"):
            yield f"operator {name}"

    def script(self) -> Iterator[str]:
        """Verbs of ./dev, what they take, by the page that ./dev help shows."""
        verb = inner = ""
        for line in output(self.root / "dev", "help").splitlines():
            if found := re.match(r"(  |      )([a-z-][\w-]*)(.*)", line):
                verb, inner = (found[2], "") if found[1] == "  " else (verb, found[2])
                yield f"./dev {verb} {inner}".rstrip()
            for option in re.findall(r"\[?(--[a-z-]+)", line if verb and line.startswith("  ") else ""):
                yield f"./dev {verb} {inner}".rstrip() + ("" if option == inner else f" {option}")

    def all(self) -> Names:
        found = {f"flag {name}" for name in self.server_flags()}
        for command in ("gateway", "grpc-proxy"):
            found |= {f"flag of {command} {name}" for name in self.proxy_flags(command)}
        keys, unknown = self.config_keys()
        found |= {f"config key {key}" for key in keys - unknown}
        for part in (self.tool_verbs, self.running, self.resources, self.operator, self.script):
            found |= set(part())
        return found


def main() -> int:
    isolate()
    verb, root, programs, *files = sys.argv[1:]
    wanted = {line for file in files for line in pathlib.Path(file).read_text().splitlines()} if verb == "check" else None
    assert wanted is None or wanted, "no file with promises"
    asked = wanted and wanted | INVENTED
    with tempfile.TemporaryDirectory(prefix="fairlead-promises-") as work:
        found = Promises(pathlib.Path(root).resolve(), pathlib.Path(programs).resolve(), pathlib.Path(work), asked).all()
    if wanted is None:
        print(*sorted(found), sep="\n")
        return 0
    assert not INVENTED & found, f"the check believes in {INVENTED & found}"
    gone = sorted(wanted - found)
    for line in gone:
        print(f"   FAIL  gone: {line}")
    print(f"   {'ok  ' if not gone else 'FAIL'}  {len(wanted) - len(gone)} of {len(wanted)} promises are kept")
    print(f"{1 if not gone else 0} passed, {len(gone)} failed")
    return 1 if gone else 0


if __name__ == "__main__":
    sys.exit(main())
