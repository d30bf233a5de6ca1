#!/usr/bin/env python3
"""cache.py COMMAND...: looks up each line of its input: in a local copy, then in the store, then by `COMMAND LINE`.

A key /cache/NAME lives for three days after its last hit. A hit renews the key's lease. The usual mistake is to put
the key again: that is an event, and all watchers drop their copies. To change a value, put the new one.

A watch invalidates the local copies, so it starts before the first get, and all copies are dropped if it fails.
A copy can be stale while an event is in transit. This example does not limit the number of copies.
"""

import asyncio
import contextlib
import os
import subprocess
import sys

import aetcd

HOST, PORT = os.environ.get("ENDPOINT", "localhost:2379").rsplit(":", 1)
TTL = int(os.environ.get("TTL", "259200"))
copies: dict[bytes, aetcd.Get] = {}
watching = asyncio.Event()
filling = asyncio.Lock()  # Prevents a missed invalidation between a get and storing its result.


async def drop_copies(client: aetcd.Client) -> None:
    while True:
        with contextlib.suppress(aetcd.ClientError):
            events = await client.watch_prefix(b"/cache/")
            async with filling:
                watching.set()
            async for event in events:
                async with filling:
                    if event.kv.key in copies and copies[event.kv.key].mod_revision < event.kv.mod_revision:
                        del copies[event.kv.key]
                        print("dropped", event.kv.key.decode(), file=sys.stderr)
        async with filling:
            watching.clear()
            copies.clear()
        await asyncio.sleep(1)


async def look_up(client: aetcd.Client, name: str) -> tuple[str, bytes]:
    key, txn = f"/cache/{name}".encode(), client.transactions
    with contextlib.suppress(aetcd.ClientError):  # Without the store, every lookup is a miss.
        async with filling:
            source, found = ("local", copies[key]) if key in copies else ("store", await client.get(key))
            if found and watching.is_set():
                copies[key] = found
        if found and (not found.lease or (await client.refresh_lease(found.lease)).TTL > 0):
            return source, found.value
    value = (await asyncio.to_thread(subprocess.check_output, [*sys.argv[1:], name], stdin=subprocess.DEVNULL)).strip()
    with contextlib.suppress(aetcd.ClientError):  # Put only if absent, because a concurrent write is newer.
        lease = await client.lease(TTL)
        stored, _ = await client.transaction([txn.version(key) == 0], [txn.put(key, value, lease=lease)], [])
        if not stored:
            await lease.revoke()
    return "computed", value


async def main() -> None:
    async with aetcd.Client(HOST, int(PORT), timeout=10, options={"grpc.keepalive_time_ms": 10_000}) as client:
        watcher = asyncio.create_task(drop_copies(client))
        while line := await asyncio.to_thread(sys.stdin.readline):
            source, value = await look_up(client, line.strip())
            print(source, value.decode(), flush=True)
        watcher.cancel()


asyncio.run(main()) if len(sys.argv) > 1 else sys.exit(__doc__)
