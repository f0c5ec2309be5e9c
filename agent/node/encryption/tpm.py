"""Keep the TPM out of its dictionary-attack lockout.

A TPM counts each reset without an orderly shutdown as a failed authorization, so a few power cuts
or watchdog resets lock it. The node's key has no password that the lockout could protect.
"""

from __future__ import annotations

import re

from agent.core.process import run

TIMEOUT_SECONDS = 30
LOCKED = "it is in dictionary-attack lockout, which only its lockout password ends"
UNLOCK_COMMAND = "tpm2_dictionarylockout --clear-lockout --auth file:-"


def clear_lockout() -> None:
    """Reset the counter of failed authorizations, unless that needs a password."""
    state = _read_state()
    # One wrong lockout password would block the right one for hours.
    if state.get("TPM2_PT_LOCKOUT_COUNTER") and not state.get("lockoutAuthSet"):
        _run_tool("tpm2_dictionarylockout", "--clear-lockout")


def is_locked_out() -> bool:
    """Return whether the TPM refuses to use protected keys. False if there is no TPM."""
    return bool(_read_state().get("inLockout"))


def _read_state() -> dict[str, int]:
    text = _run_tool("tpm2_getcap", "properties-variable")
    return {name: int(x, 0) for name, x in re.findall(r"(\w+): +(0x[0-9A-F]+|[01])$", text, re.M)}


def _run_tool(*argv: str) -> str:
    return run(["timeout", str(TIMEOUT_SECONDS), *argv], check=False).stdout
