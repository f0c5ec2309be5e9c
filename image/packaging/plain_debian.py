"""What keeps the installation of `slipway-node` harmless on a Debian that is no node yet.

The package's preinst does the rest: it diverts the files that would replace the host's settings.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.template import render_tree
from agent.node.stack import BASE, SoftwareStack

# The units of the base role that would take over the uplink, or open a port.
BASE_UNITS = ("NetworkManager.service", "NetworkManager-wait-online.service", "ssh.service")
# A host that has one of these boots already. Configuring shim-signed would run grub-install.
HOST_BOOT_LOADERS = ("grub-pc", "grub-efi-amd64", "grub-cloud-amd64", "systemd-boot")
BOOT_LOADER_PACKAGES = (
    *("grub-common", "grub-efi-amd64-signed", "grub-pc-bin", "grub2-common", "shim-signed"),
)
ALTERNATIVES = {
    **dict.fromkeys(BOOT_LOADER_PACKAGES, HOST_BOOT_LOADERS),
    "initramfs-tools": ("dracut",),
    "linux-image-amd64": ("linux-image-cloud-amd64",),
}


def format_dependency(package: str) -> str:
    """Return a dependency on a node's package, which a host's own way of booting also satisfies."""
    return " | ".join((package, *ALTERNATIVES.get(package, ())))


def write_presets(stack: SoftwareStack, tree: Path) -> None:
    """Write the systemd presets that keep newly installed services from starting."""
    unwanted = (unit for role in stack.roles for unit in role.disabled)
    later = (unit for role in stack.roles if role.name != BASE for unit in role.units)
    units = sorted({*BASE_UNITS, *unwanted, *later})
    render_tree("presets", tree, units=[x for x in units if not x.startswith("slipway-")])
