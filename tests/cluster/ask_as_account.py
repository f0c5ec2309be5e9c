"""Runs on a node as any account, and prints all that it is told. It needs no checkout.

processes   prints each new command line, until the standard input ends
ask         tries the queries of the standard input, and prints the answers by query
call        calls one operation, waits for its task, and prints the result
send        sends one request with root's token, and waits for its task
"""

import json
import os
import select
import socket
import ssl
import subprocess
import sys
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPSConnection
from pathlib import Path
from urllib.parse import quote

SECONDS, SAMPLE_SECONDS = 300, 0.02
JSON = {"Content-Type": "application/json"}


def print_processes():
    seen = set()
    while not select.select([sys.stdin], [], [], SAMPLE_SECONDS)[0]:
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with suppress(OSError), open(f"/proc/{pid}/cmdline", "rb", buffering=0) as file:
                if (line := file.read()) not in seen:
                    seen.add(line)
                    print(line.replace(b"\0", b" "), flush=True)


def run_command(line):
    options = {"stdin": subprocess.DEVNULL, "stderr": subprocess.STDOUT, "timeout": SECONDS}
    return subprocess.run(line, shell=True, stdout=subprocess.PIPE, **options).stdout


def call_operation(name, request):
    with closing(HTTPConnection("localhost")) as connection:
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(SECONDS)
        connection.sock.connect("/run/slipway/api.socket")
        connection.request("POST", f"/v1/operations/{name}", json.dumps({"request": request}))
        response = connection.getresponse()
        # Such an answer never ends.
        return next(x for x in response if x.strip()) if ".follow" in name else response.read()


def request_api(method, path, headers, values=None):
    context = ssl._create_unverified_context()
    with closing(HTTPSConnection("127.0.0.1", 8006, timeout=SECONDS, context=context)) as server:
        server.request(method, path, values and json.dumps(values), headers | JSON)
        response = server.getresponse()
        return response.status, f"{response.reason} ".encode(), response.read()


def log_in(login):
    status, _, body = request_api("POST", "/api2/json/access/ticket", {}, login)
    ticket = json.loads(body)["data"]["ticket"] if status == 200 else ""
    return {"Cookie": f"PVEAuthCookie={quote(ticket)}"} if ticket else {}


def ask(login, commands, operations, paths):
    answers = {f"command {line}": run_command(line) for line in commands}
    for name, request in operations:
        answers[f"operation {name} {request}"] = call_operation(name, request)
    headers = log_in(login) if paths else {}
    for path in paths:
        answers[f"API {path}"] = b"".join(request_api("GET", path, headers)[1:])
    json.dump({query: text.decode(errors="replace") for query, text in answers.items()}, sys.stdout)


def call(name, request):
    last = json.loads(call_operation(name, request).strip().splitlines()[-1])
    if "task" in last:
        call_operation("task.log", {"id": last["task"], "follow": True})
        last = json.loads(call_operation("task.show", {"id": last["task"]}))["result"]
    print(last.get("error") or last["result"])
    sys.exit(bool(last.get("error")))


def send(method, path, values):
    token = Path("/root/token").read_text().strip().removeprefix("PVEAPIToken=")
    headers = {"Authorization": f"PVEAPIToken={token}"}
    status, reason, body = request_api(method, path, headers, values)
    print((reason + body).decode())
    task, outcome = json.loads(body)["data"], "OK" if status == 200 else status
    if str(task).startswith("UPID:"):
        path = f"/api2/json/nodes/{task.split(':')[1]}/tasks/{quote(task)}/status"
        while "exitstatus" not in (
            found := json.loads(request_api("GET", path, headers)[2])["data"]
        ):
            time.sleep(0.5)
        outcome = found["exitstatus"]
    sys.exit(0 if outcome == "OK" else str(outcome))


if __name__ == "__main__":
    if sys.argv[1] == "processes":
        print_processes()
    else:
        {"ask": ask, "call": call, "send": send}[sys.argv[1]](*json.load(sys.stdin))
