"""The storages as clients know them: their types, and the contents that each can hold."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import Annotated

from pydantic import Field

from agent.api.errors import ApiError, invalid
from agent.api.inventory import call_as_reader
from agent.api.parameters import NodeParameters
from agent.api.properties import OptionTexts
from agent.api.spellings.texts import read_texts
from agent.api.volume_ids import LVM_ALIAS, STORAGE_NAME
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.configuration import read_local_section
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.node.storage import LvmThin
from agent.storage.management.operations import read_storage_settings
from agent.storage.management.settings import StorageSettings
from agent.storage.model import KINDS, RemoteStorage
from agent.storage.volumes.query import DEFAULT_STORAGE

# Clients see a backup repository as a storage of this type.
REPOSITORY_TYPE = "restic"
DISKS = ("images", "rootdir")
FILES = ("backup", "images", "import", "iso", "rootdir", "snippets")
# The type and the contents of each of Slipway's storage types.
TYPES: dict[str, tuple[str, tuple[str, ...]]] = {
    "directory": ("dir", FILES),
    "nfs": ("nfs", FILES),
    "smb": ("cifs", FILES),
    "cephfs": ("cephfs", FILES),
    "lvm-thin": ("lvmthin", FILES),
    "lvm": ("lvm", DISKS),
    "zfs": ("zfspool", DISKS),
    "rbd": ("rbd", DISKS),
    "iscsi": ("iscsi", ("images",)),
    "gluster": ("glusterfs", ("images",)),
    "shared-lvm": ("lvm", ("images",)),
    "drbd": ("lvm", DISKS),
    "zfs-iscsi": ("zfs", ("images",)),
    REPOSITORY_TYPE: (REPOSITORY_TYPE, ("backup",)),
}
# The storage types that libvirt's own pools resemble.
POOL_KINDS = {"dir": "directory", "fs": "directory", "netfs": "nfs", "logical": "lvm"}

StorageId = Annotated[str, Field(pattern=f"^{STORAGE_NAME}$", description="The storage's name.")]


class StorageParameters(NodeParameters):
    """The parameters of a route below /nodes/{node}/storage/{storage}."""

    storage: StorageId


@dataclass(frozen=True)
class ListedStorage:
    """A storage. `id` is the client's name for it, and `settings.name` is Slipway's.

    `written` has the options that a client has written, and that Slipway does not store otherwise.
    """

    id: str
    type: str
    content: tuple[str, ...]
    shared: bool
    settings: StorageSettings
    written: OptionTexts

    @property
    def name(self) -> str:
        """The name by which operations know it."""
        return self.settings.name

    @property
    def is_repository(self) -> bool:
        """Whether it is a backup repository."""
        return self.type == REPOSITORY_TYPE

    def is_shared_with(self, node: str) -> bool:
        """Return whether that node sees the same data in it."""
        return self.shared and node in (self.settings.nodes or (node,))

    def require_content(self, content: str, parameter: str) -> None:
        """Raise ApiError for the parameter unless the storage can hold this content."""
        if content not in self.content:
            reason = f"the storage {self.id} holds only {', '.join(self.content)}, not {content}"
            raise invalid(parameter, reason)


def describe_kind(name: str, kind: str) -> tuple[str, tuple[str, ...], bool]:
    """Return a storage's type and contents, and whether it is shared. `kind` may be libvirt's."""
    own = POOL_KINDS.get(kind, kind)
    api_type, content = TYPES.get(own, (kind, ("images",)))
    templates = ("vztmpl",) if name == DEFAULT_STORAGE else ()
    return (
        api_type,
        (*content, *templates),
        kind in KINDS and issubclass(KINDS[kind], RemoteStorage),
    )


def list_storages(node: str = "") -> list[ListedStorage]:
    """Return a node's storages; without `node`, also those that only other nodes have."""
    storages, is_on_lvm = _read_storages(node)
    return [x for x in storages if is_on_lvm or x.id == x.name]


def find_storage(storage: str, node: str = "") -> ListedStorage:
    """Return a storage; `local-lvm` is accepted on every node. Raises ApiError."""
    if found := next((each for each in _read_storages(node)[0] if each.id == storage), None):
        return found
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"storage '{storage}' does not exist")


def _read_storages(node: str) -> tuple[list[ListedStorage], bool]:
    found, texts = call_as_reader(read_storage_settings, Request(), node), {}
    # The storages can also be listed while the cluster is down.
    with suppress(SlipwayError):
        texts = read_texts("storage")
    storages = {
        each.name: _describe(each, texts.get(each.name, {}))
        for each in found.storages
        if each.is_local or not node
    }
    for name, each in read_local_section(REPOSITORIES).items():
        settings = StorageSettings(name=name, kind=REPOSITORY_TYPE, location=each.location)
        holder = storages.get(each.storage)
        shared = holder.shared if holder else each.server is not None
        storages[name] = replace(_describe(settings, {}), shared=shared)
    if default := storages.get(DEFAULT_STORAGE):
        alias = replace(default, id=LVM_ALIAS, type="lvmthin", content=DISKS)
        storages.setdefault(LVM_ALIAS, alias)
    return [storages[name] for name in sorted(storages)], isinstance(found.own, LvmThin)


def _describe(settings: StorageSettings, texts: OptionTexts) -> ListedStorage:
    api_type, content, shared = describe_kind(settings.name, settings.kind)
    chosen = tuple(texts.get("content", "").split(","))
    content = chosen if set(chosen) <= set(content) else content
    return ListedStorage(settings.name, api_type, content, shared, settings, texts)
