"""Parses a VM's domain XML, and creates modified copies of it. Pure.

A modification leaves all unrelated XML unchanged, including unknown elements.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from xml.etree.ElementTree import Element, SubElement

from agent.guest_model.document import (
    ensure_child,
    get_attribute,
    get_text,
    parse,
    remove_children,
    serialize,
)
from agent.guest_model.domain import (
    is_generated,
    is_host_devices_record,
    list_devices_and_settings,
    parse_smbios_uuid,
)
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.storage.sources import DeviceSource

# The kinds of part that are a <disk> with a source.
DRIVES = (
    DeviceKind.DISK,
    DeviceKind.NETWORK_DISK,
    DeviceKind.LUN,
    DeviceKind.MEDIA,
)
# Each node writes a VM's cloud-init seed here when it starts the VM.
SEED_FOLDER = Path("/run/slipway/cloud-init")


def get_seed_path(uuid: str) -> Path:
    """Return the path of a VM's cloud-init seed."""
    return SEED_FOLDER / f"{uuid}.iso"


@dataclass(frozen=True)
class Vm:
    """A domain's XML, stored or running. Bad XML raises `InvalidDefinitionError`."""

    xml: str

    def __post_init__(self) -> None:
        _ = self.root

    def __repr__(self) -> str:
        # The XML may hold the console's password.
        return f"Vm({self.name!r})"

    @cached_property
    def root(self) -> Element:
        """The <domain> element, which must not be changed."""
        return parse(self.xml, "domain")

    @property
    def name(self) -> str:
        """The VM's name."""
        return get_text(self.root.find("name"))

    @property
    def uuid(self) -> str:
        """The VM's UUID; empty if libvirt has not assigned one yet."""
        return get_text(self.root.find("uuid")).strip()

    @property
    def cpu_mode(self) -> str:
        """How the CPU model is chosen, such as "host-model"; empty for libvirt's default."""
        return get_attribute(self.root, "cpu", "mode")

    @cached_property
    def parts(self) -> tuple[DeviceOrSetting, ...]:
        """Every part that the XML names. images.all_parts adds what only disk images name."""
        # The UUID in a backup could lead to any other ISO of the node.
        seed = None if "/" in self.uuid else str(get_seed_path(self.uuid))
        return tuple(
            part
            for part in list_devices_and_settings(self.root)
            if part.kind is not DeviceKind.MEDIA or str(part.source) != seed
        )

    def parts_of(self, *kinds: DeviceKind) -> tuple[DeviceOrSetting, ...]:
        """Return the parts of these kinds."""
        return tuple(part for part in self.parts if part.kind in kinds)

    def copy_root(self) -> Element:
        """Return a copy of the <domain> element; `Vm(serialize(root))` is the changed VM."""
        return parse(self.xml, "domain")

    def without_secrets(self) -> Vm:
        """Mask the passwords of the VM's displays and its cloud-init settings, for output."""
        root = self.copy_root()
        for graphics in root.findall("devices/graphics[@passwd]"):
            graphics.set("passwd", "***")
        for record in root.findall("metadata/*"):
            if "urn:slipway:cloud-init" in record.attrib.values():
                record.text = "***"
        return Vm(serialize(root))

    def without(self, parts: Iterable[DeviceOrSetting]) -> Vm:
        """Remove parts, which must come from this definition. Media are ejected from their
        drive.
        """
        root = self.copy_root()
        ejected = {part.position: part.kind is DeviceKind.MEDIA for part in parts if part.position}
        for position in sorted(ejected, reverse=True):
            parent = root
            for index in position[:-1]:
                parent = parent[index]
            if ejected[position]:
                _set_source(parent[position[-1]], None)
            else:
                del parent[position[-1]]
        if _count_records(root) < _count_records(self.root):
            for devices in root.findall("devices"):
                devices[:] = [each for each in devices if not is_generated(each)]
        return Vm(serialize(root))

    def with_source(self, target: str, source: DeviceSource | None) -> Vm:
        """Give the drive with this target, such as "vda", another source and no backing chain."""
        root = self.copy_root()
        for disk in root.findall("devices/disk"):
            if get_attribute(disk, "target", "dev") == target:
                _set_source(disk, source)
        return Vm(serialize(root))

    def with_name(self, name: str) -> Vm:
        """Give the VM another name, and change nothing else."""
        root = self.copy_root()
        ensure_child(root, "name").text = name
        return self if name == self.name else Vm(serialize(root))

    def with_new_generation_id(self) -> Vm:
        """Have libvirt generate a new ID, which tells the guest that it has gone back in time."""
        root = self.copy_root()
        for genid in root.findall("genid"):
            genid.clear()
        return Vm(serialize(root))

    def with_variables_at(self, path: Path) -> Vm:
        """Store the UEFI variables in this file, if the VM has any."""
        if not self.parts_of(DeviceKind.UEFI_VARIABLES):
            return self
        root = self.copy_root()
        for os in root.findall("os"):
            for nvram in os.findall("nvram") or [SubElement(os, "nvram")]:
                del nvram[:]
                nvram.attrib.pop("type", None)
                nvram.text = str(path)
        return Vm(serialize(root))

    def as_clone(self, name: str, uuid: str) -> Vm:
        """Give the VM a new identity: name, UUID (also in SMBIOS), MAC addresses, generation ID,
        and libvirt's default file for its UEFI variables.
        """
        root = self.with_new_generation_id().copy_root()
        for parent, child in (
            (".", "name"),
            (".", "uuid"),
            (".", "hwuuid"),
            ("sysinfo/system", "entry[@name='uuid']"),
            ("devices/interface", "mac"),
            ("devices/interface", "target"),
        ):
            remove_children(root, parent, child)
        root[:] = [each for each in root if not parse_smbios_uuid(each)]
        for index, (tag, text) in enumerate((("name", name), ("uuid", uuid))):
            root.insert(index, Element(tag))
            root[index].text = text
        for source in root.findall("devices/disk/source"):
            if source.get("file") == str(get_seed_path(self.uuid)):
                source.set("file", str(get_seed_path(uuid)))
        for nvram in root.findall("os/nvram"):
            del nvram[:]
            nvram.attrib.pop("type", None)
            nvram.text = None
        return Vm(serialize(root))

    def with_persistent_tpm(self) -> Vm:
        """Keep libvirt from deleting the TPM state when the VM stops as a transient domain."""
        path = "devices/tpm/backend[@type='emulator']"
        if all(each.get("persistent_state") == "yes" for each in self.root.findall(path)):
            return self
        root = self.copy_root()
        for backend in root.findall(path):
            backend.set("persistent_state", "yes")
        return Vm(serialize(root))


def _count_records(root: Element) -> int:
    return sum(map(is_host_devices_record, root.findall("metadata/*")))


def _set_source(disk: Element, source: DeviceSource | None) -> None:
    for child in ("source", "backingStore", "mirror", "auth"):
        remove_children(disk, ".", child)
    if source is None:
        disk.set("type", "file")
        return
    if source.pool:
        kind, attributes = "volume", {"pool": source.pool, "volume": source.name}
    elif source.protocol:
        kind, attributes = "network", {"protocol": source.protocol, "name": source.name}
    elif source.path.startswith("/dev/"):
        kind, attributes = "block", {"dev": source.path}
    else:
        kind, attributes = "file", {"file": source.path}
    disk.set("type", kind)
    element = SubElement(disk, "source", attributes)
    for host in source.hosts:
        SubElement(element, "host", name=host)
    if source.secret:
        usage = "ceph" if source.protocol == "rbd" else source.protocol
        auth = SubElement(element, "auth", username=source.username)
        SubElement(auth, "secret", type=usage, uuid=source.secret)
    if source.format:
        for driver in disk.findall("driver") or [SubElement(disk, "driver", name="qemu")]:
            driver.set("type", source.format)
