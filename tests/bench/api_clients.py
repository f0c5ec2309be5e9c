"""Concurrent HTTPS clients for `./build.sh bench api`, which runs this program on a node.

It reads its settings as JSON from standard input, and prints the seconds of each request. It uses
bare streams, because a slower client would hide the difference between two routes.
"""

from __future__ import annotations

import asyncio
import json
import re
import ssl
import sys
import time


async def run_client(host: str, path: str, token: str, seconds: float) -> list[float]:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    reader, writer = await asyncio.open_connection(host, 8006, ssl=context, limit=1 << 22)
    head = f"GET /api2/json{path} HTTP/1.1\r\nHost: node\r\nAuthorization: PVEAPIToken={token}"
    end, times = time.monotonic() + seconds, list[float]()
    while not times or time.monotonic() < end:
        begin = time.monotonic()
        writer.write(f"{head}\r\n\r\n".encode())
        while (answer := await reader.readuntil(b"\r\n\r\n")).startswith(b"HTTP/1.1 100"):
            continue
        length = re.search(rb"content-length: (\d+)", answer)
        assert length and answer.startswith(b"HTTP/1.1 200"), answer
        await reader.readexactly(int(length[1]))
        times.append(time.monotonic() - begin)
    writer.close()
    return times


async def main() -> None:
    settings = json.load(sys.stdin)
    clients = (run_client(**settings) for _ in range(settings.pop("clients")))
    print(json.dumps([each for times in await asyncio.gather(*clients) for each in times]))


if __name__ == "__main__":
    asyncio.run(main())
