"""Read firmware, CPU, memory, DMI and console information from /proc and /sys."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.node.secure_boot import is_enabled, is_module_signing_key_trusted
from installer.inventory.model import SERIAL_CONSOLE_PREFIX, FirmwareInfo

LSCPU_COMMAND = ("lscpu", "--json", "--hierarchic=never")


def read_boot_mode_and_secure_boot(
    sys: Path, takes_modules: Callable[[], bool] = is_module_signing_key_trusted
) -> FirmwareInfo:
    """Read the boot mode and the Secure Boot state. `sys` is the mount point of sysfs."""
    if not (sys / "firmware/efi").is_dir():
        return FirmwareInfo(mode="bios")
    if not is_enabled(sys):
        return FirmwareInfo(mode="uefi", secure_boot=False)
    return FirmwareInfo(mode="uefi", secure_boot=True, site_modules=takes_modules())


def read_dmi(sys: Path) -> dict[str, str]:
    """Return the readable values in /sys/class/dmi/id by file name."""
    values = {}
    for path in sorted((sys / "class/dmi/id").glob("*_*")):
        try:
            values[path.name] = path.read_text(errors="replace").strip()
        except OSError:
            # Serial numbers are for root only.
            continue
    return values


def parse_memory_mib(meminfo: str) -> int:
    """MiB of memory in /proc/meminfo. Raises SlipwayError when it has no such line."""
    found = re.search(r"^MemTotal:\s+(\d+) kB$", meminfo, re.MULTILINE)
    if not found:
        raise SlipwayError("the RAM size cannot be read", where="/proc/meminfo")
    return int(found[1]) // 1024


def parse_lscpu_fields(cpuinfo: str) -> dict[str, str]:
    """Parse the output of `LSCPU_COMMAND` into values by label, such as "Model name"."""
    return {row["field"].rstrip(":"): row["data"] for row in json.loads(cpuinfo)["lscpu"]}


def parse_cpu(cpuinfo: str) -> tuple[str, int, bool]:
    """Parse the output of `LSCPU_COMMAND` into model, thread count and virtualization support."""
    fields = parse_lscpu_fields(cpuinfo)
    return fields.get("Model name", ""), int(fields["CPU(s)"]), "Virtualization" in fields


def parse_consoles(command_line: str) -> tuple[str, ...]:
    """The console= parameters of the kernel's command line, in order."""
    return tuple(word for word in command_line.split() if word.startswith("console="))


def console_exists(parameter: str, sys: Path) -> bool:
    """Return False if a console= parameter names a serial port that the server does not have."""
    if not parameter.startswith(SERIAL_CONSOLE_PREFIX):
        return True
    port = sys / "class/tty" / parameter.removeprefix("console=").partition(",")[0]
    try:
        # Linux creates the first ports on every PC, with the type 0 where it finds no UART.
        return (port / "type").read_text().strip() != "0"
    except OSError:
        return port.exists()
