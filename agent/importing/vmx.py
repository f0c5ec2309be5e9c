"""Describes a VM from VMware's VMX file. Pure."""

from __future__ import annotations

import re
from uuid import UUID

from agent.guests.metadata import MAX_DESCRIPTION_CHARACTERS
from agent.importing.hardware import Attachment, add_nic, attach_drives, read_system
from agent.importing.model import (
    MAX_CORES,
    MAX_MEMORY_MIB,
    MAX_NICS,
    Drive,
    ForeignVm,
    SourceError,
    make_guest_name,
)
from agent.importing.settings import Settings, decode_configuration, keep_printable, split_lines

LINE = r"([\w.:-]+)\s*=(.*)"
DRIVE_KEY = r"(scsi|nvme|sata|ide)([0-9]{1,2}):([0-9]{1,3})\.present"
# VMware's BIOS tries the controllers in this order.
BUS_ORDER = ("ide", "scsi", "sata", "nvme")
# From this hardware version on, guests read the first three fields of the UUID as little-endian.
SWAPPED_UUID_VERSION = 13
# What VMware records about its own files, host and bridges.
BOOKKEEPING = (
    r"\.encoding|config\.version|virtualhw\..*|extendedconfigfile|vc\.uuid|uuid\.location|.*\.redo"
    r"|pcibridge\d+\..*|(host|guest|user)cpuid\..*|(migrate|vmotion|checkpoint|monitor)\..*"
    r"|vm\.createdate|cleanshutdown|softpoweroff|sched\.swap\..*|numa\.autosize\..*"
    r"|.*\.generatedaddressoffset|(ide|sata|scsi|nvme)\d+\.present"
)


def parse_settings(data: bytes) -> Settings:
    """Return the settings, by lowercase key. Raises SourceError."""
    values = {}
    for line in split_lines(_decode(data)):
        if line.startswith("#"):
            continue
        if not (match := re.fullmatch(LINE, line)):
            raise SourceError('the VMX file has a line that is not of the form KEY = "VALUE"')
        value = match[2].strip()
        quoted = re.match('"([^"]*)"', value)
        if value.startswith('"') and not quoted:
            raise SourceError("the VMX file is truncated, or a value lacks its closing quote")
        value = quoted[1] if quoted else value.partition("#")[0].strip()
        values[match[1].lower()] = re.sub(
            r"\|([0-7][0-9A-Fa-f])", lambda x: chr(int(x[1], 16)), value
        )
    return Settings(values)


def _decode(data: bytes) -> str:
    declared = re.search(rb'(?m)^\.encoding *= *"([\w-]{1,20})"', data)
    name = declared[1].decode() if declared else ""
    # Windows gives this name to its own superset.
    return decode_configuration(data, "cp932" if name.lower() == "shift_jis" else name)


def describe_vm(data: bytes, bus: str = "", firmware: str = "") -> ForeignVm:
    """Return the VM; a disk's content is its file. Raises SourceError.

    `bus` and `firmware` ("bios" or "uefi") override the source's.
    """
    settings = parse_settings(data)
    if "encryption.data" in settings and "memsize" not in settings:
        raise SourceError("the VM is encrypted", hint="decrypt it in VMware first")
    if "memsize" not in settings:
        raise SourceError("the VMX file is incomplete: it has no memSize")
    vm = ForeignVm(name=make_guest_name(settings.take("displayname")), uuid=_read_uuid(settings))
    vm.memory_mib = settings.take_number("memsize", 0, 4, MAX_MEMORY_MIB) or vm.memory_mib
    vm.cores = settings.take_number("numvcpus", 1, 1, MAX_CORES)
    per_socket = settings.take_number("cpuid.corespersocket", 1, 0, MAX_CORES) or vm.cores
    vm.sockets = 1 if vm.cores % per_socket else vm.cores // per_socket
    notes = keep_printable(settings.take("annotation"))
    vm.metadata = {"description": notes[:MAX_DESCRIPTION_CHARACTERS]}
    read_system(vm, settings.take("guestos"))
    has_uefi = settings.take_choice("firmware", {"efi": True, "bios": False}, False)
    vm.has_uefi = firmware == "uefi" if firmware else has_uefi
    vm.has_secure_boot_keys = settings.take_flag("uefi.secureboot.enabled") and vm.has_uefi
    vm.has_generation_id = bool(settings.take("vm.genid") + settings.take("vm.genidx"))
    if settings.take_flag("vtpm.present"):
        vm.tpm = "2.0"
        vm.left_out.append("the state of the TPM")
    attach_drives(vm, _list_drives(settings, vm), bus)
    for number in range(MAX_NICS):
        _read_nic(settings, f"ethernet{number}", vm)
    absent = {
        key[:-8]
        for key, x in settings.values.items()
        if key.endswith(".present") and x.lower() == "false"
    }
    settings.ignore(BOOKKEEPING)
    vm.left_out += (key for key in settings.list_left_out() if key.partition(".")[0] not in absent)
    return vm


def _read_uuid(settings: Settings) -> str:
    version = settings.take_number("virtualhw.version", 0, 0, 1000)
    try:
        uuid = UUID("".join(settings.take("uuid.bios", "0" * 32).split()))
    except ValueError:
        raise SourceError("the UUID is invalid", where="uuid.bios") from None
    seen = UUID(bytes_le=uuid.bytes) if version >= SWAPPED_UUID_VERSION else uuid
    return str(seen) if seen.int else ""


def _list_drives(settings: Settings, vm: ForeignVm) -> list[Attachment]:
    matches = filter(None, (re.fullmatch(DRIVE_KEY, key) for key in settings.values))
    found = []
    for match in sorted(matches, key=lambda x: (BUS_ORDER.index(x[1]), int(x[2]), int(x[3]))):
        kind, controller, key = match[1], match[1] + match[2], match[0].removesuffix(".present")
        if not settings.take_flag(match[0]) or not settings.take_flag(
            f"{controller}.present", True
        ):
            continue
        device, file = settings.take(f"{key}.devicetype").lower(), settings.take(f"{key}.filename")
        if kind == "scsi":
            kind = settings.take(f"{controller}.virtualdev", "buslogic").lower()
        if "cdrom" in device:
            drive = Drive(bus="sata", is_cdrom=True)
            if device == "cdrom-image":
                vm.left_out.append(f"the medium in {key}")
        elif file.lower().endswith(".vmdk"):
            drive = Drive(bus="sata", content=file)
        else:
            vm.left_out.append(f"{key} (it is not a virtual disk)")
            continue
        found.append(Attachment(kind, int(match[2]), int(match[3]), drive))
    return found


def _read_nic(settings: Settings, key: str, vm: ForeignVm) -> None:
    if settings.take_flag(f"{key}.present"):
        static, generated = (settings.take(f"{key}.{x}") for x in ("address", "generatedaddress"))
        is_static = settings.take(f"{key}.addresstype").lower() == "static"
        names = ("networkname", "dvs.portgroupid", "vnet", "connectiontype")
        add_nic(
            vm,
            settings.take(f"{key}.virtualdev", "vlance"),
            (static or generated) if is_static else (generated or static),
            next(filter(None, [settings.take(f"{key}.{name}") for name in names]), "bridged"),
            is_connected=settings.take_flag(f"{key}.startconnected", True),
        )
