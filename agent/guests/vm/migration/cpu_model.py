"""Finds a CPU model that all members support, so that a VM can migrate to any of them.

By default a new VM uses its node's CPU model, and may crash on a node with a different one.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from xml.etree import ElementTree

from agent.cluster.network import libvirt
from agent.core.process import run
from agent.guest_model.hardware import HOST_CPU_MODES
from agent.guest_model.vm import Vm
from agent.ownership.keys import parse_guest_key

TIMEOUT_SECONDS = 60


def read_domain_capabilities(nodes: Iterable[str]) -> tuple[str, ...]:
    """Return libvirt's domain capabilities XML of each node. Raises CommandFailed."""
    argv = ["virsh", "--connect"]
    return tuple(
        run([*argv, libvirt.member_uri(node), "domcapabilities"], timeout=TIMEOUT_SECONDS).stdout
        for node in nodes
    )


def compute_baseline_cpu(offers: Sequence[str]) -> str:
    """Return the best CPU model that all the capabilities support, as a <cpu> element.

    Raises CommandFailed if there is none, for example with CPUs from different vendors.
    """
    argv = ["virsh", "hypervisor-cpu-baseline", "--migratable", "/dev/stdin"]
    return run(argv, input="\n".join(offers), timeout=TIMEOUT_SECONDS).stdout


def can_provide_cpu(node: str, cpu: str) -> bool:
    """Return whether a node with other CPUs can take over a running VM with this <cpu> element."""
    root = ElementTree.fromstring(cpu)
    if root.get("mode") in HOST_CPU_MODES:
        return False
    argv = ["virsh", "--connect", libvirt.member_uri(node), "hypervisor-cpu-compare", "/dev/stdin"]
    return run(argv, input=cpu, check=False, timeout=TIMEOUT_SECONDS).status == 0


def format_cpu_option(processor: str) -> str:
    """Convert a <cpu> element to the argument of `virt-install --cpu`. Pure."""
    root = ElementTree.fromstring(processor)
    features = [f"{each.get('policy')}={each.get('name')}" for each in root.iterfind("feature")]
    return ",".join([root.findtext("model", ""), *features])


def find_host_cpu_vms(definitions: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of the VMs that use their node's CPU model. Pure.

    Args:
        definitions: The definitions' texts, by guest key.
    """
    found = []
    for key, text in sorted(definitions.items()):
        kind, name = parse_guest_key(key)
        if kind == "vm" and Vm(text).cpu_mode in HOST_CPU_MODES:
            found.append(name)
    return tuple(found)
