"""Parses and runs the shell blocks of pages, for manual_test.py.

A line right above a block says how:

  <!-- tested -->               in a shell of its own
  <!-- tested: continued -->    in the shell of the block before
  <!-- tested: docker -->       the same with Podman as `docker`, where the machine has it
  <!-- tested by FILE -->       not here: FILE runs these commands

With `every`, a block without such a line is an error. A ```text block right below has lines that the output must contain, in that order.
In such a line `...` stands for any text, such as an ID.
A shell has bash -eu in the checkout. Paths /tmp/NAME are moved into a folder of this run, which is removed. As root each shell has a
network of its own with nothing but a loopback.
"""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SECONDS_MAX = 1200  # the first command of a block may build everything
BLOCK = re.compile(r"^(?:<!-- tested(?: by (?P<by>\S+)|: (?P<how>\w+))? -->\n)?```sh\n(?P<commands>.*?)^```\n(?:\n*```text\n(?P<output>.*?)^```\n)?",
                   re.S | re.M)
NEXT = "--- end of the block ---"

# Podman keeps the machine's networks here: the end of another test would remove those of this one.
OWN_NETWORKS = """
for folder in /etc/containers/networks /run/containers; do mkdir -p $folder && mount -t tmpfs tmpfs $folder || exit; done
"$@"
code=$?
docker end-of-test
exit $code
"""


def blocks_of(text, every=False):
    """Shells: lists of (commands, expected lines), and whether they need docker."""
    shells, marks = [], 0
    for m in BLOCK.finditer(text):
        marked = m[0].startswith("<!--")
        marks += marked
        if every and not marked:
            raise ValueError(f"no test runs the block '{m['commands'].splitlines()[0]}'")
        if m["by"] and not (ROOT / m["by"]).exists():
            raise ValueError(f"there is no {m['by']}")
        if not marked or m["by"]:
            continue
        block = (m["commands"], (m["output"] or "").splitlines())
        if m["how"] == "continued":
            shells[-1][0].append(block)
        elif m["how"] in (None, "docker"):
            shells.append(([block], m["how"] == "docker"))
        else:
            raise ValueError(f"'tested: {m['how']}' is unknown")
    if marks != text.count("<!-- tested"):
        raise ValueError(f"{text.count('<!-- tested')} marks, but {marks} shell blocks right below one")
    return shells


def missing_line(expected, output):
    """The first expected line that does not come in its order, or None."""
    lines = iter(line.strip() for line in output.splitlines())

    def comes(line):
        pattern = re.compile(".*".join(map(re.escape, line.strip().split("..."))))
        return any(map(pattern.fullmatch, lines))

    return next((line for line in expected if line.strip() and not comes(line)), None)


def run(commands, folder, docker=False):
    """The exit code and output of a shell."""
    script = re.sub(r"/tmp/(?=[\w-])", f"{folder}/", commands)
    command = ["bash", "-euc", "trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n" + script]
    if os.geteuid() == 0:
        command = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *command]
        if docker:
            command = ["unshare", "--mount", "sh", "-c", OWN_NETWORKS, "sh", *command]
    env = dict(os.environ)
    if docker:
        env["PATH"] = f"{ROOT}/e2e/docs/docker:{env['PATH']}"
        env["FAIRLEAD_DOCKER"] = folder + "-docker"
    # A file, not a pipe: what a block leaves in the background must not hold us up.
    with tempfile.TemporaryFile("w+") as out:
        shell = subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT, env=env)
        try:
            code, note = shell.wait(SECONDS_MAX), ""
        except subprocess.TimeoutExpired:
            shell.terminate()  # not killed: its trap ends the servers
            code, note = shell.wait() or 1, f"no end after {SECONDS_MAX} s\n"
        out.seek(0)
        return code, out.read() + note


def check(blocks, docker=False):
    """For each block that was reached: None, or what is wrong."""
    folder = tempfile.mkdtemp(prefix="fairlead-docs-")
    try:
        code, output = run(f"\necho '{NEXT}'\n".join(commands for commands, _ in blocks), folder, docker)
    finally:
        if docker:
            subprocess.run([ROOT / "e2e/docs/docker/docker", "end-of-test"], check=False, env={**os.environ, "FAIRLEAD_DOCKER": folder + "-docker"})
        shutil.rmtree(folder, ignore_errors=True)
    results = []
    parts = output.split(NEXT + "\n")
    for part, (_, expected) in zip(parts, blocks, strict=False):
        missing = missing_line(expected, part)
        failed = code != 0 and len(results) == len(parts) - 1
        if not failed and missing is None:
            results.append(None)
            continue
        tail = "\n".join("   | " + line for line in part.splitlines()[-12:])
        results.append((f"exit code {code}" if failed else f"'{missing}' is not in its place in the output") + "\n" + tail)
    return results
