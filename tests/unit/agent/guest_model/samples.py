"""Realistic definitions of guests, from tests/data/guests."""

from agent.guest_model.container import ContainerConfig
from agent.guest_model.vm import Vm
from agent.node.storage import Zfs
from agent.storage.model import Nfs
from tests.places import TOP

FOLDER = TOP / "tests/data/guests"
VMS = {path.stem: Vm(path.read_text()) for path in sorted(FOLDER.glob("*.xml"))}
CONTAINER = ContainerConfig((FOLDER / "mounts.conf").read_text())
# The storages that the definitions use.
STORAGES = {
    "nas": Nfs(server="192.0.2.5", export="/guests"),
    "local-zfs": Zfs(dataset="rpool/data"),
}


def vm_with(devices="", settings=""):
    """Return a minimal VM with more XML."""
    return Vm(f"<domain><name>web</name>{settings}<devices>{devices}</devices></domain>")
