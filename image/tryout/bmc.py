"""An emulated BMC: the part of Redfish that Slipway uses, for one server."""

from __future__ import annotations

import json
import secrets
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from image.serve.certificate import Certificate

ROOT = "/redfish/v1"
SESSIONS = f"{ROOT}/SessionService/Sessions"
SYSTEM, MANAGER = f"{ROOT}/Systems/1", f"{ROOT}/Managers/1"
DRIVE = f"{MANAGER}/VirtualMedia/CD"
RESET = f"{SYSTEM}/Actions/ComputerSystem.Reset"
INSERT, EJECT = (f"{DRIVE}/Actions/VirtualMedia.{x}Media" for x in ("Insert", "Eject"))
USERNAME = "slipway"

Json = dict[str, Any]


@dataclass
class Reply:
    """An HTTP response."""

    status: int = HTTPStatus.NO_CONTENT
    body: Json | None = None
    headers: dict[str, str] = field(default_factory=dict)


@dataclass
class EmulatedBmc:
    """A BMC's state. A subclass connects `start`, `stop` and `load` to a server."""

    serial: str
    macs: tuple[str, ...] = ()
    uuid: str = ""
    password: str = field(default_factory=lambda: secrets.token_urlsafe(12))
    is_on: bool = False
    locator: bool = False
    image: str = ""
    boot: Json = field(default_factory=lambda: _make_boot("None", "Disabled"))
    sessions: set[str] = field(default_factory=set)

    def start(self, device: str) -> None:
        """Power the server on. `device` is "Pxe", "Cd", or "None" for its own boot order."""

    def stop(self) -> None:
        """Cut the server's power."""

    def load(self, url: str) -> None:
        """Put the image at a URL into the server's drive, or empty that. Raises OSError."""

    def respond(self, method: str, path: str, body: Json, headers: dict[str, str]) -> Reply:
        """Handle one request. The names of its headers are in lower case."""
        if (method, path) == ("POST", SESSIONS):
            if body != {"UserName": USERNAME, "Password": self.password}:
                return Reply(HTTPStatus.UNAUTHORIZED)
            self.sessions.add(token := secrets.token_hex())
            return Reply(HTTPStatus.CREATED, {}, {"X-Auth-Token": token, "Location": f"{path}/1"})
        if path != ROOT and headers.get("x-auth-token") not in self.sessions:
            return Reply(HTTPStatus.UNAUTHORIZED)
        if method == "DELETE":
            self.sessions.discard(headers["x-auth-token"])
        elif method != "GET":
            return self.change(path, body)
        elif found := self.describe().get(path):
            return Reply(
                HTTPStatus.OK, _link(path) | {"Id": path.rpartition("/")[2], "Name": ""} | found
            )
        return Reply(HTTPStatus.NOT_FOUND if method == "GET" else HTTPStatus.NO_CONTENT)

    def change(self, path: str, body: Json) -> Reply:
        """Handle an action or a changed property."""
        if path == SYSTEM:
            self.boot = self.boot | body.get("Boot", {})
            self.locator = body.get("LocationIndicatorActive", self.locator)
        elif path == RESET:
            self._reset(body["ResetType"])
        elif path in (INSERT, EJECT):
            try:
                self.load(url := body.get("Image") or "")
            except OSError:
                return Reply(HTTPStatus.BAD_REQUEST)
            self.image = url
        else:
            return Reply(HTTPStatus.NOT_FOUND)
        return Reply()

    def _reset(self, kind: str) -> None:
        if self.is_on and kind != "On":
            self.stop()
            self.is_on = False
        if not self.is_on and kind != "ForceOff":
            is_set = self.boot["BootSourceOverrideEnabled"] == "Once"
            self.start(self.boot["BootSourceOverrideTarget"] if is_set else "None")
            self.is_on, self.boot = True, self.boot | _make_boot("None", "Disabled")

    def describe(self) -> dict[str, Json]:
        """Return all resources by their paths."""
        nics = {f"{SYSTEM}/NICs/{n}": {"MACAddress": mac} for n, mac in enumerate(self.macs)}
        resets = {
            "target": RESET,
            "ResetType@Redfish.AllowableValues": ["On", "ForceOff", "ForceRestart"],
        }
        return nics | {
            ROOT: {
                "Systems": _link(f"{ROOT}/Systems"),
                "Managers": _link(f"{ROOT}/Managers"),
                "Links": {"Sessions": _link(SESSIONS)},
            },
            f"{ROOT}/Systems": _list(SYSTEM),
            SYSTEM: {
                "SerialNumber": self.serial,
                "UUID": self.uuid or None,
                "PowerState": "On" if self.is_on else "Off",
                "LocationIndicatorActive": self.locator,
                "Boot": dict(self.boot),
                "EthernetInterfaces": _link(f"{SYSTEM}/NICs"),
                "Actions": {"#ComputerSystem.Reset": resets},
                "Links": {"ManagedBy": [_link(MANAGER)]},
            },
            f"{SYSTEM}/NICs": _list(*nics),
            MANAGER: {"VirtualMedia": _link(f"{MANAGER}/VirtualMedia")},
            f"{MANAGER}/VirtualMedia": _list(DRIVE),
            DRIVE: {
                "MediaTypes": ["CD"],
                "Image": self.image or None,
                "Inserted": bool(self.image),
                "Actions": {
                    "#VirtualMedia.InsertMedia": {"target": INSERT},
                    "#VirtualMedia.EjectMedia": {"target": EJECT},
                },
            },
        }


def _make_boot(target: str, enabled: str) -> Json:
    return {"BootSourceOverrideTarget": target, "BootSourceOverrideEnabled": enabled}


def _link(path: str) -> Json:
    return {"@odata.id": path}


def _list(*paths: str) -> Json:
    return {"Members": [_link(path) for path in paths]}


@contextmanager
def serve_bmc(bmc: EmulatedBmc, host: str, certificate: Certificate) -> Iterator[str]:
    """Serve a BMC on a free port for the duration of the block, and yield its URL."""
    lock = threading.Lock()

    class Handler(BaseHTTPRequestHandler):
        def handle(self) -> None:
            # A client that does not trust the certificate, or that has timed out, just leaves.
            with suppress(OSError):
                super().handle()

        def respond(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "{}")
            headers = {name.lower(): value for name, value in self.headers.items()}
            with lock:
                reply = bmc.respond(self.command, self.path.rstrip("/"), body, headers)
            content = b"" if reply.body is None else json.dumps(reply.body).encode()
            self.send_response_only(reply.status)
            for name, value in {**reply.headers, "Content-Length": str(len(content))}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(content)

        do_GET = do_POST = do_PATCH = do_DELETE = respond  # noqa: N815

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.certificate, certificate.key)
    with ThreadingHTTPServer((host, 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, True, do_handshake_on_connect=False)
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"https://{host}:{server.server_port}"
        finally:
            server.shutdown()
