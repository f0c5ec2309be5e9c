"""Disaster recovery: backs up the cluster's configuration beside the backups of its guests.

The configuration contains secrets, so it is encrypted. Nodes have only the certificate, and the
administrator keeps the key elsewhere. From a decrypted backup, Slipway prints the commands that the
administrator runs on new nodes.
"""

from __future__ import annotations

import io
import shlex
import tarfile
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from xml.etree import ElementTree

from agent.cluster import local_daemons
from agent.cluster.floating_ip import find_virtual_ip
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib, extract_records
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import BACKUP_CERTIFICATE
from agent.configuration import read_section
from agent.configuration.backup import export_with_secrets
from agent.configuration.model import load_sections
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import temporary_path, write_atomically
from agent.core.process import run
from agent.guests.backup import executor
from agent.guests.backup.files import check_inside_target
from agent.guests.backup.model import is_backup_name, make_backup_name
from agent.guests.backup.repository.section import SECTION as REPOSITORIES
from agent.guests.backup.schedule import parse_schedules
from agent.guests.definitions.model import (
    SUFFIXES,
    definition_copy_path,
    parse_claims,
    parse_guest_key,
)
from agent.guests.definitions.replication_records import parse_replication_jobs
from agent.guests.ha.model import parse_cluster_properties, parse_ha_groups, parse_ha_resources
from agent.node import config, template_logins
from agent.node.storage import GuestStorage
from agent.storages import registry
from agent.storages.disks import ZVOLS, list_vm_disks
from agent.storages.guest_disks import is_storage_used_by_vm
from agent.storages.model import Iscsi

CERTIFICATE = Path("/etc/slipway/backup.crt")
ARCHIVE_SUFFIX = ".cms"
NODE_CONFIG_PATH, STORAGES_DIR = Path("/etc/slipway/node.toml"), Path("/etc/slipway/storages")
DEFINITIONS_DIR = Path("/var/lib/slipway/definitions")
CONFIGURATION_NAME = "configuration.toml"
REPOSITORIES_NAME = "repositories.toml"
# These sections of the shared configuration are restored by their own commands.
SEPARATE_SECTIONS = ("storages", "backup-jobs", REPOSITORIES.name)


def set_backup_encryption_cert(certificate: str, shared: RecordStore = Cib()) -> None:
    """Set the encryption certificate on all members. Raises SlipwayError."""
    run(["openssl", "x509", "-noout"], input=certificate)
    if local_daemons.is_cluster_configured():
        BACKUP_CERTIFICATE.write(shared, certificate)
    write_atomically(CERTIFICATE, certificate)


def sync_encryption_certificate(texts: Mapping[str, str]) -> None:
    """Install the certificate from the CIB records `texts`, which another member may have set."""
    certificate = BACKUP_CERTIFICATE.read(texts)
    if certificate and (not CERTIFICATE.exists() or CERTIFICATE.read_text() != certificate):
        write_atomically(CERTIFICATE, certificate)


def _require_certificate() -> None:
    if not CERTIFICATE.exists():
        raise SlipwayError(
            "no backup encryption certificate is configured",
            hint="create a key pair (see docs/backup.md), then run: slipway backup key CERTIFICATE",
            code=ErrorCode.CONFLICT,
        )


def write_encrypted_settings(path: Path) -> None:
    """Encrypt the configuration of this node and its cluster to a file. Raises SlipwayError."""
    _require_certificate()
    how = ("-binary", "-aes-256-gcm", "-outform", "DER", "-out", path, CERTIFICATE)
    run(["openssl", "cms", "-encrypt", *how], input=_archive(_files()))


def back_up_configuration(place: Path, keep: int) -> Path:
    """Back up the configuration of this node and its cluster. Raises SlipwayError."""
    _require_certificate()
    folder = place / "cluster" / local_node_name()
    check_inside_target(folder, place)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    before = sorted(
        path.stem for path in folder.glob(f"*{ARCHIVE_SUFFIX}") if is_backup_name(path.stem)
    )
    made = folder / f"{make_backup_name(datetime.now(UTC), before)}{ARCHIVE_SUFFIX}"
    # The name is random, so it cannot be a planted symbolic link that openssl would follow.
    partial = temporary_path(made)
    write_encrypted_settings(partial)
    partial.replace(made)
    for old in before[: max(len(before) + 1 - keep, 0)]:
        (folder / f"{old}{ARCHIVE_SUFFIX}").unlink()
    return made


def _files() -> dict[str, bytes]:
    """Return the contents of each file by its name in the archive."""
    # Firmware state belongs to the backups of the guests.
    definitions = (path for path in DEFINITIONS_DIR.glob("*.*") if path.suffix in SUFFIXES.values())
    paths = [NODE_CONFIG_PATH, template_logins.PATH, *STORAGES_DIR.glob("*"), *definitions]
    found = {
        f"{path.parent.name}/{path.name}": path.read_bytes() for path in paths if path.is_file()
    }
    if local_daemons.is_cluster_configured():
        found["cib.xml"] = run(["cibadmin", "--query"]).stdout.encode()
    if configuration := export_with_secrets(SEPARATE_SECTIONS):
        found[CONFIGURATION_NAME] = configuration.encode()
    if repositories := export_with_secrets(load_sections().keys() - {REPOSITORIES.name}):
        found[REPOSITORIES_NAME] = repositories.encode()
    return found


def _archive(files: Mapping[str, bytes]) -> bytes:
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(data), 0o600
            archive.addfile(member, io.BytesIO(data))
    return stream.getvalue()


