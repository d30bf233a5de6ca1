"""Completion of fairleadctl in the real bash, zsh and fish, at a terminal: the script is sourced, a line is typed and the
tabulator is pressed. And what it suggests for words that it does not know."""

import contextlib
import os
import pty
import re
import select
import time

import pytest
from harness import fairleadctl, free_port, run

ESCAPES = re.compile(r"\x1b\[[0-9;?]*[a-zA-Z]|\x1b[=>]|\x1b\][^\x07]*\x07|\r|\x07")
SHELLS = {
    "bash": ("--norc --noprofile -i", "source <(fairleadctl completion bash)"),
    "zsh": ("-f -i", "unsetopt LIST_AMBIGUOUS\nsource <(fairleadctl completion zsh)"),
    "fish": ("--private --no-config", "fairleadctl completion fish | source"),
}


class Terminal:
    """A shell at a terminal of its own."""

    def __init__(self, links, *command):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            env = {
                "PATH": f"{links}:{os.environ['PATH']}",
                "HOME": links,
                "TERM": "xterm",
                "PS1": "ready> ",
                "LANG": "C.UTF-8",
                "COLUMNS": "150",
                "LINES": "60",
            }
            os.chdir(links)
            os.execvpe(command[0], command, env)
        self.seen = ""

    def send(self, text):
        self.seen = ""
        os.write(self.fd, text.encode())

    def shows(self, *parts):
        """Whether all of these come, in any order; what was seen is in self.seen."""
        end = time.monotonic() + 60
        while time.monotonic() < end:
            if all(p in self.seen for p in parts):
                return True
            if select.select([self.fd], [], [], 0.2)[0]:
                try:
                    self.seen += ESCAPES.sub("", os.read(self.fd, 65536).decode(errors="replace"))
                except OSError:
                    break
        return False

    def close(self):
        os.kill(self.pid, 9)
        os.waitpid(self.pid, 0)
        os.close(self.fd)


CASES = [
    ("fairleadctl doc", ["fairleadctl doctor"], []),
    ("fairleadctl check ", ["perf", "datascale"], ["doctor"]),
    ("fairleadctl lease g", ["lease grant"], []),
    ("fairleadctl --endpoints http://127.0.0.1:1 doctor --disk", ["--disk-limit"], ["--prefix"]),
    ("fairleadctl top --on", ["top --once"], []),
    ("fairleadctl status --metrics", ["--metrics-urls"], []),
    ("fairleadctl check perf --auto-c", ["--auto-compact"], []),
    ("fairleadctl get key --pre", ["--prefix"], []),
    ("fairleadctl -w js", ["-w json"], []),
    ("fairleadctl endpoint health --clu", ["--cluster"], []),
    ("fairleadctl --endp", ["--endpoints"], []),
    ("fairleadctl v", ["v2", "version"], []),
    ("fairleadctl v2 cl", ["v2 cluster-health"], []),
    ("fairleadctl v2 get key --qu", ["--quorum"], []),
    ("fairleadctl v2 --c", ["--ca-file", "--cert-file"], ["--cacert"]),
    ("fairleadctl import v2 --cac", ["--cacert"], []),
]


@pytest.mark.parametrize(
    ("shell", "typed", "wanted", "unwanted"),
    [
        *(("bash", *case) for case in CASES),
        ("bash", "fairleadctl --write-out=pro", ["--write-out=protobuf"], []),
        *(("zsh", *case) for case in CASES),
        *(("fish", *case) for case in CASES[:4]),
    ],
)
def test_tab_completion(links, shell, typed, wanted, unwanted):
    flags, setup = SHELLS[shell]
    with contextlib.closing(Terminal(links, shell, *flags.split())) as t:
        t.send(f"{setup}\necho so''urced\n")
        assert t.shows("sourced"), t.seen
        time.sleep(0.3)  # until the prompt is back
        t.send(typed + "\t")
        time.sleep(0.5)
        os.write(t.fd, b"\t")
        assert t.shows(*wanted), t.seen
        for word in unwanted:
            assert word not in t.seen


