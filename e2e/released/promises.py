#!/usr/bin/python3
"""Lists the public interface of a build: flags, variables, config keys, commands, HTTP paths, RPCs, metrics and CRD fields.

`promises.py ROOT BIN_DIR` prints one line for each. It takes candidate names from the string literals in the sources under ROOT
and keeps those that the programs accept. Needs Debian's python3-yaml.
"""

import concurrent.futures
import functools
import json
import pathlib
import re
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import yaml

from make import fill
from harness import Member, Process, isolate, run, wait_for

SECTIONS = (
    "client-transport-security",
    "peer-transport-security",
    "socket-options",
    "discovery-config",
    "discovery-config.secure",
    "discovery-config.auth",
)
TOOLS = ("fairleadctl", "etcdctl", "etcdutl")
Names = set[str]
FLAG_SOURCES = ("server/main", "server/config", "server/bootstrap", "server/process", "server/proxy", "server/discovery_service")


def words(root: pathlib.Path, folders: Iterable[str], pattern: str) -> Names:
    """Returns the matching string literals of all sources except tests."""
    found: Names = set()
    for folder in folders:
        for path in (root / folder).rglob("*.cc"):
            if not path.name.endswith(("_test.cc", "_fuzz.cc")):
                found |= set(re.findall(f'"({pattern})"', path.read_text()))
    return found


def output(*command: str | pathlib.Path) -> str:
    result = run(*command, code=None)
    return str(result.stdout + result.stderr)


def chosen(names: Names, test: Callable[[str], bool]) -> Names:
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        return {name for name, good in zip(names, pool.map(test, names), strict=True) if good}


