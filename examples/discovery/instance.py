#!/usr/bin/env python3
"""instance.py SERVICE HOST:PORT: a web server that stays registered while it is running.

The key is attached to a lease. Heartbeats keep the lease alive, so the key expires TTL seconds after a crash.
The order matters: listen, then register; deregister, then stop. The key and value use the format of CoreDNS.

The usual mistake is to register once. The lease can expire during a long pause or a network fault, and a heartbeat then
returns a TTL of 0 instead of an error. The instance must register again, or it would keep running unregistered.
"""

import asyncio
import contextlib
import json
import os
import signal
import sys

import aetcd

HOST, PORT = os.environ.get("ENDPOINT", "localhost:2379").rsplit(":", 1)
TTL = int(os.environ.get("TTL", "5"))


async def register(client: aetcd.Client, key: str, record: str) -> None:
    while True:
        try:
            lease = await client.lease(TTL)
            await client.put(key.encode(), record.encode(), lease=lease)
            print("registered", flush=True)
            while (await lease.refresh()).TTL > 0:
                await asyncio.sleep(TTL / 3)  # a heartbeat may be late
            print("lease lost", flush=True)
        except aetcd.ClientError as error:  # The next put moves the key to a new lease, without a gap.
            print(error, file=sys.stderr)
            await asyncio.sleep(1)


async def main(service: str, address: str) -> None:
    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
            await reader.readuntil(b"\r\n\r\n")
            writer.write(f"HTTP/1.0 200 OK\r\n\r\nhello from {address}\n".encode())

    host, port = address.rsplit(":", 1)
    key = f"/skydns/internal/example/{service}/{host.replace('.', '-')}-{port}"
    record = json.dumps({"host": host, "port": int(port), "ttl": TTL})
    async with await asyncio.start_server(respond, host, port), aetcd.Client(HOST, int(PORT), timeout=TTL) as client:
        registration = asyncio.create_task(register(client, key, record))
        for number in signal.SIGINT, signal.SIGTERM:
            asyncio.get_running_loop().add_signal_handler(number, registration.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await registration
        await client.delete(key.encode())  # Do not wait for the lease to expire.


asyncio.run(main(*sys.argv[1:])) if len(sys.argv) == 3 else sys.exit(__doc__)
