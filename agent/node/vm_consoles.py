"""Opens the screen and the serial console of a running VM through libvirt."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.node.hypervisor import SYSTEM_URI, connect


def open_display(name: str, index: int) -> int:
    """Return a socket's descriptor, on which QEMU asks for no password. Raises TransientError."""
    import libvirt

    with connect(SYSTEM_URI) as connection:
        flags = libvirt.VIR_DOMAIN_OPEN_GRAPHICS_SKIPAUTH
        return int(connection.lookupByName(name).openGraphicsFD(index, flags))


class SerialPort:
    """A serial console. One thread may read while another writes."""

    def __init__(self, stream: Any) -> None:
        self._stream = stream

    def read(self, size: int) -> bytes:
        """Wait for output. Returns nothing when the VM has gone or the session was disconnected."""
        import libvirt

        with suppress(libvirt.libvirtError):
            return bytes(self._stream.recv(size))
        return b""

    def write(self, data: bytes) -> int:
        """Send input, and return how much was sent. Raises OSError."""
        import libvirt

        try:
            return int(self._stream.send(data))
        except libvirt.libvirtError as error:
            raise BrokenPipeError(str(error)) from error


@contextmanager
def open_serial_port(name: str, *, force: bool) -> Iterator[SerialPort]:
    """Open a VM's first console. `force` disconnects another session. Raises SlipwayError."""
    import libvirt

    with connect(SYSTEM_URI) as connection:
        stream, flags = connection.newStream(), libvirt.VIR_DOMAIN_CONSOLE_FORCE if force else 0
        try:
            connection.lookupByName(name).openConsole(None, stream, flags)
        except libvirt.libvirtError as error:
            if error.get_error_code() != libvirt.VIR_ERR_OPERATION_FAILED:
                raise
            raise SlipwayError(
                f"another session is using the serial console of {name}", code=ErrorCode.CONFLICT
            ) from error
        try:
            yield SerialPort(stream)
        finally:
            with suppress(libvirt.libvirtError):
                stream.abort()
