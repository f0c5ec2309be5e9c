"""Short calls of libvirt for plans, each with the virsh command that a dry run shows."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from agent.core.errors import TransientError
from agent.core.library_call import LibraryCall, LibraryError
from agent.node.hypervisor import SYSTEM_URI, UNDEFINE_OPTIONS, VIRSH, connect, make_vm_argv


def call_libvirt(argv: tuple[str, ...], function: Callable[[Any], object]) -> LibraryCall:
    """Pass the connection to a function. Its result is the output, if it is text."""

    def call() -> str | None:
        try:
            with connect(SYSTEM_URI) as connection:
                result = function(connection)
        except TransientError as error:
            raise LibraryError(f"error: {error.__cause__ or error}") from error
        return result if isinstance(result, str) else None

    return LibraryCall(argv, call)


def call_vm(verb: str, name: str, *options: str, function: Callable[[Any], object]) -> LibraryCall:
    """Pass a VM's domain to a function. Raises TransientError."""
    argv = make_vm_argv(verb, name, *options)
    return call_libvirt(argv, lambda connection: function(connection.lookupByName(name)))


def define_vm(xml: str) -> LibraryCall:
    """Define a VM. Give the step the XML without its secrets as input, for dry runs."""
    argv = (*VIRSH, "define", "/dev/stdin")
    return call_libvirt(argv, lambda connection: connection.defineXML(xml))


def undefine_vm(uuid: str) -> LibraryCall:
    """Undefine a VM with its saved memory and libvirt's snapshots. Its firmware state stays."""

    def undefine(connection: Any) -> None:
        import libvirt

        connection.lookupByUUIDString(uuid).undefineFlags(
            libvirt.VIR_DOMAIN_UNDEFINE_MANAGED_SAVE
            | libvirt.VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA
            | libvirt.VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA
            | libvirt.VIR_DOMAIN_UNDEFINE_KEEP_NVRAM
            | libvirt.VIR_DOMAIN_UNDEFINE_KEEP_TPM
        )

    return call_libvirt((*VIRSH, "undefine", "--domain", uuid, *UNDEFINE_OPTIONS), undefine)
