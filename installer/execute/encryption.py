"""Execute the actions that encrypt a node."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from pydantic import SecretStr

from agent.core.errors import SlipwayError
from agent.node.disk.devices import wait_for_devices
from agent.node.encryption import keyring
from agent.node.encryption.devices import format_luks_device
from agent.node.encryption.keyring import Keyring
from installer.plan.model import SealKeys
from installer.plan.storage_actions import CreateContainer

NETWORK_HINT = "Without DHCP, give the installer its network with boot parameters such as ip=."


@dataclass
class EncryptionExecutor:
    """Holds the keys in memory, from their generation until the root is mounted."""

    _keys: Keyring | None = field(default=None, repr=False)

    @property
    def keys(self) -> Keyring:
        """The sealed keys. Raises SlipwayError before `seal`."""
        if self._keys is None:
            raise SlipwayError("the plan uses the disks' keys before it has sealed them")
        return self._keys

    @property
    def sealed_recovery_key(self) -> str:
        """The recovery key, encrypted for the administrator's certificate, or ""."""
        return self._keys.sealed_recovery_key if self._keys else ""

    def seal(self, action: SealKeys, secrets: Mapping[str, SecretStr]) -> None:
        """Generate the keys, seal them and unseal them again. Raises SlipwayError."""
        chosen = secrets[action.secret] if action.secret else None
        try:
            self._keys = keyring.create_keyring(
                action.label, action.policy, chosen, action.certificate
            )
        except SlipwayError as error:
            hints = (error.hint, NETWORK_HINT if "Tang" in error.message else None)
            raise SlipwayError(
                f"{error.message}; no disk was changed",
                where="disk-setup.encryption",
                hint=" ".join(filter(None, hints)) or None,
            ) from None

    def create_container(self, action: CreateContainer) -> None:
        """Create a container and open it. Raises SlipwayError."""
        wait_for_devices([action.device])
        format_luks_device(action.device, action.uuid, action.label, action.sector_bytes, self.keys)

    def write_keys(self, target: Path) -> None:
        """Store the keys in the target. Raises OSError."""
        keyring.save(self.keys, target)
