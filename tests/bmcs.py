"""BMCs for tests: a mock for each vendor's quirks, and OpenIPMI's simulator.

The quirks are modelled on those that sushy, Ironic and bmclib work around, not on real BMCs.
"""

import socket
import subprocess
from base64 import b64encode
from contextlib import contextmanager
from dataclasses import dataclass, field

from agent.bmc.model import Bmc
from agent.core.wait import wait_until
from image.serve.certificate import load_self_signed
from image.tryout.bmc import (
    DRIVE,
    EJECT,
    INSERT,
    MANAGER,
    RESET,
    ROOT,
    SESSIONS,
    SYSTEM,
    USERNAME,
    EmulatedBmc,
    Reply,
    serve_bmc,
)

TARGET, ENABLED, MODE = (f"BootSourceOverride{x}" for x in ("Target", "Enabled", "Mode"))
PASSWORD = "Qx7 'bmc' $pw"


def refuse(status, code="GeneralError"):
    return Reply(status, {"error": {"code": f"Base.1.0.{code}", "message": code}})


@dataclass
class Recorded(EmulatedBmc):
    """`events` has the logins, and what has happened to the server."""

    password: str = PASSWORD
    events: list = field(default_factory=list)
    refused: set = field(default_factory=set)

    def start(self, device):
        self.events.append(device)

    def stop(self):
        self.events.append("off")

    def respond(self, method, path, body, headers):
        reply = super().respond(method, path, body, headers)
        if (method, path, reply.status) == ("POST", SESSIONS, 401):
            self.events.append("rejected")
        return reply

    def is_first(self, what):
        return what not in self.refused and not self.refused.add(what)


class Dell(Recorded):
    """An iDRAC10, which is busy after each change."""

    def describe(self):
        found = super().describe()
        found[SYSTEM] |= {"Manufacturer": "Dell Inc.", "SKU": self.serial, "SerialNumber": "CN123"}
        found[MANAGER] |= {"Model": "17G Monolithic", "FirmwareVersion": "1.10"}
        return found

    def change(self, path, body):
        if body.get("ResetType") == "On" and self.is_first("on"):
            return refuse(409)
        if path == INSERT and self.is_first("insert"):
            return refuse(500)
        if path == SYSTEM and self.is_first("boot"):
            return refuse(400, "SYS518")
        return super().change(path, body)


class OldDell(Dell):
    """An iDRAC8, which boots virtual media only after an imported configuration."""

    def describe(self):
        found = super().describe()
        actions = {"Oem": {"#OemManager.ImportSystemConfiguration": {"target": "/import"}}}
        found[MANAGER] |= {"Model": "13G Monolithic", "FirmwareVersion": "2.86", "Actions": actions}
        return found

    def change(self, path, body):
        if path == "/import" and "VCD-DVD" in body["ImportBuffer"]:
            return Recorded.change(self, SYSTEM, {"Boot": {TARGET: "Cd", ENABLED: "Once"}})
        is_ignored = body.get("Boot", {}).get(TARGET) == "Cd"
        return Reply() if is_ignored else super().change(path, body)


class Hpe(Recorded):
    """An iLO, which accepts a boot device only while the server is off, and without a mode."""

    def change(self, path, body):
        if "Boot" in body and self.is_on:
            return refuse(400, "UnableToModifyDuringSystemPOST")
        return refuse(400) if MODE in body.get("Boot", {}) else super().change(path, body)

    def respond(self, method, path, body, headers):
        if path == EJECT and "application/json" not in headers.get("content-type", ""):
            return refuse(415)
        reply = super().respond(method, path, body, headers)
        is_rejected = (path, reply.status) == (SESSIONS, 401)
        return refuse(400, "UnauthorizedLoginAttempt") if is_rejected else reply


@dataclass
class Supermicro(Recorded):
    """An X11, whose virtual CD is a USB drive, and which forgets the boot mode."""

    def __post_init__(self):
        self.boot |= {MODE: "UEFI", f"{TARGET}@Redfish.AllowableValues": ["Pxe", "UsbCd"]}

    def start(self, device):
        is_right = device != "Cd" and self.boot[MODE] == "UEFI"
        super().start(device.removeprefix("Usb") if is_right else "wrong")

    def change(self, path, body):
        if path == INSERT and body.keys() & {"Inserted", "WriteProtected"}:
            return refuse(400)
        if body.get("Boot", {}).get(TARGET, self.boot[TARGET]) != self.boot[TARGET]:
            body["Boot"][MODE] = "Legacy"
        return super().change(path, body)


