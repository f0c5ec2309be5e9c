"""Connects to a BMC, and changes a server's power only after verifying its identity."""

from __future__ import annotations

from collections.abc import Iterator, MutableSet
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass

from agent.bmc.driver import Driver
from agent.bmc.ipmi import Ipmi
from agent.bmc.model import Bmc, BmcError, Identity, LoginRejectedError, WrongServerError
from agent.core.wait import poll_until

POWER_SECONDS, POLL_SECONDS = 30.0, 1.0


@dataclass(frozen=True)
class Connection:
    """A BMC, and the identity of the server that it controls."""

    bmc: Bmc
    driver: Driver
    identity: Identity

    def require(self, expected: Identity) -> None:
        """Raise WrongServerError unless the server certainly has this identity."""
        if not self.identity.is_same(expected):
            raise WrongServerError(self.bmc, self.identity, expected)

    def set_power(self, on: bool) -> bool:
        """Switch the power, and wait for the result. Returns whether it had to change."""
        if self.driver.is_on() == on:
            return False
        self.driver.switch(on)
        if not self.wait_for_power(on, POWER_SECONDS):
            what = f"the server is still {'off' if on else 'on'} after {POWER_SECONDS:g} seconds"
            raise BmcError("; ".join((what, *self.driver.list_faults())), where=self.bmc.url)
        return True

    def wait_for_power(self, on: bool, seconds: float) -> bool:
        """Return whether the BMC reports this state in time. It may fail while it switches."""

        def read() -> bool | BmcError:
            try:
                return self.driver.is_on()
            except LoginRejectedError:
                raise
            except BmcError as error:
                return error

        seen = poll_until(lambda x: x == on, read, seconds, POLL_SECONDS)
        if isinstance(seen, BmcError):
            raise seen
        return seen == on

    def reset(self) -> None:
        """Reset the server, or power it on."""
        if not self.set_power(True):
            self.driver.reset()


@contextmanager
def connect(bmc: Bmc, rejected: MutableSet[str], *, is_uefi: bool = True) -> Iterator[Connection]:
    """Log in, and read the server's identity. Raises BmcError.

    Args:
        rejected: The digests of rejected logins, which are not repeated. A new one is added.
        is_uefi: The boot mode, which IPMI must be told with a boot device.
    """
    if (login := bmc.compute_digest()) in rejected:
        reason = "the user name or password is wrong, and repeating it could lock the account"
        raise LoginRejectedError(bmc, reason)
    try:
        with (
            nullcontext(Ipmi(bmc, is_uefi=is_uefi)) if bmc.is_ipmi else _open_redfish(bmc)
        ) as driver:
            yield Connection(bmc, driver, driver.read_identity())
    except LoginRejectedError:
        rejected.add(login)
        raise


def _open_redfish(bmc: Bmc) -> AbstractContextManager[Driver]:
    # Only a process that uses sushy pays for its import.
    try:
        from agent.bmc import redfish
    except ModuleNotFoundError as error:
        hint = "Install it with: apt install python3-sushy"
        raise BmcError(f"Redfish needs the Python library {error.name}", hint=hint) from None
    return redfish.connect(bmc)
