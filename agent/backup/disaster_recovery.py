"""Disaster recovery: backs up the cluster's configuration beside the backups of its guests.

The configuration contains secrets, so it is encrypted: by a repository, or for the backup
certificate, whose key the administrator keeps elsewhere. From a decrypted backup, Slipway prints
the commands that the administrator runs on new nodes.
"""

from __future__ import annotations

import io
import shlex
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Literal
from xml.etree import ElementTree

from pydantic import ValidationError

from agent.access.model import strip_identity
from agent.access.references import read_definition
from agent.access.section import SECTION as ACCESS
from agent.access.sign_in.second_factors import files as second_factors
from agent.backup import executor
from agent.backup.files import check_inside_target
from agent.backup.job_model import BackupJobs
from agent.backup.labels import read_label
from agent.backup.model import Retention, is_backup_name, make_backup_name
from agent.backup.repository import recovered
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.backup.schedule_formats import parse_records
from agent.backup.section import read_jobs
from agent.cluster import local_daemons
from agent.cluster.floating_ip import find_virtual_ip
from agent.cluster.local_store import LOCAL_API_TOKENS, LocalRecordStore
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.cib import Cib, extract_records
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import API_TOKENS, BACKUP_CERTIFICATE
from agent.configuration import read_section
from agent.configuration.backup import export_with_secrets
from agent.configuration.values import parse_value
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import temporary_path, write_atomically, write_if_changed
from agent.core.model import LenientModel
from agent.core.process import run
from agent.core.progress import report_output
from agent.core.toml import read_exported_toml
from agent.guest_model.disks import list_disks
from agent.guest_model.excluded_disks import list_excluded_disks
from agent.guest_model.vm import Vm
from agent.guests.numbers import local as numbers
from agent.guests.numbers.model import TABLE, NumberTable
from agent.ha.model import parse_cluster_properties, parse_ha_groups, parse_ha_resources
from agent.network.firewall.incoming_policy import list_dropping_without_rule
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import config, template_logins
from agent.node.storage import GuestStorage
from agent.ownership.keys import (
    SUFFIXES,
    definition_copy_path,
    make_guest_key,
    parse_claims,
    parse_guest_key,
)
from agent.ownership.replication_records import parse_replication_jobs
from agent.storage import probe, registry
from agent.storage.model import Drbd, Iscsi
from agent.storage.sources import DeviceSource, is_stored_on
from agent.storage.volumes.query import DEFAULT_STORAGE
from agent.storage.zvols import ZVOLS

CERTIFICATE = Path("/etc/slipway/backup.crt")
ARCHIVE_SUFFIX = ".cms"
# The file beside an archive that names its job.
LABEL_SUFFIX = ".json"
NODE_CONFIG_PATH, STORAGES_DIR = Path("/etc/slipway/node.toml"), Path("/etc/slipway/storages")
DEFINITIONS_DIR = Path("/var/lib/slipway/definitions")
CONFIGURATION_NAME = "configuration.toml"
REPOSITORIES_NAME = "repositories.toml"
LOCAL_STATE_NAME = "local.json"
SECOND_FACTORS_NAME = "second-factor"
HEADING = "# on "
# These sections of the shared configuration are restored by their own commands.
SEPARATE_SECTIONS = ("storages", "backup-jobs", REPOSITORIES.name)


class LocalState(LenientModel):
    """What a node keeps outside the CIB.

    Attributes:
        guests: The keys of a standalone node's guests.
        records: A standalone node's numbers and API tokens.
        jobs: The backup jobs. Older settings have them only among the records.
    """

    schema_version: Literal[1] = 1
    node: str = ""
    guests: tuple[str, ...] = ()
    records: dict[str, str] = {}
    jobs: BackupJobs = {}


