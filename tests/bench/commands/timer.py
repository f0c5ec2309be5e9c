"""Runs on a node, as a person's session: prints the seconds of the call on standard input.

A call is a shell line, a request to the REST API, or a call of the web UI. Its time includes the
task that it starts.
"""

from __future__ import annotations

import json
import socket
import ssl
import subprocess
import sys
import time
from collections.abc import Callable
from functools import partial
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any

SOCKET, TOKEN = "/run/slipway/api.socket", Path("/root/token")
POLL_SECONDS = 0.05


def run_line(line: str) -> None:
    done = subprocess.run(
        ["sh", "-ec", line], capture_output=True, text=True, stdin=subprocess.DEVNULL
    )
    if done.returncode:
        sys.exit(f"status {done.returncode}: {done.stdout[-300:]}{done.stderr[-1000:]}")


def post_operation(operation: str, request: dict[str, Any]) -> dict[str, Any]:
    """Return the outcome. The request is that of agent/page/core/service.js."""
    body = json.dumps({"request": request, "node": ""})
    head = f"POST /v1/operations/{operation} HTTP/1.0\r\nContent-Length: {len(body)}"
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(SOCKET)
        connection.sendall(f"{head}\r\n\r\n{body}".encode())
        lines = [line for line in connection.makefile() if line.startswith("{")]
    outcome: dict[str, Any] = json.loads(lines[-1])
    if "error" in outcome:
        sys.exit(outcome["error"]["message"])
    return outcome


def call_as_page(operation: str, request: dict[str, Any]) -> None:
    if started := post_operation(operation, request).get("task"):
        task = post_operation("task.log", {"id": started, "follow": True, "skip": 0})["result"]
        if task["state"] != "succeeded":
            sys.exit(str(task["error"] or task["state"]))


def send_request(http: HTTPSConnection, method: str, path: str, values: dict[str, Any]) -> Any:
    token = TOKEN.read_text().strip()
    headers = {"Authorization": f"PVEAPIToken={token}", "Content-Type": "application/json"}
    http.request(method, f"/api2/json{path}", json.dumps(values) if values else None, headers)
    response = http.getresponse()
    body = response.read().decode()
    if response.status != 200:
        sys.exit(f"{response.status} {response.reason}: {body}")
    return json.loads(body)["data"]


def call_api(http: HTTPSConnection, method: str, path: str, values: dict[str, Any]) -> None:
    started = send_request(http, method, path, values)
    if isinstance(started, str) and started.startswith("UPID:"):
        status = f"/nodes/{started.split(':')[1]}/tasks/{started}/status"
        while not (outcome := send_request(http, "GET", status, {}).get("exitstatus")):
            time.sleep(POLL_SECONDS)
        if outcome != "OK":
            sys.exit(outcome)


def prepare(call: Any) -> Callable[[], None]:
    """A client of the API keeps its connection, so the handshake is not timed."""
    if isinstance(call, str):
        return partial(run_line, call)
    if "operation" in call:
        return partial(call_as_page, **call)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    http = HTTPSConnection("localhost", 8006, context=context)
    http.connect()
    return partial(call_api, http, **call)


if __name__ == "__main__":
    work = prepare(json.load(sys.stdin))
    begin = time.monotonic()
    work()
    print(time.monotonic() - begin)
