"""The names that the installer, the initrd and the node share: labels, paths and parameters."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

# `slipway boot sync` copies this file to every EFI system partition.
SEALED_RECOVERY_KEY = Path("/etc/slipway/encryption/recovery-key.pem")
# libblkid's type of a container.
LUKS = "crypto_LUKS"
LABEL_PREFIX = "slipway-"
MAX_LABEL_LENGTH = 47
# A container's data starts after this many KiB.
HEADER_KIB = 16 * 1024
# The root's containers: their label, their number, and how many of them the root needs.
ROOT_PARAMETER = "slipway.luks"
# The path to the Tang servers: MAC addresses, bond options, VLAN IDs and IP addresses.
NICS_PARAMETER, BOND_PARAMETER = "slipway.nics", "slipway.bond"
VLAN_PARAMETER, IP_PARAMETER = "slipway.vlan", "slipway.ip"
# The initrd waits without a limit, even with panic=.
WAIT_PARAMETER = "slipway.wait"
DHCP = "dhcp"


def format_pool_label(root_label: str, pool: str) -> str:
    """Return the label of the containers of an additional pool."""
    return f"{root_label}-{pool}"[:MAX_LABEL_LENGTH]


def format_mapping_name(uuid: str) -> str:
    """Return the device-mapper name of the open container."""
    return f"luks-{uuid}"


def format_mapping_path(uuid: str) -> str:
    """Return the device with the open container's decrypted data."""
    return f"/dev/mapper/{format_mapping_name(uuid)}"


def read_parameter(parameters: Sequence[str], name: str) -> list[str]:
    """Return all values of a kernel parameter."""
    return [x.removeprefix(f"{name}=") for x in parameters if x.startswith(f"{name}=")]
