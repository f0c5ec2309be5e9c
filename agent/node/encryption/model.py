"""The result of checking a node's disk encryption."""

from __future__ import annotations

from agent.core.model import LenientModel


class UnlockProblem(LenientModel):
    """A finding. If it is `blocking`, the next boot needs the recovery key."""

    name: str
    what: str
    todo: str
    blocking: bool = False


class ContainerStatus(LenientModel):
    """A container.

    Attributes:
        is_current: It has the current node key and token.
        other_keys: The number of its key slots beyond the node's two; -1 if one is missing.
    """

    device: str
    label: str
    is_open: bool
    is_root: bool
    is_current: bool
    other_keys: int


class EncryptionStatus(LenientModel):
    """The result of a check. `unlock` is empty if the node is not encrypted.

    Attributes:
        factors: The error of the TPM and of each Tang server; "" if it works.
        unlocked_by: "token" or "recovery key"; empty after a rebind.
        sealed_recovery_key: The recovery key, encrypted for the administrator's certificate.
    """

    time: float = 0.0
    unlock: str = ""
    factors: dict[str, str] = {}
    containers: tuple[ContainerStatus, ...] = ()
    unlocked_by: str = ""
    sealed_recovery_key: str = ""
    problems: tuple[UnlockProblem, ...] = ()