def set_backup_encryption_cert(text: str, shared: RecordStore = Cib()) -> None:
    """Set the encryption certificate on all members. Raises SlipwayError."""
    # The text may include the private key, and every account can read what is stored.
    certificate = run(["openssl", "x509"], input=text).stdout
    if local_daemons.is_cluster_configured():
        BACKUP_CERTIFICATE.write(shared, certificate)
    write_atomically(CERTIFICATE, certificate, mode=0o644)


def sync_encryption_certificate(texts: Mapping[str, str]) -> None:
    """Install the certificate from the CIB records `texts`, which another member may have set."""
    certificate = BACKUP_CERTIFICATE.read(texts)
    if certificate:
        write_if_changed(CERTIFICATE, certificate, mode=0o644)


def _require_certificate() -> None:
    if not CERTIFICATE.exists():
        raise SlipwayError(
            "the settings contain secrets, and no backup encryption certificate is configured",
            hint="Back up to a repository, or run: slipway backup key CERTIFICATE",
            code=ErrorCode.CONFLICT,
        )


def write_encrypted_settings(path: Path) -> None:
    """Encrypt the configuration of this node and its cluster to a file. Raises SlipwayError."""
    _require_certificate()
    how = ("-binary", "-aes-256-gcm", "-outform", "DER", "-out", path, CERTIFICATE)
    run(["openssl", "cms", "-encrypt", *how], input=archive_settings())


def archive_settings() -> bytes:
    """Return the configuration with its secrets as a tar archive. Raises SlipwayError."""
    return _archive(_files())


def list_saved_times(place: Path) -> list[str]:
    """Return the times of this node's settings in a directory, oldest first."""
    paths = (place / "cluster" / local_node_name()).glob(f"*{ARCHIVE_SUFFIX}")
    return sorted(path.stem for path in paths if is_backup_name(path.stem))


def list_expiring_archives(place: Path, retention: Retention) -> Sequence[Path]:
    """Return this node's archives in a directory that one more backup displaces."""
    folder = place / "cluster" / local_node_name()
    own = [
        folder / f"{time}{ARCHIVE_SUFFIX}"
        for time in list_saved_times(place)
        if read_label(folder, f"{time}{LABEL_SUFFIX}").job == retention.job
    ]
    return retention.select_expired(own, added=1)


def back_up_configuration(place: Path, retention: Retention) -> Path:
    """Back up the configuration of this node and its cluster. Raises SlipwayError."""
    _require_certificate()
    folder = place / "cluster" / local_node_name()
    check_inside_target(folder, place)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    before, expired = list_saved_times(place), list_expiring_archives(place, retention)
    made = folder / f"{make_backup_name(datetime.now(UTC), before)}{ARCHIVE_SUFFIX}"
    # The name is random, so it cannot be a planted symbolic link that openssl would follow.
    partial = temporary_path(made)
    write_encrypted_settings(partial)
    label = retention.model_dump_json(exclude_defaults=True)
    write_atomically(made.with_suffix(LABEL_SUFFIX), label)
    partial.replace(made)
    for old in expired:
        old.unlink()
        old.with_suffix(LABEL_SUFFIX).unlink()
        report_output(f"deleted the expired backup {old.stem} of the settings")
    return made


def _files() -> dict[str, bytes]:
    """Return the contents of each file by its name in the archive."""
    # Firmware state belongs to the backups of the guests.
    definitions = (path for path in DEFINITIONS_DIR.glob("*.*") if path.suffix in SUFFIXES.values())
    paths = [NODE_CONFIG_PATH, template_logins.PATH, *STORAGES_DIR.glob("*"), *definitions]
    found = {
        f"{path.parent.name}/{path.name}": path.read_bytes() for path in paths if path.is_file()
    }
    for user, secret in second_factors.read_secrets().items():
        found[f"{SECOND_FACTORS_NAME}/{user}"] = secret.encode()
    state = LocalState(node=local_node_name(), jobs=read_jobs())
    if local_daemons.is_cluster_configured():
        found["cib.xml"] = run(["cibadmin", "--query"]).stdout.encode()
    else:
        guests = _read_standalone_guests()
        records = numbers.STORE.texts() | LocalRecordStore(LOCAL_API_TOKENS).texts()
        state = state.model_copy(update={"guests": tuple(guests), "records": records})
        found |= {
            f"{DEFINITIONS_DIR.name}/{definition_copy_path(key).name}": text.encode()
            for key, text in guests.items()
        }
    found[LOCAL_STATE_NAME] = state.model_dump_json().encode()
    if configuration := export_with_secrets(SEPARATE_SECTIONS):
        found[CONFIGURATION_NAME] = configuration.encode()
    if repositories := recovered.export_repositories():
        found[REPOSITORIES_NAME] = repositories.encode()
    return found


