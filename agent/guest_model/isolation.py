"""The definition of a guest that runs beside its original, and reaches nothing. Pure."""

from __future__ import annotations

import re

from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import ensure_child, remove_children, serialize
from agent.guest_model.metadata import GuestMetadata, with_metadata
from agent.guest_model.vm import Vm

DESCRIPTION = "A temporary copy of `slipway backup test`. The next test deletes it."


def disconnect(vm: Vm) -> Vm:
    """Set the links of all NICs down."""
    root = vm.copy_root()
    for interface in root.findall("devices/interface"):
        ensure_child(interface, "link").set("state", "down")
    return Vm(serialize(root))


def disconnect_container(config: ContainerConfig) -> ContainerConfig:
    """Take all NICs off their bridges. The container's own files still have its addresses."""
    links = (key for key in config.values if re.fullmatch(r"lxc\.net\.\d+\.link", key))
    return config.with_values(dict.fromkeys(links, ()))


def isolate(vm: Vm) -> Vm:
    """Remove the VM's connections, and what would keep it from starting or from being deleted."""
    root = vm.copy_root()
    for tag in ("interface", "vsock"):
        remove_children(root, "devices", tag)
    remove_children(root, "devices/graphics", "listen")
    for graphics in root.findall("devices/graphics[@port]") + root.findall(
        "devices/graphics[@listen]"
    ):
        for name in ("port", "tlsPort", "websocket", "listen"):
            graphics.attrib.pop(name, None)
        graphics.set("autoport", "yes")
    return with_metadata(Vm(serialize(root)), GuestMetadata(description=DESCRIPTION))


def isolate_container(config: ContainerConfig) -> ContainerConfig:
    """Remove the container's NICs and grants, and what would prevent its start or deletion."""
    bare = config.without_lines(
        x.number for x in config.lines if x.key.startswith("lxc.net.") or x.grant
    )
    return with_metadata(bare, GuestMetadata(description=DESCRIPTION))
