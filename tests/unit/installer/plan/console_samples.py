"""Consoles of a server."""

from __future__ import annotations

from image.serve.netboot_scripts import KERNEL_PARAMETERS
from installer.inventory.platform_info import parse_consoles

COM1, COM2, SCREEN = "console=ttyS0,115200", "console=ttyS1,57600", "console=tty0"
DEFAULT = parse_consoles(" ".join(KERNEL_PARAMETERS))
