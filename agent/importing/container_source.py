"""A container in a backup of Proxmox VE: a tar archive of its files, with its configuration."""

from __future__ import annotations

import posixpath
import re
import tarfile
from collections import Counter
from dataclasses import dataclass
from pathlib import Path

from agent.guest_model.lxc.model import ID_COUNT
from agent.guests.images.compression import CHUNK_BYTES
from agent.importing.model import ForeignContainer, SourceError
from agent.importing.proxmox_container import describe_container, find_holder, list_mount_paths
from agent.importing.settings import MAX_TEXT_BYTES, keep_one_line
from agent.importing.streams import open_decompressed, read_members

CONFIG_FOLDER = "etc/vzdump"
CONFIG_FILE, FIREWALL_FILE = f"{CONFIG_FOLDER}/pct.conf", f"{CONFIG_FOLDER}/pct.fw"
OPENVZ_FILE = f"{CONFIG_FOLDER}/vps.conf"
# What a file may need in addition to its data: an inode, and the rest of its last block.
FILE_OVERHEAD_BYTES = 4096
# The extended attributes that agent.guests.container.rootfs extracts.
KEPT_ATTRIBUTES = r"(?s)user\..*|security\.capability|system\.posix_acl_.*"
NAMED_FILES = 5


@dataclass(frozen=True)
class ContainerSource:
    """A complete archive, and its container."""

    path: Path
    container: ForeignContainer


class _Findings:
    """What an unprivileged container cannot have: high owners, and some extended attributes."""

    def __init__(self) -> None:
        self._foreign: list[str] = []
        self._foreign_count = 0
        self._attributes = Counter[str]()

    def add(self, name: str, member: tarfile.TarInfo) -> None:
        if max(member.uid, member.gid) >= ID_COUNT:
            self._foreign_count += 1
            if len(self._foreign) < NAMED_FILES:
                self._foreign.append(f"/{keep_one_line(name)[:200]} ({member.uid}:{member.gid})")
        for key in member.pax_headers:
            prefix, _, attribute = key.partition(".xattr.")
            if prefix == "SCHILY" and not re.fullmatch(KEPT_ATTRIBUTES, attribute):
                known = re.match(r"trusted\.|security\.(NTACL|selinux|ima|evm)$", attribute)
                self._attributes[
                    known[0].replace("trusted.", "trusted.*") if known else "others"
                ] += 1

    def check_owners(self) -> None:
        if self._foreign:
            raise SourceError(
                f"a container's IDs go up to {ID_COUNT - 1}, but {self._foreign_count} of its "
                f"files have a higher owner or group, such as {', '.join(self._foreign)}",
                hint="In the original, change or delete what this lists, and back it up again: "
                f"find / -xdev -uid +{ID_COUNT - 1} -o -gid +{ID_COUNT - 1}",
            )

    def describe_attributes(self) -> list[str]:
        found = sorted(self._attributes.items())
        return [f"{count} extended attributes ({name})" for name, count in found]


def read_container_archive(path: Path) -> ContainerSource | None:
    """Read a whole tar archive; None if it is an OVA. Raises SourceError or OSError.

    tar itself would accept an archive that was cut between two members.
    """
    config, rules, data_bytes = None, None, 0
    mount_paths, folder_bytes, findings = set[str](), Counter[str](), _Findings()
    with open_decompressed(path) as stream:
        for count, (archive, member) in enumerate(read_members(stream), 1):
            name = posixpath.normpath(member.name)
            if config is None and name.lower().endswith(".ovf") and name.count("/") < 2:
                return None
            if name == OPENVZ_FILE:
                raise SourceError("backups of OpenVZ containers are not supported")
            # A container that was restored carelessly has an older one among its own files.
            if name == CONFIG_FILE and member.isreg() and config is None:
                config = _read_text_member(archive, member)
                mount_paths = list_mount_paths(config)
            if name == FIREWALL_FILE and member.isreg() and rules is None:
                rules = _read_text_member(archive, member)
            before, data_bytes = data_bytes, archive.offset + count * FILE_OVERHEAD_BYTES
            folder_bytes[find_holder(f"/{name}", mount_paths)] += data_bytes - before
            findings.add(name, member)
        while stream.read(CHUNK_BYTES):
            pass
    if config is None:
        raise SourceError(
            "the archive is neither an OVA nor a container backup of Proxmox VE",
            hint="to use a root file system, add it as a template; see docs/images.md",
        )
    findings.check_owners()
    container = describe_container(config, data_bytes, folder_bytes)
    container.left_out += findings.describe_attributes()
    container.firewall = rules or b""
    return ContainerSource(path, container)


def _read_text_member(archive: tarfile.TarFile, member: tarfile.TarInfo) -> bytes:
    file = archive.extractfile(member)
    return file.read(MAX_TEXT_BYTES + 1) if file else b""
