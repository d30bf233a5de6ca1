#!/usr/bin/env python3
"""proxy.py SERVICE PORT: forwards each TCP connection to the registered instance with the fewest connections.

discovery/instance.py registers the instances. The proxy caches the list and reloads it after each change, so
connections never wait for the store, and the proxy keeps working while the store is down.

The usual mistake is to trust the list. A dead instance is listed until its lease expires, so the proxy tries the next.
"""

import asyncio
import collections
import contextlib
import json
import os
import random
import sys

import aetcd

HOST, PORT = os.environ.get("ENDPOINT", "localhost:2379").rsplit(":", 1)
instances: list[tuple[str, int]] = []
connections: collections.Counter[tuple[str, int]] = collections.Counter()


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.suppress(OSError):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()
    with contextlib.suppress(OSError):
        writer.write_eof()


async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer):
        # Break ties randomly; otherwise all proxies would pick the same instance.
        for address in sorted(instances, key=lambda address: (connections[address], random.random())):
            connections[address] += 1
            try:
                responses, requests = await asyncio.wait_for(asyncio.open_connection(*address), 5)
                with contextlib.closing(requests):
                    await asyncio.gather(copy(reader, requests), copy(responses, writer))
                return
            except OSError as error:  # Nothing was sent yet, so a retry is safe.
                print("skipped", address, error, flush=True)
            finally:
                connections[address] -= 1


async def main(service: str, port: str) -> None:
    prefix = f"/skydns/internal/example/{service}/".encode()
    async with await asyncio.start_server(forward, "127.0.0.1", port), aetcd.Client(HOST, int(PORT), timeout=10) as client:
        while True:
            try:
                found = await client.get_prefix(prefix)
                instances[:] = [(record["host"], record["port"]) for record in (json.loads(kv.value) for kv in found)]
                print("instances:", instances, flush=True)
                await client.watch_prefix_once(prefix, start_revision=found.header.revision + 1, timeout=60)
            except aetcd.ClientError:
                await asyncio.sleep(1)


asyncio.run(main(*sys.argv[1:])) if len(sys.argv) == 3 else sys.exit(__doc__)
