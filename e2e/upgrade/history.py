"""Records client operations and checks them against the store's event history.

Revisions define the order. Every acknowledged write and every read has a revision, which must be consistent with real time and with
the history.
"""

import dataclasses
import itertools
import math
import threading
import time

UNKNOWN = -1


@dataclasses.dataclass(frozen=True)
class Event:
    """A change as a watcher sees it."""

    revision: int
    key: str
    value: str | None  # None for a deletion.
    before: int  # The revision of the previous value, or 0 if there was none.


@dataclasses.dataclass(frozen=True)
class Write:
    begin: float
    end: float
    key: str
    value: str | None
    revision: int  # UNKNOWN if there was no response; the write then took effect at most once.


@dataclasses.dataclass(frozen=True)
class Read:
    begin: float
    end: float
    key: str
    value: str | None
    revision: int  # The revision in the response header.


class Record:
    """The operations of concurrent clients, and the events that each watcher received."""

    def __init__(self) -> None:
        self.writes: list[Write] = []
        self.reads: list[Read] = []
        self.watches: dict[str, list[Event]] = {}
        self._lock = threading.Lock()

    def add(self, what: Write | Read) -> None:
        with self._lock:
            if isinstance(what, Write):
                self.writes.append(what)
            else:
                self.reads.append(what)

    def acknowledged(self) -> int:
        with self._lock:
            return sum(write.revision != UNKNOWN for write in self.writes)


def check(record: Record, history: list[Event]) -> list[str]:
    """Returns one line for each violation. `history` must be complete and in order."""
    return [*_writes(record, history), *_reads(record, history), *_real_time(record), *_watches(record, history)]


def _writes(record: Record, history: list[Event]) -> list[str]:
    faults = []
    happened = {(event.revision, event.key): event for event in history}
    values: dict[tuple[str, str], int] = {}
    for event in history:
        if event.value is not None:
            values[event.key, event.value] = values.get((event.key, event.value), 0) + 1
    for write in record.writes:
        found = happened.get((write.revision, write.key))
        if write.revision != UNKNOWN and (found is None or found.value != write.value):
            faults.append(f"lost: {write} was acknowledged, and the history has {found} there")
        if write.value is not None and values.get((write.key, write.value), 0) > 1:  # each value is written once
            faults.append(f"repeated: {write} took effect {values[write.key, write.value]} times")
    return faults


def _reads(record: Record, history: list[Event]) -> list[str]:
    """A read must return the last value of its key up to its revision."""
    faults = []
    by_key: dict[str, list[Event]] = {}
    for event in history:
        by_key.setdefault(event.key, []).append(event)
    for read in record.reads:
        value = None
        for event in by_key.get(read.key, []):
            if event.revision > read.revision:
                break
            value = event.value
        if value != read.value:
            faults.append(f"wrong: {read}, and the value at that revision is {value}")
    return faults


def _real_time(record: Record) -> list[str]:
    """An operation that starts after another has finished must have a higher revision. For a read it may be equal."""
    faults = []
    everything: list[Write | Read] = [*record.writes, *record.reads]
    ended = sorted((op for op in everything if op.revision != UNKNOWN), key=lambda op: op.end)
    begun = sorted(ended, key=lambda op: op.begin)
    highest: Write | Read | None = None
    at = 0
    for operation in begun:
        while at < len(ended) and ended[at].end < operation.begin:
            if highest is None or ended[at].revision > highest.revision:
                highest = ended[at]
            at += 1
        if highest and operation.revision < highest.revision + isinstance(operation, Write):
            faults.append(f"stale: {operation} began after the end of {highest}")
    return faults


def _watches(record: Record, history: list[Event]) -> list[str]:
    """Each watcher must receive every event exactly once, in order, with the previous value."""
    faults = []
    for name, events in record.watches.items():
        for i in range(max(len(events), len(history))):
            seen, right = (one[i] if i < len(one) else None for one in (events, history))
            if seen != right:
                faults.append(f"watch {name}: event {i} is {seen}, and it should be {right}")
                break
    return faults


def longest_pause(record: Record) -> float:
    """Returns the longest time in seconds without an acknowledged write."""
    ends = sorted(write.end for write in record.writes if write.revision != UNKNOWN)
    return max((later - earlier for earlier, later in itertools.pairwise(ends)), default=math.inf)


now = time.monotonic
