"""The session's side effects on the live system."""

from __future__ import annotations

import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.errors import SlipwayError
from agent.core.http_client import HttpError, check_status, send_request
from agent.core.http_endpoint import HttpEndpoint
from agent.core.process import run
from agent.core.template import render
from agent.node.system_bus import retry_on_bus_error, system_bus
from agent.node.systemd import SERVICE, Systemd
from installer.inventory.disks import HOLDS_ANSWER_REASON
from installer.inventory.model import Inventory
from installer.inventory.probe import read_inventory
from installer.plan.keyboard import to_xkb_keyboard
from installer.session.protocol import SshCredentials

SYS = Path("/sys")
NETWORK_STATE_DIR = Path("/run/NetworkManager/devices")
KEYBOARD_CONFIG_PATH = Path("/etc/default/keyboard")
# Characters that are easily confused (l, o, 0, 1) are left out.
PASSWORD_LETTERS = "abcdefghijkmnpqrstuvwxyz23456789"
PASSWORD_LENGTH = 12
USB_DRIVE_FILESYSTEMS = ("vfat", "exfat", "ext4")
KEY_SERVERS = {"gh": "https://github.com/{}.keys", "gl": "https://gitlab.com/{}.keys"}
MAX_SSH_KEYS_BYTES = 1 << 16
MAX_RESPONSE_BYTES = 4096
# Only emergency messages reach the console. The others remain in the kernel log.
CONSOLE_LOG_LEVEL = "1"
SHUTDOWN_COMMANDS = {"reboot": ["systemctl", "reboot"], "power-off": ["systemctl", "poweroff"]}


class LiveHost:
    """The server that the live system runs on. Every method may raise SlipwayError."""

    def probe(self) -> Inventory:
        return read_inventory()

    def fingerprint(self) -> object:
        """Return a cheap value that changes when link states, DHCP leases or disks change."""
        carriers = [
            (path.parent.name, _read(path)) for path in sorted(SYS.glob("class/net/*/carrier"))
        ]
        leases = [(path.name, path.stat().st_mtime) for path in sorted(NETWORK_STATE_DIR.glob("*"))]
        return carriers, leases, sorted(path.name for path in SYS.glob("class/block/*"))

    def keep_consoles_quiet(self) -> None:
        """Stop the kernel and systemd from writing over a front end."""
        run(["dmesg", "--console-level", CONSOLE_LOG_LEVEL])
        with retry_on_bus_error(SERVICE):
            system_bus().get(SERVICE)[f"{SERVICE}.Manager"].SetShowStatus("no")

    def set_keyboard(self, code: str) -> None:
        """Apply this layout to the local keyboard immediately."""
        KEYBOARD_CONFIG_PATH.write_text(
            render("node/etc/default/keyboard", keyboard=to_xkb_keyboard(code))
        )
        run(["setupcon", "--keyboard-only", "--force"], timeout=30)

    def hash_password(self, password: str) -> str:
        """Return the SHA-512 crypt(3) hash of a password."""
        return run(["openssl", "passwd", "-6", "-stdin"], input=f"{password}\n").stdout.strip()

    def open_ssh(self) -> SshCredentials:
        """Start sshd and give root a random password for this session."""
        password = "".join(secrets.choice(PASSWORD_LETTERS) for _ in range(PASSWORD_LENGTH))
        run(["chpasswd"], input=f"root:{password}\n")
        Systemd().bring_up(("ssh.service",))
        return SshCredentials(user="root", password=password)

    def public_keys(self, source: str) -> list[str]:
        """Download a user's public SSH keys from GitHub ("gh:NAME") or GitLab ("gl:NAME")."""
        kind, _, name = source.partition(":")
        if kind not in KEY_SERVERS or not name.replace("-", "").replace("_", "").isalnum():
            raise SlipwayError("expected gh:NAME or gl:NAME", where=source)
        server = HttpEndpoint(KEY_SERVERS[kind].format(name))
        reply = _fetch(server, "GET", MAX_SSH_KEYS_BYTES, None)
        keys = reply.decode(errors="replace").splitlines()
        if not keys:
            raise SlipwayError("this account has no public SSH keys", where=source)
        return keys

    def sticks(self) -> list[str]:
        """List the USB drive partitions that a file can be saved to."""
        inventory = read_inventory()
        return [
            content.device
            for disk in inventory.disks
            if disk.attachment == "usb" and disk.in_use in ("", HOLDS_ANSWER_REASON)
            for content in disk.contents
            if content.kind in USB_DRIVE_FILESYSTEMS
        ]

    def save(self, device: str, name: str, content: bytes) -> None:
        """Write a file to the top directory of a USB drive, keeping a backup of an old one."""
        if device not in self.sticks():
            raise SlipwayError(
                "is not a USB drive with a FAT, exFAT or ext4 file system", where=device
            )
        with _mounted(device) as folder:
            write_with_backup(folder / name, content)

    def send(self, url: str, document: dict[str, object]) -> None:
        """POST a JSON document to a web server."""
        _fetch(HttpEndpoint(url), "POST", MAX_RESPONSE_BYTES, document)

    def leave(self, mode: str) -> None:
        """Reboot or power off the server."""
        run(SHUTDOWN_COMMANDS[mode])


def write_with_backup(path: Path, content: bytes) -> None:
    """Write a file. An existing file with other content is renamed first. Raises OSError."""
    if path.exists() and path.read_bytes() != content:
        names = (path.with_name(f"{path.stem}-{number}{path.suffix}") for number in count(1))
        path.rename(next(name for name in names if not name.exists()))
    path.write_bytes(content)


def _fetch(server: HttpEndpoint, method: str, limit: int, document: object) -> bytes:
    try:
        reply = send_request(server, method, limit, document=document)
        check_status(reply, server)
    except SlipwayError:
        raise
    except Exception as error:
        raise HttpError(str(error), where=str(server)) from None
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