def _read_standalone_guests() -> dict[str, str]:
    """Return each guest's definition by its key."""
    keys = (make_guest_key(kind, name) for kind, name in executor.list_kinds_to_back_up())
    return {key: read_definition(key) or "" for key in keys}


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
    repository = read_section(REPOSITORIES).get(place)
    # A repository's storage had to be added before the settings could be read.
    present = repository.storage if repository else ""
    cib, state, texts = _read_cib(folder), _read_local_state(folder), read_saved_records(folder)
    restorer = _GuestRestorer(folder, place, texts)
    lines = (
        "# on every node",
        *map(shlex.join, _storages(folder / STORAGES_DIR.name, present)),
        *_mirrors(folder / STORAGES_DIR.name),
        *_close_firewalls(folder / CONFIGURATION_NAME),
        *_apply_configuration(folder / CONFIGURATION_NAME),
        *(_standalone(state, restorer) if cib is None else _cluster(cib, restorer)),
        # A restored guest is new, so the grants and jobs that named it have lost its name.
        *_apply_configuration(folder / CONFIGURATION_NAME),
        # This may rename the repository from which the guests are restored.
        *_apply_repositories(folder / REPOSITORIES_NAME, place),
        *_jobs(parse_records(texts) | (state.jobs if state else {})),
        *_second_factors(folder / SECOND_FACTORS_NAME),
        *_tokens(texts, folder),
    )
    # A heading needs commands.
    pairs = zip(lines, (*lines[1:], HEADING))
    return tuple(
        x for x, after in pairs if not (x.startswith(HEADING) and after.startswith(HEADING))
    )


def read_saved_records(folder: Path) -> dict[str, str]:
    """Return the records in an unpacked configuration backup. Raises SlipwayError."""
    cib, state = _read_cib(folder), _read_local_state(folder)
    if cib is None and not any(folder.glob(f"*/{NODE_CONFIG_PATH.name}")) and state is None:
        raise SlipwayError(
            "the directory has no decrypted settings", where=str(folder), code=ErrorCode.NOT_FOUND
        )
    shared = {} if cib is None else extract_records(parse_cluster_properties(cib))
    return (state.records if state else {}) | dict(shared)


def _read_cib(folder: Path) -> ElementTree.Element | None:
    path = folder / "cib.xml"
    return ElementTree.fromstring(path.read_text()) if path.exists() else None


def _read_local_state(folder: Path) -> LocalState | None:
    path = folder / LOCAL_STATE_NAME
    try:
        return LocalState.model_validate_json(path.read_bytes()) if path.exists() else None
    except ValidationError:
        raise SlipwayError(
            "the file is damaged, or a later release has written it", where=str(path)
        ) from None


def _close_firewalls(path: Path) -> tuple[str, ...]:
    """Return the commands that set `policy-in = "drop"` where the saved file only implies it."""
    try:
        saved = parse_value(FIREWALL, read_exported_toml(path).get(FIREWALL.name, {}))
    except (FileNotFoundError, ValueError, SlipwayError):
        # `config apply` explains what is wrong with the file.
        return ()
    commands = [
        shlex.join(["slipway", "firewall", level, name, "--policy-in", "drop"])
        for level, name in list_dropping_without_rule(saved)
        if "policy_in" not in getattr(saved, level)[name].model_fields_set
    ]
    return ("# on one node", *commands) if commands else ()


