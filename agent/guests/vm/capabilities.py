"""Checks requested hardware against what this node and its cluster offer."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import crm_mon
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model.capabilities import Capabilities, parse_capabilities
from agent.guest_model.document import get_text, parse, serialize
from agent.guest_model.hardware import HOST_CPU_MODES
from agent.guest_model.hardware_change import PORTABLE_CPU, HardwareChange, make_cpu
from agent.guests.vm.migration import cpu_model
from agent.node.hypervisor import VIRSH
from agent.node.vm_calls import call_libvirt

CLUSTER_CPU = "cluster"
CPU_FEATURES = Path("/usr/share/libvirt/cpu_map/x86_features.xml")
NESTING = {
    "vmx": Path("/sys/module/kvm_intel/parameters/nested"),
    "svm": Path("/sys/module/kvm_amd/parameters/nested"),
}


def read_capabilities(kind: str = "") -> Capabilities:
    """Return what libvirt offers to VMs of a type, "kvm" or "qemu"; by default, of the best one."""
    argv = (*VIRSH, "domcapabilities", *(("--virttype", kind) if kind else ()))
    query = call_libvirt(argv, lambda each: each.getDomainCapabilities(virttype=kind or None))
    return parse_capabilities(run(query).stdout)


def require_kvm() -> None:
    """Raise SlipwayError unless this node has KVM."""
    if read_capabilities().kind != "kvm":
        raise SlipwayError(
            "KVM is not available on this node",
            hint="Enable VT-x or AMD-V in the firmware, or emulate the CPU with --no-kvm.",
            code=ErrorCode.UNAVAILABLE,
        )


def find_machine_version(chipset: str) -> str:
    """Return the version of this node's newest machine type with a chipset, such as "10.0"."""
    argv = (*VIRSH, "domcapabilities", "--machine", "q35" if chipset == "q35" else "pc")
    root = parse(run(argv, timeout=cpu_model.TIMEOUT_SECONDS).stdout, "domainCapabilities")
    return get_text(root.find("machine")).rpartition("-")[2]


def check_hardware(change: HardwareChange, kind: str) -> None:
    """Raise SlipwayError for what libvirt would accept now, and refuse when the VM starts."""
    # Every node provides qemu64, on which the portable model is based.
    is_model = change.cpu not in (None, CLUSTER_CPU, PORTABLE_CPU, "qemu64", *HOST_CPU_MODES)
    if is_model or change.display == "spice":
        offers = read_capabilities(kind)
        if is_model and change.cpu not in offers.cpu_models:
            raise SlipwayError(
                f"this node cannot provide the CPU model {change.cpu}",
                hint=f"It has: {', '.join(x for x in offers.cpu_models if '-v' not in x)}",
                code=ErrorCode.INVALID,
            )
        if change.display == "spice" and "spice" not in offers.displays:
            raise SlipwayError(
                "SPICE is not installed on this node",
                hint="On every node that may run the VM: apt install qemu-system-modules-spice",
                code=ErrorCode.UNAVAILABLE,
            )


def check_cpu_flags(names: Collection[str]) -> None:
    """Raise SlipwayError for a flag that libvirt would refuse only when the VM starts."""
    known = {each.get("name") for each in parse(CPU_FEATURES.read_text(), "cpus").iter("feature")}
    if unknown := [name for name in names if name not in known]:
        raise SlipwayError(f"libvirt knows no CPU flag {unknown[0]}", code=ErrorCode.INVALID)


def find_nesting_flag() -> str:
    """Return the CPU feature with which this node's VMs can run VMs. Raises SlipwayError."""
    for flag, parameter in NESTING.items():
        if parameter.exists() and parameter.read_text().strip() in ("1", "Y"):
            return flag
    raise SlipwayError(
        "this node's KVM does not offer nested virtualization",
        hint="Load the module kvm_intel or kvm_amd with nested=1.",
        code=ErrorCode.UNAVAILABLE,
    )


def compute_cluster_cpu(kind: str) -> str:
    """Return the <cpu> element of the best model that all members have, for a type of VM."""
    if kind != "kvm":
        return serialize(make_cpu(PORTABLE_CPU))
    if not local_daemons.is_cluster_configured():
        return serialize(make_cpu("host-model"))
    view = crm_mon.read_pacemaker()
    online = sorted(view.online) if view else [local_node_name()]
    try:
        return cpu_model.compute_baseline_cpu(cpu_model.read_domain_capabilities(online))
    except SlipwayError as error:
        warn(
            f"the VM gets the CPU model {PORTABLE_CPU}, as no better common one was found: {error}"
        )
        return serialize(make_cpu(PORTABLE_CPU))
