"""Seal and unseal the node key with Clevis."""

from __future__ import annotations

import base64
import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from functools import partial

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.node.encryption import tpm
from agent.node.encryption.policy import TPM, Pin, UnlockPolicy, name_tang_server

# Clevis has no timeout of its own. A slow TPM needs several seconds for its primary key.
TIMEOUT_SECONDS = 30
TIMED_OUT = 124
TPM_HINT = "Enable TPM 2.0 in the firmware. If it has an owner password, clear it there."
TANG_HINT = "Check that the server runs and is reachable, and compare with: tang-show-keys PORT"


class ClevisError(SlipwayError):
    """A value cannot be sealed or unsealed."""

    code = ErrorCode.UNAVAILABLE


def seal(key: str, policy: UnlockPolicy) -> str:
    """Return the key as a JWE that has been unsealed once; "" for a passphrase.

    Raises ClevisError unless the TPM and every Tang server of the policy work.
    """
    if policy.pin is None:
        return ""
    for name, pin in policy.list_factors():
        if error := _try_factor(name, partial(_round_trip, pin)):
            hint = TPM_HINT if name == TPM else TANG_HINT
            hint = f"Run: {tpm.UNLOCK_COMMAND}" if error == tpm.LOCKED else hint
            raise ClevisError(f"{name} cannot be used: {error}", hint=hint)
    jwe = _encrypt(key, policy.pin)
    if unseal(jwe) != key:
        raise ClevisError("Clevis returned another key than it had sealed")
    return jwe


def unseal(jwe: str) -> str:
    """Return the sealed value. Raises ClevisError."""
    return _run_clevis("decrypt", text=jwe)


def probe_factors(jwe: str) -> dict[str, str]:
    """Unseal each share separately. Return each factor's error by its name; "" if it works."""
    with ThreadPoolExecutor() as pool:
        calls = {
            name: pool.submit(copy_context().run, _try_factor, name, partial(unseal, share))
            for name, share in _list_shares(jwe)
        }
    return {name: calls[name].result() for name in sorted(calls)}


def _try_factor(name: str, use: Callable[[], object]) -> str:
    """Return why the factor cannot be used, or an empty string."""
    if name == TPM:
        tpm.clear_lockout()
    try:
        use()
    except ClevisError as error:
        return tpm.LOCKED if name == TPM and tpm.is_locked_out() else error.message
    return ""


def _round_trip(pin: Pin) -> None:
    unseal(_encrypt("test", pin))


def _list_shares(jwe: str) -> Iterator[tuple[str, str]]:
    header = json.loads(base64.urlsafe_b64decode(jwe.partition(".")[0] + "=="))["clevis"]
    if header["pin"] == "sss":
        for share in header["sss"]["jwe"]:
            yield from _list_shares(share)
    else:
        yield TPM if header["pin"] == "tpm2" else name_tang_server(header["tang"]["url"]), jwe


def _encrypt(text: str, pin: Pin) -> str:
    return _run_clevis("encrypt", pin[0], json.dumps(pin[1]), text=text).strip()


def _run_clevis(*arguments: str, text: str) -> str:
    # timeout(1) also ends the programs that Clevis has started.
    done = run(["timeout", str(TIMEOUT_SECONDS), "clevis", *arguments], input=text, check=False)
    if done.status == TIMED_OUT:
        raise ClevisError(f"there was no response within {TIMEOUT_SECONDS} seconds")
    if done.status:
        reason = done.stderr.strip().rpartition("\n")[2].rstrip("!.")
        raise ClevisError(reason or f"Clevis exited with status {done.status}")
    return done.stdout
