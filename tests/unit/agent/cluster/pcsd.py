"""A pcsd that keeps its cluster in memory, behind a socket as the real one's."""

from __future__ import annotations

import json
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingMixIn, UnixStreamServer
from threading import Thread
from typing import Any
from urllib.parse import parse_qs


class Pcsd(ThreadingMixIn, UnixStreamServer):
    """members: addresses by link; tokens: what is shown to the pcsd of each known host; tasks:
    parameters of the last task of each name, and its options; places: where known hosts are.
    """

    daemon_threads = True

    def __init__(self, path: Path, **members: tuple[str, ...]) -> None:
        super().__init__(str(path), _Request)
        self.members = members
        self.tokens = {name: "" for name in members}
        self.tasks: dict[str, dict[str, Any]] = {}
        self.options: dict[str, object] = {}
        self.places: dict[str, object] = {}
        self.device = ""

    def do(self, task: str, params: dict[str, Any]) -> object:
        """Do a task. Raises ValueError as pcs refuses it."""
        self.tasks[task] = params
        match task:
            case "cluster.get_corosync_conf_struct":
                return self._configuration()
            case "cluster.add_nodes" | "cluster.setup":
                for node in params["nodes"]:
                    if node["name"] not in self.tokens:
                        raise ValueError(f"Host '{node['name']}' is not known to pcs")
                    if node["name"] in self.members:
                        raise ValueError(f"Node '{node['name']}' is already in the cluster")
                    self.members[node["name"]] = tuple(node["addrs"])
            case "cluster.remove_nodes":
                for name in params["node_list"]:
                    del self.members[name]
                    del self.tokens[name]
        return None

    def _configuration(self) -> dict[str, object]:
        return {
            "cluster_name": "lab",
            "nodes": [
                {
                    "name": name,
                    "nodeid": str(number),
                    "addrs": [{"addr": a, "link": str(link)} for link, a in enumerate(addresses)],
                }
                for number, (name, addresses) in enumerate(self.members.items(), 1)
            ],
            "quorum_device": {"model_options": {"host": self.device}} if self.device else None,
        }


class _Request(BaseHTTPRequestHandler):
    server: Pcsd

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if self.path == "/remote/known_hosts_change":
            assert self.headers["Content-Type"] == "application/x-www-form-urlencoded"
            change = json.loads(parse_qs(body)["data_json"][0])
            for name, host in change["known_hosts_add"].items():
                self.server.tokens[name] = host["token"]
                self.server.places[name] = host["dest_list"]
            for name in change["known_hosts_remove"]:
                self.server.tokens.pop(name, None)
            self._say("")
            return
        if self.path != "/api/v2/task/run":
            self.send_error(404)
            return
        assert self.headers["Content-Type"] == "application/json"
        asked = json.loads(body)
        self.server.options[asked["command_name"]] = asked["options"]
        try:
            result = self.server.do(asked["command_name"], asked["params"])
        except ValueError as error:
            entry = {"severity": {"level": "ERROR"}, "message": {"message": str(error)}}
            hint = {"severity": {"level": "INFO"}, "message": {"message": "no matter"}}
            self._say(json.dumps({"task_finish_type": "FAIL", "reports": [hint, entry]}))
            return
        self._say(json.dumps({"task_finish_type": "SUCCESS", "result": result}))

    def _say(self, text: str) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, format: str, *arguments: object) -> None:
        """Says nothing."""


@contextmanager
def serving(server: UnixStreamServer) -> Iterator[None]:
    """It answers while the context lasts."""
    thread = Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    try:
        yield
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