@pytest.mark.parametrize(("typed", "wanted", "unwanted"), CASES)
def test_fish_knows_every_verb_and_flag(links, typed, wanted, unwanted):
    script = "fairleadctl completion fish | source; for l in $argv; echo '>' $l; complete -C $l; end"
    env = {"PATH": f"{links}:{os.environ['PATH']}", "HOME": links, "TERM": "dumb"}
    shown = run("fish", "--no-config", "-c", script, typed, env=env)
    assert not shown.stderr
    words = [line.split("\t")[0] for line in shown.stdout.split("\n")[1:]]
    for word in wanted:
        assert word.split(" ")[-1] in words, f"{typed!r}: no {word} in {words}"
    for word in unwanted:
        assert word not in words, f"{typed!r}: {word} in {words}"


@pytest.mark.parametrize("shell", SHELLS)
def test_every_verb_and_flag_of_the_help_is_in_each_script(shell):
    def help_of(*path):
        return fairleadctl(*path, "--help", code=None).stdout

    verbs = re.findall(r"^  ([a-z][a-z-]+) ", help_of().partition(" Commands:")[2], re.M)
    assert {"status", "top", "doctor", "check"} <= set(verbs), verbs
    script = fairleadctl("completion", shell).stdout
    for verb in verbs:
        assert re.search(rf"\b{verb}\b", script), f"{shell}: {verb}"
        for flag in re.findall(r"--([a-z-]+) ", help_of(verb).split("\nFlags:")[-1]) if "\nFlags:" in help_of(verb) else []:
            assert re.search(rf"(--| -l ){flag}\b", script), f"{shell}: {verb} --{flag}"


@pytest.mark.parametrize(
    ("line", "code", "wanted"),
    [
        ("--endpoint x get k", 1, "--endpoint: did you mean --endpoints?"),
        ("-endpoints x get k", 1, "did you mean --endpoints?"),
        ("get k --prefx", 1, "did you mean --prefix?"),
        ("--debgu get k", 1, "did you mean --debug?"),
        ("member lst", 0, "\tlist\n"),
        ("lease grnt 9", 0, "\tgrant\n"),
        ("delete k", 1, "\tdel\n"),
        ("health", 1, "\tendpoint health\n"),
        ("get k --endpoints 127.0.0.1:{port} -w jsn", 4, "simple, fields, json"),
    ],
)
def test_suggestions_appear_only_under_the_name_fairleadctl(links, line, code, wanted):
    words = line.format(port=free_port()).split()
    theirs, ours = (run(links / name, *words, code=code).stderr for name in ("etcdctl", "fairleadctl"))
    assert wanted in ours and wanted not in theirs
    if code != 0:  # scripts see the same
        assert theirs.split("\n")[0] == ours.split("\n")[0].replace("fairleadctl", "etcdctl")


def test_suggestions_for_commands_and_variables():
    assert "\tsnapshot\n" in fairleadctl("snapshop", code=None).stderr
    assert "\tmember\n" in fairleadctl("membre", "list", code=None).stderr
    done = fairleadctl(
        "get", "k", f"--endpoints=127.0.0.1:{free_port()}", "--command-timeout=1ms", env={"ETCDCTL_ENDPOINT": "x"}, code=None
    )
    assert "did you mean ETCDCTL_ENDPOINTS?" in done.stderr


def test_the_help_lists_each_command_once_in_a_group():
    groups = dict(re.findall(r"^(.*) Commands:\n((?:  .*\n)+)", fairleadctl("--help").stdout, re.M))
    names = {heading: [line.split()[0] for line in lines.splitlines()] for heading, lines in groups.items()}
    assert names["Backup and Restore"] == ["snapshot", "rollback"]
    assert names["Other"] == ["completion", "version", "options"], "a new command belongs in a group"
    assert len(set().union(*names.values())) == sum(map(len, names.values()))


@pytest.mark.parametrize("line", ["backup", "backup --help", "backup /backups/today.db"])
def test_backup_points_to_snapshot_save(line):
    assert "Did you mean this?\n\tsnapshot save\n" in fairleadctl(*line.split(), code=1).stderr
