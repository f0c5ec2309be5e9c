"""Looks up the repository that `--to` or `--from` names, and prepares this node's access to it."""

from __future__ import annotations

import hashlib
import socket
from pathlib import Path

from agent.backup.folders import resolve_backup_target
from agent.backup.repository.model import Repository
from agent.backup.repository.restic import SSH_OPTION, Restic
from agent.backup.repository.section import SECTION
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_section
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.template import render
from agent.storage.mounts import check_mounted

RUNTIME_DIR = Path("/run/slipway/repositories")
SYSTEM_CERTIFICATES = Path("/etc/ssl/certs/ca-certificates.crt")
CONNECT_SECONDS = 10


def is_repository(target: str, cluster: ClusterSnapshot | None = None) -> bool:
    """Return whether a backup target is a repository, rather than a directory or a storage."""
    return not target.startswith("/") and target in read_section(SECTION, cluster)


def read_repository(name: str, cluster: ClusterSnapshot | None = None) -> Repository:
    """Return a repository's settings. Raises SlipwayError."""
    if settings := read_section(SECTION, cluster).get(name):
        return settings
    raise make_unknown_repository_error(name)


def make_unknown_repository_error(name: str) -> SlipwayError:
    """Return the error for a name that no repository has."""
    return SlipwayError(
        f"there is no backup repository {name}",
        hint="see: slipway backup repository list",
        code=ErrorCode.NOT_FOUND,
    )


def open_repository(name: str, cluster: ClusterSnapshot | None = None) -> Restic:
    """Return the configured repository. Raises SlipwayError if this node cannot reach it."""
    return connect(name, read_repository(name, cluster))


def connect(name: str, settings: Repository) -> Restic:
    """Prepare the access to a repository, which need not exist yet. Raises SlipwayError."""
    if not settings.server:
        return Restic(name, settings, str(_find_directory(settings)))
    try:
        socket.create_connection(settings.server, CONNECT_SECONDS).close()
    except OSError as error:
        raise SlipwayError(
            f"the server {settings.server[0]} is not reachable on port {settings.server[1]}: "
            f"{error.strerror or error}",
            where=f"repository {name}",
            code=ErrorCode.UNAVAILABLE,
            field="settings.location",
        ) from error
    return Restic(name, settings, settings.location, make_options(settings))


def make_options(*repositories: Repository) -> tuple[str, ...]:
    """Return the options with which one restic process connects to all these repositories."""
    options = [f"--option=s3.region={each.region}" for each in repositories if each.region]
    if servers := [each for each in repositories if each.kind == "sftp"]:
        options.append(f"{SSH_OPTION}-F {write_ssh_config(*servers)}")
    certificates = [each.ca_certificate for each in repositories if each.url.scheme == "https"]
    # With this option, restic no longer trusts the system's CAs.
    for text in certificates if any(certificates) else ():
        options.append(f"--cacert={write_runtime_file(text) if text else SYSTEM_CERTIFICATES}")
    return tuple(dict.fromkeys(options))


def _find_directory(settings: Repository) -> Path:
    if settings.storage:
        return resolve_backup_target(settings.storage) / settings.location.partition("/")[2]
    check_mounted(Path(settings.location), "settings.location")
    return Path(settings.location)


def write_ssh_config(*repositories: Repository) -> Path:
    """Write the configuration with which SSH logs in to SFTP servers, and return its path."""
    logins = [
        {
            "host": each.url.hostname,
            "user": each.url.username,
            "identity": write_runtime_file(f"{each.secret.get_secret_value().strip()}\n"),
            "host_key": " ".join(each.host_key.split()[:2]),
        }
        for each in repositories
        if each.secret is not None and each.host_key
    ]
    return write_runtime_file(render("agent/backup/ssh_config", logins=logins))


def write_runtime_file(text: str) -> Path:
    """Return a file in RAM with this text, which only root can read and which never changes."""
    RUNTIME_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
    path = RUNTIME_DIR / hashlib.sha256(text.encode()).hexdigest()[:32]
    if not path.exists():
        write_atomically(path, text)
    return path
