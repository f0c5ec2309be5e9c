"""What Slipway asks of a BMC, in either protocol."""

from __future__ import annotations

from typing import Protocol

from agent.bmc.model import BootDevice, Identity


class Driver(Protocol):
    """A logged-in connection to one server's BMC. Every method raises BmcError."""

    def read_identity(self) -> Identity:
        """Return the server's serial number and UUID."""

    def list_macs(self) -> tuple[str, ...]:
        """Return the MAC addresses that the BMC knows, those of NICs with a link first."""

    def is_on(self) -> bool:
        """Return False only if the server is certainly off."""

    def switch(self, on: bool) -> None:
        """Begin to power the server on, or to cut its power."""

    def reset(self) -> None:
        """Reset a running server with one request, which its own node can send too."""

    def set_boot_device(self, device: BootDevice) -> None:
        """Choose the device for the next boot only."""

    def insert_media(self, url: str) -> None:
        """Replace the virtual CD with the ISO image at a URL."""

    def eject_media(self, prefix: str) -> None:
        """Eject the virtual CD if its URL begins with the prefix."""

    def set_locator(self, on: bool) -> None:
        """Turn the locator light on or off."""

    def list_faults(self) -> list[str]:
        """Return what the BMC knows about a server that does not come up."""