def build_recovery_commands(folder: Path, place: str) -> tuple[str, ...]:
    """Return the shell commands that rebuild the cluster. Raises SlipwayError.

    Args:
        folder: The unpacked configuration backup.
        place: The target with the guests' backups, as the new nodes reach it.
    """
    path, repository = folder / "cib.xml", read_section(REPOSITORIES).get(place)
    # A repository's storage had to be added before the settings could be read.
    present = repository.storage if repository else ""
    cib = ElementTree.fromstring(path.read_text()) if path.exists() else None
    return (
        "# on every node",
        *map(shlex.join, _storages(folder / STORAGES_DIR.name, present)),
        *_apply_configuration(folder / CONFIGURATION_NAME),
        *(() if cib is None else _cluster(cib, folder, place)),
        # This replaces the repository from which the guests are restored, which may be a copy.
        *_apply_configuration(folder / REPOSITORIES_NAME),
        *(() if cib is None else _schedules(cib)),
    )


def _apply_configuration(path: Path) -> tuple[str, ...]:
    command = shlex.join(["slipway", "config", "apply", str(path)])
    return ("# on one node", command) if path.exists() else ()


def _storages(folder: Path, present: str) -> Iterator[Sequence[str]]:
    for path in sorted(x for x in folder.glob("*.toml") if x.stem != present):
        known = tomllib.loads(path.read_text())
        words = ["slipway", "storage", "add", str(known.pop("kind")), path.stem]
        for name, value in known.items():
            several = isinstance(value, list)
            option = f"--{(name.removesuffix('s') if several else name).replace('_', '-')}"
            words += [
                word for each in (value if several else [value]) for word in (option, str(each))
            ]
        secret = path.with_suffix(".secret")
        yield [*words, *(["--secret-file", str(secret)] if secret.exists() else [])]


def _storage(key: str, folder: Path, *, from_repository: bool) -> Sequence[str]:
    """Return the --storage option for a VM whose disks were not in the pool `local`.

    HA needs disks that other members can reach, and replication needs ZFS volumes.
    """
    definition, pools = definition_copy_path(key, folder / DEFINITIONS_DIR.name), (
        *executor.FILE_POOL_TYPES,
        *executor.BLOCK_POOL_TYPES,
    )
    if parse_guest_key(key)[0] != "vm" or not definition.exists():
        return ()
    xml = definition.read_text()
    storages = {**registry.load(folder / STORAGES_DIR.name), **_read_data_pools(folder)}
    for name, storage in storages.items():
        can_restore = not isinstance(storage, Iscsi) if from_repository else storage.POOL in pools
        if can_restore and is_storage_used_by_vm(name, storage, xml):
            return "--storage", name
    # The saved settings are those of one node, and the VM's node may have another layout.
    places = (disk.place for disk in list_vm_disks(xml, storages))
    on_zfs = any(place.startswith((f"{ZVOLS}/", f"{config.ZFS_POOL}/")) for place in places)
    return ("--storage", config.ZFS_POOL) if on_zfs else ()


def _read_data_pools(folder: Path) -> dict[str, GuestStorage]:
    """Return the data pools in the saved configuration; empty if it is unreadable."""
    try:
        return config.load(folder / NODE_CONFIG_PATH.parent.name / NODE_CONFIG_PATH.name).data_pools
    except SlipwayError:
        return {}


def _cluster(cib: ElementTree.Element, folder: Path, place: str) -> Iterator[str]:
    """Yield the commands that restore each guest on its node, with replication and HA."""
    texts = extract_records(parse_cluster_properties(cib))
    owners, managed, copied = (
        parse_claims(texts),
        parse_ha_resources(cib),
        parse_replication_jobs(texts),
    )
    from_repository = place in read_section(REPOSITORIES)
    yield "# on one node"
    address = find_virtual_ip(ElementTree.tostring(cib, encoding="unicode"))
    if managed or address:
        yield "slipway ha enable"
    if address:
        yield shlex.join(["slipway", "cluster", "address", "set", str(address)])
    for group in parse_ha_groups(cib).values():
        nodes = [f"{node}={priority}" for node, priority in group.nodes.items()]
        restricted = ["--restricted"] if group.restricted else []
        yield shlex.join(["slipway", "ha", "group", "add", group.name, *nodes, *restricted])
    for node in sorted({claim.node for claim in owners.values()}):
        yield f"# on {node}"
        for key in sorted(key for key, claim in owners.items() if claim.node == node):
            name = parse_guest_key(key)[1]
            restore = ["slipway", "backup", "restore", name, "--from", place]
            yield shlex.join([*restore, *_storage(key, folder, from_repository=from_repository)])
            if job := copied.get(key):
                every = ["--every", f"{max(job.every // 60, 1)}m"]
                yield shlex.join(["slipway", "replicate", "add", name, *job.targets(node), *every])
                yield shlex.join(["slipway", "replicate", "run", name])
            if one := managed.get(key):
                options = ["--group", one.group] if one.group else []
                options += ["--failback"] if one.failback else []
                yield shlex.join(["slipway", "ha", "add", name, *options])


def _schedules(cib: ElementTree.Element) -> Iterator[str]:
    for name, made in parse_schedules(extract_records(parse_cluster_properties(cib))).items():
        words = ["slipway", "backup", "schedule", name, *made.guests, "--on", made.calendar]
        yield shlex.join([*words, "--to", made.place, "--keep", str(made.keep)])