class Promises:
    """Probes the programs for `wanted`, the lines of an earlier release. If it is None, probes every candidate in the sources."""

    def __init__(self, root: pathlib.Path, programs: pathlib.Path, work: pathlib.Path, wanted: Names | None) -> None:
        self.root, self.programs, self.work, self.wanted = root, programs, work, wanted
        self.server = programs / "fairlead"

    def names(self, kind: str, folders: Iterable[str], pattern: str) -> Names:
        if self.wanted is None:
            return words(self.root, folders, pattern)
        return {line.removeprefix(kind + " ") for line in self.wanted if line.startswith(kind + " ")}

    # The last flag is invalid, so the server never starts. The error names the first unknown flag.
    def server_flags(self) -> Names:
        names = self.names("flag", FLAG_SOURCES, "[a-z0-9][a-z0-9-]+")
        if self.wanted is None:  # The flag tables may omit the prefix of deprecated names.
            names |= {"experimental-" + name for name in names}

        def known(name: str) -> bool:
            return re.search(rf"not defined: -{name}\b(?!-)", output(self.server, f"--{name}=", "--no-such-flag")) is None

        return chosen(names, known)

    def proxy_flags(self, command: str) -> Names:
        names = self.names(f"flag of {command}", FLAG_SOURCES, "[a-z0-9][a-z0-9-]+")

        def known(name: str) -> bool:
            error = output(self.server, command, "start", f"--{name}=", "--no-such-flag")
            return re.search(rf"unknown flag: --{name}\b(?!-)", error) is None

        return chosen(names, known)

    def variables(self) -> dict[str, str]:
        """Returns all variables with empty values. The server logs a warning for each unknown one."""
        if self.wanted is None:
            return {"ETCD_" + name.upper().replace("-", "_"): "" for name in words(self.root, FLAG_SOURCES, "[a-z0-9][a-z0-9-]+")}
        return {line.split()[1]: "" for line in self.wanted if line.startswith("variable ")}

    def config_keys(self) -> tuple[Names, Names]:
        """Starts a member with a config file that has every key. Returns all keys and the unknown ones."""
        keys = self.names("config key", FLAG_SOURCES, "[a-z0-9][a-z0-9-]+")
        if self.wanted is None:
            keys |= {f"{section}.{key}" for section in SECTIONS for key in keys if "." not in key}
        member = Member(self.work, "config", program=self.server)
        needed = {
            "name": "config",
            "data-dir": str(member.data),
            "listen-client-urls": member.url,
            "advertise-client-urls": member.url,
            "listen-peer-urls": member.peer_url,
            "initial-advertise-peer-urls": member.peer_url,
            "initial-cluster": f"config={member.peer_url}",
        }
        off: Names = set()  # These keys reject null and need an explicit false.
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
            member.spawn("--config-file", file)
            wait_for("a start with every key", lambda: not member.running() or "ready to serve" in member.log())
            refused = re.search(r"into field (\S+) of type bool", member.log())
            if member.running() or not refused or refused[1] in off:
                break
            off.add(refused[1])
        member.ready()
        # Earlier releases log "config file's key".
        unknown = {key.replace("/", ".") for key in re.findall(r"config file(?:'s)? key (\S+) is unknown", member.log())}
        member.kill()
        return keys, unknown

    def tool_commands(self) -> Iterator[str]:
        """Yields the commands and flags that --help shows under each name of fairleadctl."""
        for tool in TOOLS:
            link = self.work / tool
            link.symlink_to(self.programs / "fairleadctl")
            waiting: list[tuple[str, ...]] = [()]
            while waiting:
                path = waiting.pop()
                # The `options` command lists the global flags.
                page = output(link, *path, *([] if path == ("options",) else ["--help"]))
                at = " ".join((tool, *path))
                yield f"verb {at}"
                for flag in re.findall(r"^ +(?:-\w, )?--([a-z0-9-]+)", page, re.MULTILINE):
                    yield f"flag of {at}: {flag}"
                for children in re.findall(r"^(?:\w[\w ]* Commands|COMMANDS):\n((?:[ \t]+.*\n|\n(?=[ \t]))+)", page, re.MULTILINE):
                    waiting += [(*path, name) for name in re.findall(r"^[ \t]+([a-z][\w-]*)", children, re.MULTILINE)]

    def running(self) -> Iterator[str]:
        """Yields the variables, HTTP paths, RPCs and metrics of a running member."""
        variables = self.variables()
        member = Member(self.work, program=self.server, port=2379, peer_port=2380, env=variables)
        member.start("--enable-pprof", "--metrics", "extensive", "--listen-metrics-urls", "http://127.0.0.1:2381")
        fill(member.url)
        member.wait_for_log("ready to serve")
        unknown = set(re.findall(r"unrecognized environment variable (\w+)", member.log()))
        yield from (f"variable {name}" for name in variables.keys() - unknown)
        for port, what in ((2379, "client"), (2380, "peer"), (2381, "metrics")):
            paths = self.names(f"page on the {what} port", ["server/api", "server/net", "server/peer"], "/[a-z][a-z/_]+")
            yield from (f"page on the {what} port {path}" for path in chosen(paths, functools.partial(self.has_path, port)))
        gateway = self.names("gateway", ["server/api", "server/gateway"], "/v3/[a-z/]+")
        yield from (f"gateway {path}" for path in chosen(gateway, self.has_gateway_path))
        calls = self.names("rpc", ["server/api"], r"/[a-zA-Z0-9.]+/[A-Z]\w+")
        yield from (f"rpc {path}" for path in chosen(calls, self.has_rpc))
        yield from (f"metric {name}" for name in self.metrics(2379))
        proxy = Process(self.work / "proxy.log", self.server, "grpc-proxy", "start", "--endpoints", member.url)
        proxy.spawn("--listen-addr", "127.0.0.1:2390")
        wait_for("the proxy", lambda: "health" in output("curl", "-sS", "http://127.0.0.1:2390/health"))
        yield from (f"metric of grpc-proxy {name}" for name in self.metrics(2390))
        proxy.stop()
        member.kill()

    @staticmethod
    def is_found(url: str, *options: str) -> bool:
        code = output("curl", "-s", "-m", "50", "-o", "/dev/null", "-w", "%{http_code}", *options, url)
        assert code != "000", f"no response from {url}"
        return code != "404"

    def has_path(self, port: int, path: str) -> bool:
        return self.is_found(f"http://127.0.0.1:{port}{path}?seconds=1")  # This limits the duration of a profile.

    def has_gateway_path(self, path: str) -> bool:
        return self.is_found(f"http://127.0.0.1:2379{path}", "-d", "{", "-H", "grpc-timeout: 1S")

    @staticmethod
    def has_rpc(path: str) -> bool:
        """A call without a request changes nothing, and times out after a second. UNIMPLEMENTED is 12."""
        # With a body, an early response would abort the upload, and curl might then omit the response.
        reply = output(
            "curl",
            "-s",
            "-m",
            "50",
            "--http2-prior-knowledge",
            "-X",
            "POST",
            "-H",
            "content-type: application/grpc",
            "-H",
            "te: trailers",
            "-H",
            "grpc-timeout: 1S",
            "-o",
            "/dev/null",
            "-D",
            "-",
            f"http://127.0.0.1:2379{path}",
        )
        status = re.search(r"^grpc-status: (\d+)", reply, re.MULTILINE)
        assert status, f"no response to {path}: {reply}"
        return status[1] != "12"

    @staticmethod
    def metrics(port: int) -> Names:
        """Returns names and types. e2e/interop/observability/metrics_test.py checks the labels."""
        return set(re.findall(r"^# TYPE (\S+ \S+)$", output("curl", "-s", f"http://127.0.0.1:{port}/metrics"), re.MULTILINE))

    def resources(self) -> Iterator[str]:
        """Yields the fields of the CRDs with their types, their allowed values and whether they are optional."""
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
        """Reads the operator's flags and metrics from its sources, because it needs Kubernetes to run."""
        for name in words(self.root, ["operator"], "--[a-z-]+|fairlead_operator_[a-z_]+"):
            yield f"operator {name}"

    def script(self) -> Iterator[str]:
        """Yields the commands and options that ./dev help shows."""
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
        for part in (self.tool_commands, self.running, self.resources, self.operator, self.script):
            found |= set(part())
        return found


if __name__ == "__main__":
    isolate()
    sources, binaries = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])
    with tempfile.TemporaryDirectory(prefix="fairlead-promises-") as directory:
        print(*sorted(Promises(sources, binaries, pathlib.Path(directory), None).all()), sep="\n")
