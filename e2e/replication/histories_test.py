"""Generated sequences of what administrators do, with real processes. server/sim/histories.cc is the simulator's version.

After every step, four rules must hold:

1. A restore returns exactly a state that the intended history had, or refuses for a reason that the model knows.
2. At most one cluster of a pair accepts writes, except for a drilled copy or after a confirmation.
3. A command that reports success has done what it says.
4. Every range that `snapshot list` calls recoverable can be restored.

FAIRLEAD_SEED=S FAIRLEAD_SEEDS=N runs N seeds from S on, and FAIRLEAD_SEED alone runs that one. Requires faketime.
"""

import datetime
import itertools
import json
import os
import random
import re
import secrets
import shutil
import time

import pytest
from harness import CallError, Cluster, Process, b64, programs, run, unb64
from sites import Pair, role

FIRST_SEED = int(os.environ.get("FAIRLEAD_SEED", "1"))
SEEDS = int(os.environ.get("FAIRLEAD_SEEDS", "1" if "FAIRLEAD_SEED" in os.environ else "3"))
# Without these capabilities, root cannot read a file whose mode is 0 either.
CTL = [*(["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []), programs.FAIRLEADCTL]


class History:
    """The model of one timeline. Every write has a unique value."""

    def __init__(self, parent=None, branch_revision=0):
        self.writes = [write for write in parent.writes if write[0] <= branch_revision] if parent else []
        self.timeline, self.stored = "", 0  # `stored` is the highest revision that the store is known to have.

    def state(self, revision):
        return {key: (value, written) for written, key, value in self.writes if written <= revision}


def read(member):
    response = member.call("kv/range", {"key": b64("\0"), "range_end": b64("\0"), "serializable": True})
    state = {unb64(kv["key"]): (unb64(kv["value"]), int(kv["mod_revision"])) for kv in response.get("kvs", [])}
    return int(response["header"]["revision"]), state


def accepts_writes(cluster):
    try:
        return bool(cluster[0].call("kv/deleterange", {"key": b64("absent")}))
    except CallError as error:
        assert re.search("standby|demoted", str(error)), error
        return False


class World:
    """The clusters, the store and the model, with the checks of the rules."""

    def __init__(self, work, seed):
        # The checks depend on timing, so they have their own generator, and a seed always has the same steps.
        self.rng, self.check_rng = random.Random(seed), random.Random(-seed)
        self.work, self.store, self.numbers = work, work / "store", itertools.count()
        self.writable = {}  # For each cluster, this says whether it should accept writes while it runs.
        self.production, self.history, self.serving = self.new_cluster().start(), History(), True
        self.intended = self.history  # This is the last history of production that the store has heard of.
        self.standby = self.archiver = self.other_archiver = self.replicator = None
        self.timelines, self.old_pairs, self.moments, self.contents = {}, [], [], {}
        self.scratch = self.new_cluster()[0]  # The checks restore into this member.
        self.keys, self.clock, self.damaged = [], {}, []
        self.ambiguous = False  # The store has a test copy, or a cluster that restarted empty.

    def new_cluster(self):
        cluster = Cluster(self.work, 1, name=f"c{next(self.numbers)}-")
        self.writable[cluster] = True
        return cluster

    def snapshot(self, *args, **options):
        result = self.work / "result.json"
        result.unlink(missing_ok=True)
        done = run(*CTL, "snapshot", *args, f"--result-file={result}", **options)
        assert result.exists(), f"the command wrote no result: {done}"
        return done, json.loads(result.read_text())

    def ranges(self):
        listed = json.loads(run(*CTL, "snapshot", "list", self.store, "-w=json").stdout)
        return [span for span in listed.get("archive", []) if span["state"] == "recoverable"]

    def restore(self, member, *flags):
        """Tries each key, the newest first. Returns the result, or the message of a refusal."""
        flags += (f"--data-dir={member.data}", f"--name={member.name}", f"--initial-cluster={member.initial_cluster}")
        flags += (f"--initial-advertise-peer-urls={member.peer_url}",)
        shutil.rmtree(member.data, ignore_errors=True)
        for key in [[f"--encryption-key-file={key}"] for key in reversed(self.keys)] or [[]]:
            done, result = self.snapshot("restore", self.store, *key, *flags, code=None)
            if done.returncode == 0:
                return result | {"output": done.stderr}
            assert done.returncode > 0 and not member.data.exists(), f"rule 3: a failed restore has crashed or left data: {done}"
            if result.get("reason") != "WrongKey":
                break
        return done.stderr

    def expect_restore(self, history, *flags, may_refuse, revisions, rule=1):
        """Returns whether the restore succeeded. `revisions` are the lowest and the highest that it may return."""
        member, what = self.scratch, f"rule {rule}: restore {' '.join(flags)}"
        result = self.restore(member, *flags)
        if isinstance(result, str):
            assert may_refuse, f"{what} was refused: {result}"
            return False
        revision, identity = result["revision"], (result["revision"], result["restored"]["hash"])
        if identity not in self.contents:  # Starting a member is the most expensive part of a check.
            with member.start():
                self.contents[identity] = read(member)
        assert self.contents[identity] == (revision, history.state(revision)), f"{what} returned another history: {result}"
        assert revisions[0] <= revision <= revisions[1], f"{what} returned revision {revision}, outside {revisions}: {result}"
        return True

    def check(self):
        for cluster, writable in self.writable.items():
            assert not cluster.running() or accepts_writes(cluster) == writable, f"rule 2: {cluster[0].name} should have {writable=}"
        if self.serving:
            revision, state = read(self.production[0])
            assert state == self.history.state(revision), "rule 3: production does not have the data of its history"
            self.moments.append((datetime.datetime.now(datetime.UTC).isoformat(), self.history, revision))

        history, latest = self.intended, (self.intended.stored, float("inf"))
        unclear = self.ambiguous or (self.clock and len(self.timelines) > 1)
        if not self.expect_restore(history, may_refuse=unclear or self.damaged, revisions=latest):
            self.expect_restore(history, f"--timeline={history.timeline}", may_refuse=self.damaged, revisions=latest)
        if self.clock or self.check_rng.random() < 0.5:
            revision = self.check_rng.choice([write[0] for write in history.writes if write[0] <= history.stored])
            self.expect_restore(history, f"--to-rev={revision}", may_refuse=True, revisions=(revision, revision))
        else:
            moment, history, revision = self.check_rng.choice(self.moments)
            self.expect_restore(history, f"--to-time={moment}", may_refuse=True, revisions=(1, revision))
        for span in self.ranges():
            self.check_range(span)

    def check_range(self, span):
        timeline, revisions = span["timeline"], (span["firstRevision"], span["lastRevision"])
        if self.clock or self.check_rng.random() < 0.7:
            revision = self.check_rng.choice([*revisions, self.check_rng.randint(*revisions)])
            point, revisions = f"--to-rev={revision}", (revision, revision)
        else:
            point = f"--to-time={span[self.check_rng.choice(['from', 'to'])]}"
        # `list` does not read whole files, so damage to this timeline may be left for `verify` to report.
        history, damaged = self.timelines[timeline], any(timeline in str(path) for path in self.damaged)
        if not self.expect_restore(history, f"--timeline={timeline}", point, may_refuse=damaged, revisions=revisions, rule=4):
            assert run(*CTL, "snapshot", "verify", self.store, code=None).returncode != 0, f"rule 4: verify accepts {span}"


class Administrator(World):
    def steps(self):
        """Returns the steps that are possible now. Frequent ones appear several times."""
        steps = [self.restore_in_place, self.damage_a_file] + [self.promote] * 2 * bool(self.standby)
        if not self.serving:
            return steps + [self.restore_in_place] * 2
        steps += [self.write, self.save, self.toggle_archiver] * 2 + [self.toggle_replicator] * (1 if self.standby else 4)
        steps += [self.lose_production, self.restart_empty, self.restore_a_copy, self.rotate_the_key, self.set_the_clock_wrong]
        steps += [self.switch_over, self.switch_over, self.drill] * 2 * bool(self.standby)
        return steps + [self.restart_an_old_command] * 3 * bool(self.old_pairs)

    def run(self):
        if self.chance(0.3):
            self.rotate_the_key()
        self.write()
        self.announce()
        self.check()
        for number in range(self.rng.randint(8, 12)):
            step = self.rng.choice(self.steps())
            print(f"step {number + 1}: {step.__name__.replace('_', ' ')}")
            step()
            self.check()

    def write(self):
        revision = self.put(self.production, self.history)
        if self.archiver:
            self.announce()
        if self.chance(0.15):
            self.production[0].call("kv/compaction", {"revision": revision})

    def save(self):
        from_standby = self.standby and self.intended is self.history and self.chance(0.5)
        self.back_up(self.standby if from_standby else self.production, self.history)
        self.intended = self.history

    def toggle_archiver(self):
        if self.archiver:
            self.stop("archiver")
        else:
            self.archiver = self.start_archiver(self.production)
            self.announce()

    def toggle_replicator(self):
        if self.replicator:
            self.stop("replicator")
            self.write()  # The standby now lags.
        else:
            self.standby = self.standby or self.new_cluster().start()
            self.replicator, self.writable[self.standby] = Pair(self.production, self.standby).replicate(), False

    def switch_over(self):
        old = self.production
        Pair(old, self.standby).run("switchover", "--yes")
        self.stop("archiver")
        self.writable[old] = False
        self.take_over(History(self.history, float("inf")))
        self.stop("replicator")
        if self.chance(0.5):
            self.standby = old
            self.toggle_replicator()
        self.write()
        if self.chance(0.7):
            self.announce()

    def promote(self):
        old, returns = self.production, self.serving and self.chance(0.5)
        self.lose_production()
        self.stop("archiver")
        history = History(self.history, read(self.standby[0])[0])
        self.standby.ctl("promote", "--force", f"--from={old.endpoints}")
        self.take_over(history)
        if returns:
            fence, self.writable[old] = self.replicator or Pair(old, self.production).spawn("replicate", "--fence-only"), False
            old.start()
            assert fence.wait() == 0, fence.log()
        self.stop("replicator")
        self.write()
        self.announce()

    def drill(self):
        """Before there was --drill, people stopped the replicator and used --force."""
        copy, with_force = self.standby, self.chance(0.3)
        history = History(self.history, read(copy[0])[0])
        if with_force:
            self.stop("replicator")
        copy.ctl("promote", "--force" if with_force else "--drill")
        if self.replicator:
            self.replicator.wait()
        self.standby, self.replicator, self.writable[copy] = None, None, True
        self.old_pairs.append((self.production, copy))
        if not with_force:
            self.back_up_other(copy, history)

    def restart_an_old_command(self):
        source, target = self.rng.choice(self.old_pairs)[:: self.rng.choice([1, 1, -1])]
        repeats_switchover = self.chance(0.3)
        if not (source.running() and target.running()):
            return
        if repeats_switchover and role(target) != "standby":
            if Pair(source, target).run("switchover", "--yes", code=None).returncode == 0:
                assert accepts_writes(target) and not accepts_writes(source), "rule 3: a switchover has moved nothing"
            return
        with Pair(source, target).spawn("replicate") as process:
            process.wait_until("a result", lambda: not process.running() or process.lines("in sync|retrying|another replicator"))

    def lose_production(self):
        self.production.kill()
        self.serving = False

    def restart_empty(self):
        self.lose_production()
        shutil.rmtree(self.production[0].data)
        self.ambiguous = True
        time.sleep(1)  # Without its manifest, a snapshot has its time in whole seconds.
        self.back_up_other(self.production.start(), History(), self.archiver)

    def restore_in_place(self):
        """A running archiver stays, and finds the restored cluster at the same address."""
        self.lose_production()
        if history := self.restore_some_point(self.production):
            self.stop("replicator")
            self.history, self.serving, self.standby = history, True, None
            self.put(self.production, history)
            self.announce()

    def restore_a_copy(self):
        """Nothing distinguishes a copy from a replacement until production is recorded again."""
        if history := self.restore_some_point(copy := self.new_cluster()):
            self.ambiguous = True
            self.back_up_other(copy, history)
            self.put(self.production, self.history)
            self.announce()

    def rotate_the_key(self):
        self.keys.append(self.work / f"{len(self.keys)}.key")
        self.keys[-1].write_text(secrets.token_hex(32))
        self.restart_archiver()

    def set_the_clock_wrong(self):
        """This affects the programs that write backups, and not the store."""
        library = re.search(r"\S+/libfaketime\.so\.1", run("dpkg", "-L", "libfaketime").stdout)[0]
        offset = self.rng.choice(["+1h", "-1h"])
        self.clock = {"LD_PRELOAD": library, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": 1, "NO_FAKE_STAT": 1}
        self.restart_archiver()

    def damage_a_file(self):
        self.stop("archiver", "other_archiver")  # They would merge files meanwhile.
        files = sorted((path for path in self.store.rglob("*") if path.is_file()), key=lambda path: path.stat().st_mtime_ns)
        victim, how = files[int(self.rng.random() * len(files))], self.rng.choice(["unreadable", "truncated", "flipped"])
        print(f"  {victim.relative_to(self.store)} is {how}")
        if victim in self.damaged:
            return
        self.damaged.append(victim)
        data = victim.read_bytes()
        middle = len(data) // 2
        if how == "unreadable":
            victim.chmod(0)
        else:
            victim.write_bytes(data[:middle] + (bytes([data[middle] ^ 0x80]) + data[middle + 1 :] if how == "flipped" else b""))

    # The steps use the following helpers.

    def chance(self, probability):
        return self.rng.random() < probability

    def stop(self, *names):
        for name in names:
            if process := getattr(self, name):
                process.stop()
                setattr(self, name, None)

    def put(self, cluster, history):
        for _ in range(self.rng.randint(1, 3)):
            key, value = self.rng.choice("abcd"), f"value {next(self.numbers)}"
            history.writes.append((int(cluster[0].put(key, value)["header"]["revision"]), key, value))
        if cluster is self.production and self.replicator and self.serving:
            self.replicator.wait_until("the standby to catch up", lambda: read(self.standby[0]) == read(cluster[0]))
        return history.writes[-1][0]

    def take_over(self, history):
        self.old_pairs.append((self.production, self.standby))
        self.production, self.standby, self.history, self.serving = self.standby, None, history, True
        self.writable[self.production] = True

    def backup_flags(self, cluster):
        return [*cluster.client_flags(), f"--to={self.store}", "--name=prod", *(f"--encryption-key-file={key}" for key in self.keys[-1:])]

    def start_archiver(self, cluster):
        command = *CTL, "snapshot", "archive", *self.backup_flags(cluster), "--upload-interval=100ms"
        archiver = Process(self.work / f"archiver-{next(self.numbers)}.log", *command, env=self.clock).spawn()
        archiver.wait_for_log("archiving changes to")
        return archiver

    def restart_archiver(self):
        if self.archiver:
            self.stop("archiver")
            self.put(self.production, self.history)
            self.toggle_archiver()

    def back_up(self, cluster, history, archiver=None):
        """Waits for the archiver, or saves a snapshot if there is none."""
        revision = read(cluster[0])[0]
        history.timeline = max(re.findall(r'timeline="(\w+)"', cluster[0].request("GET", "/metrics").text))  # One metric may have 0.
        self.timelines[history.timeline], history.stored = history, max(history.stored, revision)
        if archiver:
            archiver.wait_until(
                f"revision {revision} in the archive",
                lambda: any(span["timeline"] == history.timeline and span["lastRevision"] >= revision for span in self.ranges()),
            )
        else:
            saved = self.snapshot("save", *self.backup_flags(cluster), env=self.clock)[1]
            assert saved["revision"] == revision, f"rule 3: the cluster is at revision {revision}, but the snapshot is {saved}"

    def announce(self):
        if not self.archiver and self.chance(0.6):
            self.archiver = self.start_archiver(self.production)
        self.back_up(self.production, self.history, self.archiver)
        self.intended = self.history

    def back_up_other(self, cluster, history, archiver=None):
        if self.chance(0.7):
            self.put(cluster, history)
        if not archiver and self.chance(0.6):
            self.stop("other_archiver")
            archiver = self.other_archiver = self.start_archiver(cluster)
        self.back_up(cluster, history, archiver)
        if cluster is self.production or self.chance(0.6):
            self.stop("other_archiver")

    def restore_some_point(self, cluster):
        """The administrator knows the timeline, and names it. Returns the new history, or None after a refusal."""
        parent, earlier, position = self.intended, self.chance(0.6), self.rng.random()
        flags, lowest, highest = [f"--timeline={parent.timeline}"], parent.stored, float("inf")
        spans = [span for span in self.ranges() if span["timeline"] == parent.timeline]
        revisions = [write[0] for write in parent.writes if any(s["firstRevision"] <= write[0] <= s["lastRevision"] for s in spans)]
        if earlier and revisions:
            lowest = highest = revisions[int(position * len(revisions))]
            flags.append(f"--to-rev={lowest}")
        flags += ["--bump-revision=1000", "--mark-compacted"] * self.chance(0.5)
        print(f"  restore {' '.join(flags)}")
        result = self.restore(cluster[0], *flags)
        if isinstance(result, str):
            assert self.damaged, f"rule 1: the restore was refused: {result}"
            return None
        state = read(cluster.start()[0])[1]
        assert lowest <= result["revision"] <= highest and state == parent.state(result["revision"]), f"rule 1: {result} has {state}"
        return History(parent, result["revision"])


@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + SEEDS))
def test_a_sequence_of_administrator_actions(work, seed):
    print(f"FAIRLEAD_SEED={seed}")
    Administrator(work, seed).run()
