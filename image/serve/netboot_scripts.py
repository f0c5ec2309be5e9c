"""Render the iPXE and GRUB scripts that install, boot from disk, or wait and ask again.

They are the contract between a netboot server and its machines. The templates are in
config-templates/netboot/server.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import SplitResult, urlsplit

from agent.core.errors import SlipwayError
from agent.core.template import render
from installer.inventory.model import SERIAL_CONSOLE_PREFIX

# The first two serial lines, with their speed: boards have their serial-over-LAN on either.
SERIAL_LINES = {0: 115200, 1: 115200}
# Of the live system, also on the ISO. The last console is the main one: only that shows the errors
# and the shell of the initrd. Linux uses only the first serial console that it is given.
KERNEL_PARAMETERS = (
    *("boot=live", "nopersistence", "noeject", "systemd.show_status=error"),
    *(f"{SERIAL_CONSOLE_PREFIX}0,{SERIAL_LINES[0]}", "console=tty0"),
)
# Digests of the images that the live system consists of, below a netboot tree.
LIVE_SUMS = "live/SHA256SUMS"
# The seconds until a waiting machine asks again, and until a failed request is retried.
WAIT_SECONDS, RETRY_SECONDS = 15, 3
TEMPLATES = "netboot/server"
# The ISO image for virtual media below a netboot tree, and its menu until a server fills that in.
BOOT_IMAGE = "boot.iso"
BLANK_MENU = b"# The netboot server writes the menu here.\n".ljust(4096, b"\n")
# The characters that have no special meaning in iPXE scripts or in GRUB's single quotes.
WORD = re.compile(r"[A-Za-z0-9_.,:;/=?&%+@~\[\]-]+")


@dataclass(frozen=True)
class NetbootTree:
    """A netboot tree on a web server.

    Attributes:
        url: Its http:// URL, without a trailing slash.
        sums_sha256: The SHA-256 of its live/SHA256SUMS, with which machines verify the images.
    """

    url: str
    sums_sha256: str

    @property
    def parameters(self) -> tuple[str, ...]:
        """The kernel parameters that make the live system fetch its images from here."""
        return self.with_parameters(())

    def with_parameters(self, further: Sequence[str]) -> tuple[str, ...]:
        """Add further kernel parameters. A serial console replaces COM1 as the main console."""
        medium = (f"slipway.medium={self.url}", f"slipway.medium-sha256={self.sums_sha256}")
        other = any(each.startswith(SERIAL_CONSOLE_PREFIX) for each in further)
        own = (x for x in KERNEL_PARAMETERS if not (other and x.startswith(SERIAL_CONSOLE_PREFIX)))
        return (*own, *medium, *further)


def read_netboot_tree(folder: Path, url: str) -> NetbootTree:
    """The tree in a folder (out/netboot), served at this address. Raises OSError, SlipwayError."""
    _split(url)
    return NetbootTree(url.rstrip("/"), tree_digest(folder))


def has_old_installer(folder: Path) -> bool:
    """Return whether the tree is from before 0.5.0, so that its nodes cannot fetch their BMCs."""
    with suppress(FileNotFoundError):
        return bool(re.search(r"(?m)^echo Slipway 0\.[1-4]\.", (folder / "boot.ipxe").read_text()))
    return False


def tree_digest(folder: Path) -> str:
    """SHA-256 of the list of images of the tree in a folder. Raises OSError."""
    return hashlib.sha256((folder / LIVE_SUMS).read_bytes()).hexdigest()


def render_ipxe_install_script(tree: NetbootTree, parameters: Sequence[str] = ()) -> str:
    """iPXE: start the installer. parameters: further kernel parameters. Raises SlipwayError."""
    _split(tree.url)
    words = _checked(tree.with_parameters(parameters))
    return render(f"{TEMPLATES}/install.ipxe", url=tree.url, parameters=words, seconds=WAIT_SECONDS)


def render_ipxe_disk_boot_script() -> str:
    """iPXE: start from the first disk, in BIOS and in UEFI."""
    return render(f"{TEMPLATES}/disk.ipxe")


def render_ipxe_wait_script(again: str, seconds: int = WAIT_SECONDS) -> str:
    """iPXE: wait, then ask again at the complete URL `again`."""
    return render(f"{TEMPLATES}/wait.ipxe", again=_checked([again])[0], seconds=seconds)


def render_grub_bootstrap_config(url: str) -> str:
    """GRUB's first configuration, /grub/grub.cfg: asks url/boot/grub?mac=…&uuid=….

    url: the server's http:// address. What the server answers is run; when it comes back, the
    server is asked again. Raises SlipwayError.
    """
    parts = _split(url)
    return render(
        f"{TEMPLATES}/first.cfg",
        url=url,
        device=_device(parts),
        path=parts.path.rstrip("/"),
        seconds=RETRY_SECONDS,
        serial=SERIAL_LINES,
    )


def render_grub_install_script(tree: NetbootTree, parameters: Sequence[str] = ()) -> str:
    """GRUB: start the installer. parameters: further kernel parameters. Raises SlipwayError."""
    parts = _split(tree.url)
    words = _checked(tree.with_parameters(parameters))
    return render(
        f"{TEMPLATES}/install.cfg", device=_device(parts), path=parts.path, parameters=words
    )


def render_media_menu(parameters: Sequence[str]) -> bytes:
    """GRUB on virtual media: start the installer. It replaces BLANK_MENU. Raises SlipwayError."""
    text = render(f"{TEMPLATES}/media.cfg", parameters=_checked(parameters), serial=SERIAL_LINES)
    # Linux ignores what follows the first 2,047 characters.
    if len(" ".join(parameters)) > 2000:
        raise SlipwayError("the kernel parameters are longer than 2,000 characters")
    return text.encode().ljust(len(BLANK_MENU), b"\n")


def render_grub_disk_boot_script() -> str:
    """GRUB: start what the installer put on an ESP, or leave it to the firmware's next entry."""
    return render(f"{TEMPLATES}/disk.cfg")


def render_grub_wait_script(seconds: int = WAIT_SECONDS, *, node: bool = False) -> str:
    """GRUB: wait, then ask again. With `node`, boot an installed node if a disk has one."""
    return render(f"{TEMPLATES}/wait.cfg", seconds=seconds, node=node)


def _split(url: str) -> SplitResult:
    parts = urlsplit(url)
    if parts.scheme != "http" or not parts.hostname or not WORD.fullmatch(url):
        raise SlipwayError(
            "machines start from an address like http://192.0.2.1:8080/netboot",
            where=url,
            hint="Firmware and boot loaders know no certificates; the live system proves what it "
            "fetches by its digest.",
        )
    return parts


def _device(parts: SplitResult) -> str:
    """GRUB's name of a web server."""
    return f"http,{parts.netloc}"


def _checked(words: Sequence[str]) -> tuple[str, ...]:
    for word in words:
        if not WORD.fullmatch(word):
            raise SlipwayError(
                "this cannot be told to a boot loader",
                where=word.partition("=")[0],
                hint=f"Allowed are letters, digits and {'_.,:;/=?&%+@~[]-'}",
            )
    return tuple(words)
