"""The processor that all members have: a machine that gets it goes on wherever it moves to.

Otherwise a new machine has its node's own, and may stop after a move to a node with another one.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from xml.etree import ElementTree

from agent.cluster.network import libvirt
from agent.core.command import run
from agent.guest_model.vm import Vm
from agent.guests.definitions.model import guest

# What a machine has that follows the processor of the node where it starts.
NODES_OWN = ("host-passthrough", "host-model", "maximum")
SECONDS = 60


def of_members(nodes: Iterable[str]) -> tuple[str, ...]:
    """What libvirt offers machines on each of these members, XML. Raises CommandFailed."""
    argv = ["virsh", "--connect"]
    return tuple(
        run([*argv, libvirt.uri(node), "domcapabilities"], timeout=SECONDS).stdout for node in nodes
    )


def common(offers: Sequence[str]) -> str:
    """The best processor that all of them have, as a machine's definition has it: XML.

    Raises CommandFailed where there is none, as between different makers.
    """
    argv = ["virsh", "hypervisor-cpu-baseline", "--migratable", "/dev/stdin"]
    return run(argv, input="\n".join(offers), timeout=SECONDS).stdout


def option(processor: str) -> str:
    """The same as virt-install takes it after --cpu. Pure."""
    root = ElementTree.fromstring(processor)
    features = [f"{each.get('policy')}={each.get('name')}" for each in root.iterfind("feature")]
    return ",".join([root.findtext("model", ""), *features])


def bound(definitions: Mapping[str, str]) -> tuple[str, ...]:
    """Names of the machines that have their node's own processor. Pure.

    definitions: texts, by the guests' keys.
    """
    found = []
    for key, text in sorted(definitions.items()):
        kind, name = guest(key)
        if kind == "vm" and Vm(text).cpu_mode in NODES_OWN:
            found.append(name)
    return tuple(found)
