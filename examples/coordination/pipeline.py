#!/usr/bin/env python3
"""pipeline.py RUN STEP...: runs shell commands in order. The step `confirm` waits TTL seconds for manual approval.

    fairleadctl put /pipelines/RUN/cancel now                     cancels the current step and the pipeline
    fairleadctl put /pipelines/RUN/confirm/2 yes --ignore-lease   confirms step 2; fails if it is too early or too late

One prefix watch covers both keys. The confirmation key has a lease that is never renewed, so its expiry is the
timeout. The usual mistake is to rely only on events, which misses a cancellation before the watch or during a
disconnect. Here an event only triggers another read. This example does not resume a pipeline after a crash.
"""

import asyncio
import contextlib
import os
import signal
import sys
from collections.abc import Callable

import aetcd

HOST, PORT = os.environ.get("ENDPOINT", "localhost:2379").rsplit(":", 1)
TTL = int(os.environ.get("TTL", "600"))
State = dict[bytes, bytes]


async def until(client: aetcd.Client, prefix: bytes, holds: Callable[[State], bool]) -> State:
    while True:
        try:
            found = await client.get_prefix(prefix)
            if holds(state := {kv.key.removeprefix(prefix): kv.value for kv in found}):
                return state
            await client.watch_prefix_once(prefix, start_revision=found.header.revision + 1, timeout=60)
        except aetcd.ClientError:
            await asyncio.sleep(1)


async def confirm(client: aetcd.Client, prefix: bytes, key: bytes) -> str | None:
    await client.put(prefix + key, b"waiting", lease=await client.lease(TTL))
    state = await until(client, prefix, lambda state: b"cancel" in state or state.get(key) != b"waiting")
    return "cancelled" if b"cancel" in state else {None: "timed out", b"yes": None}.get(state.get(key), "refused")


async def execute(client: aetcd.Client, prefix: bytes, command: str) -> str | None:
    if b"cancel" in await until(client, prefix, lambda _: True):
        return "cancelled"
    process = await asyncio.create_subprocess_shell(command, start_new_session=True)
    cancel = asyncio.create_task(until(client, prefix, lambda state: b"cancel" in state))
    try:
        await asyncio.wait([cancel, asyncio.create_task(process.wait())], return_when=asyncio.FIRST_COMPLETED)
        return "cancelled" if cancel.done() else "failed" if process.returncode else None
    finally:
        cancel.cancel()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGTERM)  # includes its child processes
        await process.wait()


async def main(run: str, *steps: str) -> str | None:
    prefix = f"/pipelines/{run}/".encode()
    async with aetcd.Client(HOST, int(PORT), timeout=10) as client:
        for number, step in enumerate(steps, 1):
            print(f"step {number}: {step}", flush=True)
            if end := await (confirm(client, prefix, b"confirm/%d" % number) if step == "confirm" else execute(client, prefix, step)):
                return f"step {number} {end}"
    return None


sys.exit(asyncio.run(main(*sys.argv[1:])) if len(sys.argv) > 2 else __doc__)