def _apply_configuration(path: Path) -> tuple[str, ...]:
    command = shlex.join(["slipway", "config", "apply", str(path)])
    return ("# on one node", command) if path.exists() else ()


def _apply_repositories(path: Path, place: str) -> tuple[str, ...]:
    """Settings that were decrypted by hand, or from another target, have not been fitted."""
    if not recovered.find_changes(path, place):
        return _apply_configuration(path)
    heading, command = _apply_configuration(path)
    return (
        heading,
        f"# First give {place} its present location and login in this file:",
        f"# {command}",
    )


def _storages(folder: Path, present: str) -> Iterator[Sequence[str]]:
    for path in sorted(x for x in folder.glob("*.toml") if x.stem != present):
        known = read_exported_toml(path)
        if known["kind"] == "drbd":
            continue
        kind = str(known.pop("kind"))
        words = ["slipway", "storage", "create", kind, path.stem]
        for name, value in known.items():
            several = isinstance(value, list)
            option = f"--{(name.removesuffix('s') if several else name).replace('_', '-')}"
            words += [
                word for each in (value if several else [value]) for word in (option, str(each))
            ]
        # The share may have been only for backups, and would then be refused.
        words += ["--no-disks"] if kind in probe.WRITE_HINTS else []
        secret = path.with_suffix(".secret")
        yield [*words, *(["--secret-file", str(secret)] if secret.exists() else [])]


def _mirrors(folder: Path) -> Iterator[str]:
    for name, storage in registry.load(folder).items():
        if isinstance(storage, Drbd):
            yield f"# on one node, unless the installer has created {name}; replace each DISK"
            yield "slipway ha enable"
            disks = (f"{host}:/dev/DISK" for host in storage.hosts)
            yield shlex.join(["slipway", "storage", "create", "drbd", name, *disks])


class _GuestRestorer:
    """Builds the command that restores a guest with its number, pool and storages."""

    def __init__(self, folder: Path, place: str, texts: Mapping[str, str]) -> None:
        self.place, self._folder = place, folder
        self._numbers = {x.key: x.number for x in (TABLE.read(texts) or NumberTable()).entries}
        self._storages = {**registry.load(folder / STORAGES_DIR.name), **_read_data_pools(folder)}
        path = folder / CONFIGURATION_NAME
        access = read_exported_toml(path).get(ACCESS.name, {}) if path.exists() else {}
        self._pools = {
            strip_identity(guest): name
            for name, pool in access.get("pools", {}).items()
            for guest in pool.get("guests", ())
        }

    def format_command(self, key: str) -> str:
        kind, name = parse_guest_key(key)
        words = ["slipway", "backup", "restore", name, "--from", self.place]
        words += self._place_disks(key)
        words += ["--number", str(self._numbers[key])] if key in self._numbers else []
        words += ["--pool", pool] if (pool := self._pools.get(f"{kind}/{name}")) else []
        return shlex.join(words)

    def _place_disks(self, key: str) -> Iterator[str]:
        """Yield the options for a VM whose disks were not all in the pool `local`.

        HA needs disks that other members can reach, and replication needs ZFS volumes.
        """
        path = definition_copy_path(key, self._folder / DEFINITIONS_DIR.name)
        if parse_guest_key(key)[0] != "vm" or not path.exists():
            return
        vm = Vm(path.read_text())
        excluded = list_excluded_disks(vm)
        saved = (each for each in list_disks(vm) if each.target not in excluded)
        places = {each.target: self._find_storage(each.source) for each in saved}
        first = next(iter(places.values()), DEFAULT_STORAGE)
        yield from ("--storage", first) if first != DEFAULT_STORAGE else ()
        for target, storage in places.items():
            yield from ("--disk-storage", f"{target}={storage}") if storage != first else ()

    def _find_storage(self, source: DeviceSource) -> str:
        for name, storage in self._storages.items():
            if not isinstance(storage, Iscsi) and is_stored_on(name, storage, source):
                return name
        # The saved settings are those of one node, and the VM's node may have another layout.
        on_zfs = str(source).startswith((f"{ZVOLS}/", f"{config.ZFS_POOL}/"))
        return config.ZFS_POOL if on_zfs else DEFAULT_STORAGE


