"""A container in a backup of Proxmox VE: a tar archive of its files, with its configuration."""

from __future__ import annotations

import posixpath
from dataclasses import dataclass
from pathlib import Path

from agent.importing.model import ForeignContainer, SourceError
from agent.importing.proxmox_container import describe_container
from agent.importing.settings import MAX_TEXT_BYTES
from agent.importing.streams import CHUNK_BYTES, open_decompressed, read_members

CONFIG_FOLDER = "etc/vzdump"
CONFIG_FILE, FIREWALL_FILE = f"{CONFIG_FOLDER}/pct.conf", f"{CONFIG_FOLDER}/pct.fw"
OPENVZ_FILE = f"{CONFIG_FOLDER}/vps.conf"
# What a file may need in addition to its data: an inode, and the rest of its last block.
FILE_OVERHEAD_BYTES = 4096


@dataclass(frozen=True)
class ContainerSource:
    """A complete archive, and its container."""

    path: Path
    container: ForeignContainer


def read_container_archive(path: Path) -> ContainerSource | None:
    """Read a whole tar archive; None if it is an OVA. Raises SourceError or OSError.

    tar itself would accept an archive that was cut between two members.
    """
    config, has_rules, data_bytes = None, False, 0
    with open_decompressed(path) as stream:
        for count, (archive, member) in enumerate(read_members(stream), 1):
            name = posixpath.normpath(member.name)
            if config is None and name.lower().endswith(".ovf") and name.count("/") < 2:
                return None
            if name == OPENVZ_FILE:
                raise SourceError("backups of OpenVZ containers are not supported")
            # A container that was restored carelessly has an older one among its own files.
            if name == CONFIG_FILE and member.isreg() and config is None:
                file = archive.extractfile(member)
                config = file.read(MAX_TEXT_BYTES + 1) if file else b""
            has_rules |= name == FIREWALL_FILE and member.size > 0
            data_bytes = archive.offset + count * FILE_OVERHEAD_BYTES
        while stream.read(CHUNK_BYTES):
            pass
    if config is None:
        raise SourceError(
            "the archive is neither an OVA nor a container backup of Proxmox VE",
            hint="to use a root file system, add it as a template; see docs/images.md",
        )
    container = describe_container(config, data_bytes)
    container.left_out += ["the firewall rules"] if has_rules else []
    return ContainerSource(path, container)
