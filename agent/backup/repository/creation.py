"""Creates a repository, or connects the cluster to an existing one."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from contextlib import nullcontext
from pathlib import Path

from pydantic import SecretStr

from agent.backup import disaster_recovery
from agent.backup.repository import sealing
from agent.backup.repository.access import connect
from agent.backup.repository.model import Repositories, Repository
from agent.backup.repository.restic import (
    NO_REPOSITORY,
    QUERY_SECONDS,
    WRONG_PASSWORD,
    Restic,
    ResticError,
)
from agent.backup.repository.section import SECTION
from agent.configuration import change_section
from agent.configuration.values import parse_value
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Plan
from agent.core.progress import listening, warn


class AddedRepository(Plan):
    """The outcome of adding a repository.

    Attributes:
        is_new: The repository was created, rather than found.
        is_sealed: The key of the backup certificate opens it.
        password: A generated password that is not sealed. It is returned only this once.
    """

    is_new: bool = False
    is_sealed: bool = False
    password: str = ""


def parse_repository(name: str, values: Mapping[str, object]) -> Repository:
    """Validate settings by their Python names; None is the default. Raises SlipwayError."""
    table = {key.replace("_", "-"): each for key, each in values.items() if each is not None}
    return parse_value(SECTION, {name: table})[name]


def add_repository(
    name: str,
    values: Mapping[str, object],
    key: SecretStr | None,
    *,
    show_password: bool,
    dry_run: bool,
) -> AddedRepository:
    """Add a repository to the configuration, and create it unless it exists. Raises SlipwayError.

    The password is that in `values`, the one that the private `key` unseals, or a new one.
    """
    is_generated = values.get("password") is None and key is None
    password = values.get("password") or secrets.token_urlsafe(32)
    settings = parse_repository(name, {**values, "password": password})

    def add(old: Repositories) -> Repositories:
        if name in old:
            raise SlipwayError(
                f"the repository {name} already exists", code=ErrorCode.CONFLICT, field="name"
            )
        return old | {name: settings}

    # The change itself repeats the warnings of this check.
    with nullcontext() if dry_run else listening(lambda _message: None):
        planned = change_section(SECTION, add, dry_run=True)
    if key is not None:
        password = sealing.unseal_password(connect(name, settings), key.get_secret_value())
        settings = parse_repository(name, {**values, "password": password})
    restic = connect(name, settings)
    is_new = not _exists(restic, is_generated)
    if is_new and not settings.server:
        _check_new_directory(Path(restic.address), is_on_storage=settings.kind == "storage")
    if is_generated and not show_password and not disaster_recovery.CERTIFICATE.exists():
        raise SlipwayError(
            "a repository needs a password or a backup certificate",
            hint="Give a password, or first run: slipway backup key CERTIFICATE",
            code=ErrorCode.INVALID,
            field="password",
        )
    if dry_run:
        return AddedRepository(commands=planned.commands, is_new=is_new)
    # The password is stored first, so that no repository is ever left without it.
    change_section(SECTION, add, summary=f"add the backup repository {name}")
    if is_new:
        _initialize(restic)
    is_sealed = False
    try:
        is_sealed = sealing.seal_password(restic)
    except SlipwayError as error:
        warn(f"the password could not be encrypted for the backup certificate: {error.message}")
    shown = str(password) if show_password and is_generated and not is_sealed else ""
    return AddedRepository(is_new=is_new, is_sealed=is_sealed, password=shown)


def _exists(restic: Restic, is_generated: bool) -> bool:
    try:
        restic.check_access()
    except ResticError as error:
        if error.status == NO_REPOSITORY and not restic.settings.read_only:
            return False
        if error.status != WRONG_PASSWORD or not is_generated:
            raise
        raise SlipwayError(
            "its location already has a repository",
            where=f"repository {restic.name}",
            hint="To use that repository, add --key backup.key or --password-file FILE.",
            code=ErrorCode.CONFLICT,
            field="password",
        ) from None
    return True


def _initialize(restic: Restic) -> None:
    try:
        restic.run("init", timeout=QUERY_SECONDS)
    except SlipwayError:
        delete_entry(restic.name)
        raise


def delete_entry(name: str, *, dry_run: bool = False) -> Plan:
    """Remove a repository from the configuration. Raises SlipwayError."""
    return change_section(
        SECTION,
        lambda old: {key: each for key, each in old.items() if key != name},
        dry_run=dry_run,
        summary=f"remove the backup repository {name}",
    )


def _check_new_directory(path: Path, *, is_on_storage: bool) -> None:
    if not is_on_storage and not path.parent.is_dir():
        raise SlipwayError(
            "the directory does not exist",
            where=str(path.parent),
            code=ErrorCode.NOT_FOUND,
            field="settings.location",
        )
    if path.exists() and (path.is_file() or {x.name for x in path.iterdir()} - {"lost+found"}):
        raise SlipwayError(
            "a new repository needs an empty directory",
            where=str(path),
            code=ErrorCode.CONFLICT,
            field="settings.location",
        )
