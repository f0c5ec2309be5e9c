"""The types of guest storage on a node's own disks. agent.storage.model defines the other types.

Each type is declared once, as a class. Its docstring describes it to users. Its fields, with their
descriptions, are the keys of the storage's file, the options of `slipway storage create`, and the
keys of the answer file. Its methods define how libvirt and the node use it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, ClassVar, Literal
from uuid import NAMESPACE_URL, uuid5
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from pydantic import AfterValidator, Field

from agent.core.field_types import check_absolute
from agent.core.model import Model

# Each storage's file system is mounted below this directory, under the storage's name.
MOUNTS = Path("/var/lib/slipway/storages")
POOL_OPTIONS_NAMESPACE = "http://libvirt.org/schemas/storagepool/fs/1.0"
# A valid ZFS dataset name. A leading hyphen is excluded, as tools would read it as an option.
Dataset = Annotated[str, Field(pattern=r"^[A-Za-z][A-Za-z0-9_.: -]*(/[A-Za-z0-9_.: -]+)*$")]


@dataclass(frozen=True)
class CredentialField:
    """The description of a password or key that a storage server requires.

    Attributes:
        key: Its key in the answer file.
        usage, holder: The usage type of the libvirt secret, and the element that names it. Both are
            empty if libvirt does not need the secret.
        plain: Whether the value is plain text instead of base64.
    """

    key: str
    description: str
    usage: str = ""
    holder: str = ""
    plain: bool = True


class StorageKind(Model):
    """The base class of the storage types. str() gives the storage's location for display."""

    # The libvirt pool type, and whether the storage is mounted below MOUNTS.
    POOL: ClassVar[str]
    MOUNTED: ClassVar[bool] = False
    # Options for a pool that libvirt mounts.
    POOL_MOUNT_OPTIONS: ClassVar[tuple[str, ...]] = ()
    SECRET: ClassVar[CredentialField | None] = None

    kind: str

    def folder(self, name: str) -> Path | None:
        """Return the directory of the named storage's disk files; None if it has no files."""
        return MOUNTS / name if self.MOUNTED else None

    def device_folder(self) -> str:
        """Return the directory of the volumes' device nodes; empty if it has no devices."""
        return ""

    def devices(self) -> Iterable[Path]:
        """Return the block devices of a storage without files, which can hold other volumes."""
        return ()

    def source(self, name: str, server: str) -> Iterator[Element]:
        """Yield the children of the libvirt pool's <source>. `server` is the reachable server."""
        yield from ()

    def has(self, name: str, path: str) -> bool:
        """Return whether a disk is on the storage. `path` is its file or device, or
        PROTOCOL:LOCATION if QEMU connects to the server itself.
        """
        folder = self.folder(name)
        return folder is not None and path.startswith(f"{folder}/")


class Directory(StorageKind):
    """A local directory, or one that you mount yourself."""

    POOL = "dir"

    kind: Literal["directory"] = "directory"
    path: Annotated[Path, AfterValidator(check_absolute)] = Field(description="The directory")

    def __str__(self) -> str:
        return str(self.path)

    def folder(self, name: str) -> Path:
        return self.path


class LvmThin(StorageKind):
    """A volume group with a thin pool for guests. thin_pool is empty if the disk was too small.

    The libvirt pool of the group creates thick volumes beside the thin pool.
    """

    POOL = "logical"

    kind: Literal["lvm-thin"] = "lvm-thin"
    volume_group: str
    thin_pool: str = ""

    def __str__(self) -> str:
        return f"{self.volume_group}/{self.thin_pool}" if self.thin_pool else self.volume_group

    def device_folder(self) -> str:
        return f"/dev/{self.volume_group}"

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield xml_element("name", self.volume_group)


class Zfs(StorageKind):
    """An existing ZFS dataset. To create a pool, use `[[disk-setup.data]]`."""

    POOL = "zfs"

    kind: Literal["zfs"] = "zfs"
    dataset: Dataset = Field(description="Name of the dataset or pool")

    def __str__(self) -> str:
        return self.dataset

    def source(self, name: str, server: str) -> Iterator[Element]:
        yield xml_element("name", self.dataset)

    def has(self, name: str, path: str) -> bool:
        return path.startswith(f"/dev/zvol/{self.dataset}/")


GuestStorage = Annotated[LvmThin | Zfs | Directory, Field(discriminator="kind")]


def pool_xml(name: str, storage: StorageKind, server: str = "") -> str:
    """Return the libvirt pool definition of a storage. `server` is the reachable server."""
    pool = Element("pool", type=storage.POOL)
    pool.append(xml_element("name", name))
    # With the same UUID a pool can be defined again, with another server.
    pool.append(xml_element("uuid", libvirt_uuid("pool", name)))
    if source := list(storage.source(name, server)):
        SubElement(pool, "source").extend(source)
    if path := storage.folder(name) or storage.device_folder():
        SubElement(pool, "target").append(xml_element("path", str(path)))
    if storage.POOL_MOUNT_OPTIONS:
        options = SubElement(pool, "mount_opts", xmlns=POOL_OPTIONS_NAMESPACE)
        options.extend(xml_element("option", name=each) for each in storage.POOL_MOUNT_OPTIONS)
    return xml_text(pool)


def libvirt_uuid(what: str, name: str) -> str:
    """Return the UUID of a storage's libvirt pool or secret. It is the same on every node."""
    return str(uuid5(NAMESPACE_URL, f"slipway:storage:{name}:{what}"))


def xml_element(tag: str, text: str | None = None, **attributes: str) -> Element:
    """Create an XML element without children."""
    made = Element(tag, attributes)
    made.text = text
    return made


def xml_text(root: Element) -> str:
    """Serialize an element as indented XML for libvirt."""
    ElementTree.indent(root)
    return ElementTree.tostring(root, encoding="unicode") + "\n"
