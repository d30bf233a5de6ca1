"""Two servers under the same load at the same time: a duet (Bulej et al., "Duet Benchmarking", ICPE 2020).

The speed of a shared machine changes by tens of percent from one second to the next, so runs that take turns cannot show a
difference of 3 %. In a duet both servers share one CPU and both load generators another, and every disturbance hits both.
"""

import os
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

_side = threading.local()


def playing() -> bool:
    return hasattr(_side, "barrier")


def play(part: Callable[[Any], None], contenders: Sequence[Any]) -> None:
    """Runs the part for each contender at once. The servers that it starts inherit their CPU from its thread."""
    cpus = sorted(os.sched_getaffinity(0))
    barrier = threading.Barrier(len(contenders))

    def side(contender: Any) -> None:
        _side.barrier, _side.load_cpu = barrier, cpus[-1]
        os.sched_setaffinity(0, {cpus[0]})
        try:
            part(contender)
        except threading.BrokenBarrierError:
            pass  # the other side has failed, and raises its own error
        except BaseException:
            barrier.abort()
            raise

    with ThreadPoolExecutor(len(contenders)) as threads:
        try:
            list(threads.map(side, contenders))
        finally:
            barrier.abort()  # after Ctrl-C each side stops its servers before its next load


@contextmanager
def in_step() -> Iterator[None]:
    """Makes both sides start a load together and wait until both have finished it. Does nothing outside a duet."""
    if not playing():
        yield
        return
    server_cpus = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {_side.load_cpu})
    try:
        _side.barrier.wait()
        yield
        _side.barrier.wait()
    finally:
        os.sched_setaffinity(0, server_cpus)
