#!/usr/bin/env python3
"""share.py NAME: members count the words in the keys /share/parts/*. The leader assigns parts and publishes the sum.

Each member has a unique name and a key with a lease. The owner of the oldest key is the leader. All state is in the
store, so a new leader can resume. Parts of a failed member are reassigned. The sum is /share/result. Parts never change.

The usual mistake is to check for leadership and then write: the lease can expire in between. Here each write is a
transaction that succeeds only if the writer's key is unchanged. While that key exists, no older one can appear.
"""

import asyncio
import os
import sys
import zlib

import aetcd

HOST, PORT = os.environ.get("ENDPOINT", "localhost:2379").rsplit(":", 1)
TTL = int(os.environ.get("TTL", "60"))


def plan(state: dict[str, str], name: str) -> dict[str, str]:
    """Returns the writes that this member must make. `state` is ordered by create revision."""
    members, parts, owners, counts = (
        {key.removeprefix(folder): value for key, value in state.items() if key.startswith(folder)}
        for folder in ("members/", "parts/", "owners/", "counts/")
    )
    names, todo = list(members), [part for part in parts if part not in counts][:100]  # A transaction holds 128 puts.
    writes = {f"counts/{part}": str(len(parts[part].split())) for part in todo if owners.get(part) == name}
    if names[0] == name:
        writes |= {f"owners/{part}": names[zlib.crc32(part.encode()) % len(names)] for part in todo if owners.get(part) not in members}
        total = str(sum(int(counts.get(part, 0)) for part in parts))
        if parts and not todo and state.get("result") != total:
            writes["result"] = total
    return writes


async def main(name: str) -> None:
    me, lease = f"/share/members/{name}".encode(), 0
    async with aetcd.Client(HOST, int(PORT), timeout=10) as client:
        txn = client.transactions
        while True:
            try:
                found = await client.get_prefix(b"/share/", sort_order="ascend", sort_target="create")
                mine = next((kv for kv in found if kv.key == me and kv.lease == lease), None)
                if not mine or (await client.refresh_lease(lease)).TTL <= 0:
                    lease = (await client.lease(TTL)).id
                    await client.put(me, b"", lease=lease)
                    print("joined", flush=True)
                elif writes := plan({kv.key.decode().removeprefix("/share/"): kv.value.decode() for kv in found}, name):
                    puts = [txn.put(f"/share/{key}".encode(), value.encode()) for key, value in writes.items()]
                    done, _ = await client.transaction([txn.mod(me) == mine.mod_revision], puts, [])
                    print("wrote" if done else "refused", writes, flush=True)
                else:
                    await client.watch_prefix_once(b"/share/", start_revision=found.header.revision + 1, timeout=TTL / 2)
            except aetcd.WatchTimeoutError:
                pass  # time for a heartbeat
            except aetcd.ClientError:
                await asyncio.sleep(1)


asyncio.run(main(sys.argv[1])) if len(sys.argv) == 2 else sys.exit(__doc__)
