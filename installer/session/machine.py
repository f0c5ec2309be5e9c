"""The session's side effects on the live system."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.command import run
from agent.core.errors import SlipwayError
from agent.core.template import render
from agent.node.bus import calls, system_bus
from agent.node.systemd import SERVICE, Systemd
from installer.core.web import WebError, check_status, request
from installer.core.web_server import Server
from installer.inventory.disks import HOLDS_ANSWER
from installer.inventory.model import Inventory
from installer.inventory.probe import probe
from installer.plan.keyboard import xkb_keyboard
from installer.session.protocol import Access

SYS = Path("/sys")
NETWORK_STATE = Path("/run/NetworkManager/devices")
KEYBOARD = Path("/etc/default/keyboard")
# Characters that are easily confused (l, o, 0, 1) are left out.
PASSWORD_LETTERS = "abcdefghijkmnpqrstuvwxyz23456789"
PASSWORD_LENGTH = 12
STICK_FILESYSTEMS = ("vfat", "exfat", "ext4")
KEY_SERVERS = {"gh": "https://github.com/{}.keys", "gl": "https://gitlab.com/{}.keys"}
KEYS_BYTES = 1 << 16
REPLY_BYTES = 4096
# Only emergency messages reach the console. The others remain in the kernel log.
KERNEL_LEVEL = "1"
REBOOT = {"reboot": ["systemctl", "reboot"], "power-off": ["systemctl", "poweroff"]}


class Machine:
    """The server that the live system runs on. Every method may raise SlipwayError."""

    def probe(self) -> Inventory:
        return probe()

    def fingerprint(self) -> object:
        """Return a cheap value that changes when link states, DHCP leases or disks change."""
        carriers = [
            (path.parent.name, _read(path)) for path in sorted(SYS.glob("class/net/*/carrier"))
        ]
        leases = [(path.name, path.stat().st_mtime) for path in sorted(NETWORK_STATE.glob("*"))]
        return carriers, leases, sorted(path.name for path in SYS.glob("class/block/*"))

    def keep_consoles_quiet(self) -> None:
        """Stop the kernel and systemd from writing over a front end."""
        run(["dmesg", "--console-level", KERNEL_LEVEL])
        with calls(SERVICE):
            system_bus().get(SERVICE)[f"{SERVICE}.Manager"].SetShowStatus("no")

    def set_keyboard(self, code: str) -> None:
        """Apply this layout to the local keyboard immediately."""
        KEYBOARD.write_text(render("node/etc/default/keyboard", keyboard=xkb_keyboard(code)))
        run(["setupcon", "--keyboard-only", "--force"], timeout=30)

    def hash_password(self, password: str) -> str:
        """Return the SHA-512 crypt(3) hash of a password."""
        return run(["openssl", "passwd", "-6", "-stdin"], input=f"{password}\n").stdout.strip()

    def open_ssh(self) -> Access:
        """Start sshd and give root a random password for this session."""
        password = "".join(secrets.choice(PASSWORD_LETTERS) for _ in range(PASSWORD_LENGTH))
        run(["chpasswd"], input=f"root:{password}\n")
        Systemd().bring_up(("ssh.service",))
        return Access(user="root", password=password)

    def public_keys(self, source: str) -> list[str]:
        """Download a user's public SSH keys from GitHub ("gh:NAME") or GitLab ("gl:NAME")."""
        kind, _, name = source.partition(":")
        if kind not in KEY_SERVERS or not name.replace("-", "").replace("_", "").isalnum():
            raise SlipwayError("expected gh:NAME or gl:NAME", where=source)
        server = Server(KEY_SERVERS[kind].format(name))
        reply = _fetch(server, "GET", KEYS_BYTES, None)
        keys = reply.decode(errors="replace").splitlines()
        if not keys:
            raise SlipwayError("this account has no public SSH keys", where=source)
        return keys

    def sticks(self) -> list[str]:
        """List the USB drive partitions that a file can be saved to."""
        inventory = probe()
        return [
            content.device
            for disk in inventory.disks
            if disk.bus == "usb" and disk.in_use in ("", HOLDS_ANSWER)
            for content in disk.contents
            if content.kind in STICK_FILESYSTEMS
        ]

    def save(self, device: str, name: str, content: bytes) -> None:
        """Write a file to the top directory of a USB drive partition, as `write_and_keep` does."""
        if device not in self.sticks():
            raise SlipwayError(
                "is not a USB drive with a FAT, exFAT or ext4 file system", where=device
            )
        with _mounted(device) as folder:
            write_and_keep(folder / name, content)

    def send(self, url: str, document: dict[str, object]) -> None:
        """POST a JSON document to a web server."""
        _fetch(Server(url), "POST", REPLY_BYTES, document)

    def leave(self, mode: str) -> None:
        """Reboot or power off the server."""
        run(REBOOT[mode])


def write_and_keep(path: Path, content: bytes) -> None:
    """Write a file. An existing file with other content is renamed first. Raises OSError."""
    if path.exists() and path.read_bytes() != content:
        names = (path.with_name(f"{path.stem}-{number}{path.suffix}") for number in count(1))
        path.rename(next(name for name in names if not name.exists()))
    path.write_bytes(content)


def _fetch(server: Server, method: str, limit: int, document: object) -> bytes:
    try:
        reply = request(server, method, limit, document=document)
        check_status(reply, server)
    except SlipwayError:
        raise
    except Exception as error:
        raise WebError(str(error), where=str(server)) from None
    return reply.content


def _read(path: Path) -> str:
    # Reading the carrier file fails while the interface is down.
    try:
        return path.read_text().strip()
    except OSError:
        return ""


@contextmanager
def _mounted(device: str) -> Iterator[Path]:
    with TemporaryDirectory(prefix="slipway-stick-") as folder:
        run(["mount", "--options", "nodev,nosuid,noexec", device, folder])
        try:
            yield Path(folder)
        finally:
            run(["umount", folder])
