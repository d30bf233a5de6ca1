"""Tests that the history checker finds each kind of violation and accepts a valid history."""

import pytest
from history import UNKNOWN, Event, Read, Record, Write, check

HISTORY = [Event(2, "a", "1", 0), Event(3, "b", "1", 0), Event(4, "a", "2", 2), Event(5, "a", None, 4)]


@pytest.fixture
def record():
    record = Record()
    for write in (Write(0, 1, "a", "1", 2), Write(0, 3, "b", "1", 3), Write(2, 4, "a", "2", UNKNOWN), Write(5, 6, "a", None, 5)):
        record.add(write)
    record.add(Read(2, 3, "a", "1", 3))
    record.add(Read(7, 8, "a", None, 5))
    record.watches = {"m1": list(HISTORY)}
    return record


def expect(record, word, history=HISTORY):
    faults = check(record, history)
    assert faults and all(fault.startswith(word) for fault in faults), faults


def test_a_good_history(record):
    assert check(record, HISTORY) == []


def test_a_write_of_unknown_outcome_may_be_missing(record):
    record.add(Write(2, 4, "a", "never", UNKNOWN))
    assert check(record, HISTORY) == []


def test_an_acknowledged_write_is_missing(record):
    record.add(Write(7, 8, "c", "1", 6))
    expect(record, "lost")


def test_another_value_at_its_revision(record):
    record.add(Write(0, 9, "b", "other", 3))
    expect(record, "lost")


def test_a_write_that_took_effect_twice(record):
    again = [*HISTORY, Event(6, "a", "2", 5)]
    record.watches = {}
    expect(record, "repeated", again)


def test_a_value_that_was_not_there(record):
    record.add(Read(0, 9, "a", "2", 3))
    expect(record, "wrong")


def test_a_read_at_an_old_revision(record):
    record.add(Read(7, 8, "b", "1", 4))
    expect(record, "stale")


def test_a_write_before_one_that_had_ended(record):
    record.writes[0] = Write(7, 8, "a", "1", 2)
    expect(record, "stale")


def test_a_watch_that_misses_repeats_or_reorders_events(record):
    for events in (
        HISTORY[:-1],
        HISTORY[1:],
        [*HISTORY, HISTORY[-1]],
        [HISTORY[1], HISTORY[0], *HISTORY[2:]],
        [*HISTORY[:3], Event(5, "a", None, 2)],
        [],
    ):
        record.watches = {"m1": events}
        expect(record, "watch m1")
