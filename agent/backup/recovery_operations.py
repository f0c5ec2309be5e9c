"""The operations of `slipway backup key` and `slipway backup recover`."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

from agent.backup import disaster_recovery
from agent.backup.options import FROM
from agent.backup.repository import access, recovered, settings_backup
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, Secret, operation


class RecoveryRequest(Request):
    """`folder` has the decrypted settings, and `target` the backups of the guests."""

    target: Annotated[str, FROM]
    folder: Path


class ExtractionRequest(RecoveryRequest):
    """`key` is the certificate's private key. The default `time` is that of the newest settings."""

    key: Secret | None = None
    time: str | None = None


class CertificateRequest(Request):
    """A certificate in PEM format. It is not logged, because the file may include its key."""

    certificate: Secret


@operation("backup.key", role=Role.ADMINISTRATOR, changes=True)
def store_certificate(request: CertificateRequest) -> None:
    """Store the certificate that encrypts backups of settings."""
    disaster_recovery.set_backup_encryption_cert(request.certificate.get_secret_value())


@operation("backup.recover.extract", role=Role.ADMINISTRATOR, changes=True)
def extract_settings(request: ExtractionRequest) -> None:
    """Decrypt the settings in a repository to a new directory."""
    if request.folder.exists():
        raise SlipwayError(
            "the directory already exists",
            where=str(request.folder),
            hint="Name a new directory, or omit --key and --time to use the settings in this one.",
            code=ErrorCode.CONFLICT,
        )
    key = request.key.get_secret_value() if request.key else None
    restic = access.open_repository(request.target)
    settings_backup.extract_settings(restic, key, request.time, request.folder)
    recovered.fit_file(request.folder / disaster_recovery.REPOSITORIES_NAME, request.target)


@operation("backup.recover", role=Role.ADMINISTRATOR, changes=False)
def list_recovery_commands(request: RecoveryRequest) -> tuple[str, ...]:
    """Return the commands for disaster recovery.

    The error has the field `folder` if `extract_settings` could create the missing directory.
    """
    if not request.folder.is_dir():
        raise SlipwayError(
            "the directory does not exist",
            where=str(request.folder),
            code=ErrorCode.NOT_FOUND,
            field="folder" if access.is_repository(request.target) else "",
        )
    return disaster_recovery.build_recovery_commands(request.folder, request.target)