class Lenovo(Recorded):
    """An XCC, whose drive has no actions, and which has weak ETags that it does not accept."""

    def describe(self):
        found = super().describe()
        del found[DRIVE]["Actions"]
        return found

    def respond(self, method, path, body, headers):
        if headers.get("if-match", "").startswith("W/"):
            return refuse(412)
        reply = super().respond(method, path, body, headers)
        reply.headers |= {"ETag": 'W/"1"', "Allow": "GET, PATCH"}
        return reply

    def change(self, path, body):
        return (
            refuse(404)
            if path in (INSERT, EJECT)
            else super().change(INSERT if path == DRIVE else path, body)
        )


class OpenBmc(Recorded):
    """Its first drive is only for its web UI, and it must be told the protocol."""

    def describe(self):
        found = super().describe()
        found[f"{MANAGER}/VirtualMedia"]["Members"].insert(0, {"@odata.id": "/slot0"})
        return found | {"/slot0": {"MediaTypes": ["CD"], "Inserted": False, "Actions": {}}}

    def change(self, path, body):
        if path == INSERT and "TransferProtocolType" not in body:
            reply = refuse(400, "ActionParameterMissing")
            reply.body["error"]["message"] = "The parameter TransferProtocolType is missing."
            return reply
        return super().change(path, body)


@dataclass
class Ami(Recorded):
    """It demands all boot fields together, and has no sessions."""

    def __post_init__(self):
        self.boot[MODE] = "UEFI"

    def respond(self, method, path, body, headers):
        if path == SESSIONS:
            return refuse(405)
        basic = "Basic " + b64encode(f"{USERNAME}:{self.password}".encode()).decode()
        self.sessions = {"basic"} if headers.get("authorization") == basic else set()
        reply = super().respond(method, path, body, headers | {"x-auth-token": "basic"})
        self.sessions = set()
        self.events += ["rejected"] if reply.status == 401 else []
        return reply

    def change(self, path, body):
        is_partial = "Boot" in body and body["Boot"].keys() != {TARGET, ENABLED, MODE}
        return refuse(400) if is_partial else super().change(path, body)


class Forgetful(Recorded):
    """Its sessions expire before each change."""

    def respond(self, method, path, body, headers):
        if path == RESET:
            self.sessions.clear()
        return super().respond(method, path, body, headers)


class Expired(Recorded):
    """Its account's password has expired."""

    def respond(self, method, path, body, headers):
        if path in (ROOT, SESSIONS):
            return super().respond(method, path, body, headers)
        return refuse(403, "PasswordChangeRequired")


VENDORS = (Recorded, Dell, OldDell, Hpe, Supermicro, Lenovo, OpenBmc, Ami)


@contextmanager
def redfish(mock, folder, host="127.0.0.1"):
    """Serve a mock, and yield the settings that reach it."""
    certificate = load_self_signed(folder, host)
    with serve_bmc(mock, host, certificate) as url:
        pinned = certificate.fingerprint
        yield Bmc(url=url, fingerprint=pinned, username=USERNAME, password=mock.password)


IPMI_UUID = "51d00000-0000-4000-8000-0000000000aa"
LAN = """name "simulated"
set_working_mc 0x20
  startlan 1
    addr 127.0.0.1 {port}
    priv_limit admin
    guid 0000d0510000004080000000000000aa
  endlan
  chassis_control "{folder}/chassis"
  user 2 true "{user}" "{password}" admin 30 md5
"""
MACHINE = """mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x23 9 8 0x9f 0x1291 0xf02
mc_set_guid 0x20 0000d0510000004080000000000000aa
sel_enable 0x20 1000 0x0a
mc_enable 0x20
"""
CHASSIS = """#!/bin/sh
cd "${0%/*}"
if [ "$1" = get ]; then echo "$2:$(cat "$2")"; else echo "$3" >"$2"; echo "$2 $3" >>events; fi
"""


@contextmanager
def ipmi_sim(folder, password="Qx7-ipmi"):
    """Yield the settings of a server that is off. `folder`/events has what happens to it."""
    with socket.socket(type=socket.SOCK_DGRAM) as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    lan = LAN.format(port=port, folder=folder, user=USERNAME, password=password)
    files = {"lan": lan, "machine": MACHINE, "chassis": CHASSIS, "power": "0", "events": ""}
    for name, text in (files | {"boot": "default"}).items():
        (folder / name).write_text(text)
    (folder / "chassis").chmod(0o755)
    argv = ["ipmi_sim", "-n", "-c", folder / "lan", "-f", folder / "machine", "-s", folder]
    with subprocess.Popen(argv, stdin=subprocess.DEVNULL) as process:
        try:
            with open("/proc/net/udp") as table:
                wait_until(lambda: table.seek(0) or f":{port:04X} " in table.read(), 30, "ipmi_sim")
            yield Bmc(url=f"ipmi://127.0.0.1:{port}", username=USERNAME, password=password)
        finally:
            process.kill()
