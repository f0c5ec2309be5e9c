"""The [disk-setup.encryption] table."""

from __future__ import annotations

from pydantic import Field, model_validator

from agent.core.table import omission_error
from agent.node.encryption.policy import UnlockPolicy
from agent.node.encryption.recovery import RecoveryCertificate, RecoveryKey
from installer.answers.table import AnswerTable


class Encryption(UnlockPolicy, AnswerTable):
    """Encrypts the system disks and all disks in `data` with LUKS2."""

    recovery_certificate: RecoveryCertificate | None = Field(
        None,
        description="Certificate in PEM format. The installer generates a recovery key, and "
        "encrypts it for this certificate. Set this key or `recovery-key`",
    )
    recovery_key: RecoveryKey | None = Field(
        None,
        description="Your own recovery key, 12 to 256 ASCII characters; required with "
        "`passphrase`, whose passphrase it is",
    )

    @property
    def policy(self) -> UnlockPolicy:
        """The table without the recovery key and its certificate."""
        return UnlockPolicy(unlock=self.unlock, tang=self.tang)

    @model_validator(mode="after")
    def _check_recovery(self) -> Encryption:
        if self.recovery_key is None and self.unlock == "passphrase":
            raise omission_error('unlock "passphrase" needs recovery-key, which is the passphrase')
        if self.recovery_key is None and self.recovery_certificate is None:
            raise omission_error("recovery-certificate or recovery-key is needed")
        return self