def _read_data_pools(folder: Path) -> dict[str, GuestStorage]:
    """Return the data pools in the saved configuration; empty if it is unreadable."""
    try:
        return config.load(folder / NODE_CONFIG_PATH.parent.name / NODE_CONFIG_PATH.name).data_pools
    except SlipwayError:
        return {}


def _standalone(state: LocalState | None, restorer: _GuestRestorer) -> Iterator[str]:
    if state is None:
        yield "# These settings have a format that lacks the node's guests, schedules"
        yield "# and API tokens. Create the schedules and tokens again, and restore each guest of:"
        yield shlex.join(["slipway", "backup", "list", "--from", restorer.place])
    elif state.guests:
        yield f"# on {state.node}"
        yield from map(restorer.format_command, sorted(state.guests))


def _cluster(cib: ElementTree.Element, restorer: _GuestRestorer) -> Iterator[str]:
    """Yield the commands that restore each guest on its node, with replication and HA."""
    texts = extract_records(parse_cluster_properties(cib))
    owners, managed, copied = (
        parse_claims(texts),
        parse_ha_resources(cib),
        parse_replication_jobs(texts),
    )
    yield "# on one node"
    address = find_virtual_ip(ElementTree.tostring(cib, encoding="unicode"))
    if managed or address:
        yield "slipway ha enable"
    if address:
        yield shlex.join(["slipway", "cluster", "address", "set", str(address)])
    for group in parse_ha_groups(cib).values():
        nodes = [f"{node}={priority}" for node, priority in group.nodes.items()]
        restricted = ["--restricted"] if group.restricted else []
        yield shlex.join(["slipway", "ha", "group", "create", group.name, *nodes, *restricted])
    for node in sorted({claim.node for claim in owners.values()}):
        yield f"# on {node}"
        for key in sorted(key for key, claim in owners.items() if claim.node == node):
            name = parse_guest_key(key)[1]
            yield restorer.format_command(key)
            if job := copied.get(key):
                every = ["--every", f"{max(job.every // 60, 1)}m"]
                yield shlex.join(
                    ["slipway", "replicate", "create", name, *job.targets(node), *every]
                )
                yield shlex.join(["slipway", "replicate", "run", name])
            if one := managed.get(key):
                options = ["--group", one.group] if one.group else []
                options += ["--failback"] if one.failback else []
                options += ["--stopped"] if one.wanted == "stopped" else []
                if one.max_restarts is not None:
                    options += ["--max-restarts", str(one.max_restarts)]
                yield shlex.join(["slipway", "ha", "add", name, *options])


def _second_factors(folder: Path) -> Iterator[str]:
    if folder.is_dir():
        yield "# on one node, only for users whose TOTP secret was not deleted after the backup"
        for user in sorted(x.name for x in folder.iterdir() if x.name.isprintable()):
            yield f"# {shlex.join(['slipway', 'sign-in', 'restore', str(folder), user])}"


def _tokens(texts: Mapping[str, str], folder: Path) -> Iterator[str]:
    if API_TOKENS.list_keys(texts):
        yield "# on one node; the restored API tokens are disabled until you enable them"
        yield shlex.join(["slipway", "api", "token", "restore", str(folder)])


def _jobs(jobs: BackupJobs) -> Iterator[str]:
    for name, job in jobs.items():
        words = ["slipway", "backup", "job", "create", name, *job.guests, "--on", job.on]
        words += ["--to", job.to, *(["--keep", str(job.keep)] if job.keep else [])]
        yield shlex.join([*words, *(["--nodes", ",".join(job.nodes)] if job.nodes else [])])
