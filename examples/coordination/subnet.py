#!/usr/bin/env python3
"""subnet.py NETWORK ADDRESS: leases a /24 of an overlay network for the host at ADDRESS, and prints all routes.

A transaction creates the subnet's key only if it is absent. The usual mistakes: a get and then a put, which gives
two hosts one subnet; and a new subnet after each restart, while the containers still have the old addresses.
The TTL is one day, so the lease survives a reboot or an outage of the store. If the lease cannot be renewed in time,
the program exits, because another host may acquire the subnet.
"""

import asyncio
import ipaddress
import os
import random
import sys
import time

import aetcd

HOST, PORT = os.environ.get("ENDPOINT", "localhost:2379").rsplit(":", 1)
TTL = int(os.environ.get("TTL", "86400"))
PREFIX = b"/network/subnets/"


async def acquire(client: aetcd.Client, network: str, address: bytes, lease: aetcd.Lease) -> bytes:
    keys = {PREFIX + str(subnet).encode() for subnet in ipaddress.ip_network(network).subnets(new_prefix=24)}
    txn = client.transactions
    while True:
        found = await client.get_prefix(PREFIX)
        mine = [(kv.key, kv.mod_revision) for kv in found if kv.value == address and kv.key in keys]
        free = [(key, 0) for key in keys - {kv.key for kv in found}]  # A missing key has the revision 0.
        if not mine and not free:
            sys.exit(f"no subnet of {network} is free")
        # A random choice avoids conflicts between hosts that start together.
        key, revision = random.choice(mine or free)
        won, _ = await client.transaction([txn.mod(key) == revision], [txn.put(key, address, lease=lease)], [])
        if won:
            return key


async def main(network: str, address: str) -> str:
    async with aetcd.Client(HOST, int(PORT), timeout=10) as client:
        renewed = time.monotonic()
        lease = await client.lease(TTL)
        key = await acquire(client, network, address.encode(), lease)
        print("subnet", key.removeprefix(PREFIX).decode(), flush=True)
        while (sent_at := time.monotonic()) < renewed + TTL * 2 / 3:
            try:
                if (await lease.refresh()).TTL > 0:
                    renewed = sent_at  # The server restarted the TTL after this time.
                found = await client.get_prefix(PREFIX)
                if not any(kv.key == key and kv.lease == lease.id for kv in found):
                    break
                routes = [f"{kv.key.removeprefix(PREFIX).decode()} via {kv.value.decode()}" for kv in found if kv.key != key]
                print("routes:", ", ".join(routes), flush=True)
                await client.watch_prefix_once(PREFIX, start_revision=found.header.revision + 1, timeout=min(60, TTL / 6))
            except aetcd.ClientError:
                await asyncio.sleep(1)
    return "subnet lost"


sys.exit(asyncio.run(main(*sys.argv[1:])) if len(sys.argv) == 3 else __doc__)
