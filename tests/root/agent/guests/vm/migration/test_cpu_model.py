"""The processor that all members have, by a real libvirt."""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree

import pytest

from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guests.vm.migration.cpu_model import (
    compute_baseline_cpu,
    find_host_cpu_vms,
    format_cpu_option,
)
from tests.places import DATA
from tests.unit.agent.own_node import MACHINE, libvirt, own_folders, stand_in

# libvirt also drops the features that the local hypervisor lacks. QEMU's emulation has the same
# ones on every host, unlike KVM.
VIRSH = '''[ "$1" != hypervisor-cpu-baseline ] || set -- "$@" --virttype qemu
exec /usr/bin/virsh "$@"'''


@pytest.fixture(scope="module")
def daemon(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        stand_in("virsh", VIRSH)
        yield


def compute(*members: str) -> str:
    """Return the common CPU of members. Each file says where its capabilities came from."""
    return compute_baseline_cpu([(DATA / "cpus" / f"{name}.xml").read_text() for name in members])


def list_features(cpu: str) -> set[str]:
    """Return all features of a CPU, also those that its model implies."""
    argv = ["virsh", "hypervisor-cpu-baseline", "--features", "/dev/stdin"]
    expanded = run(argv, input=cpu).stdout
    features = ElementTree.fromstring(expanded).iterfind("feature[@policy='require']")
    return {feature.attrib["name"] for feature in features}


@pytest.mark.usefixtures("daemon")
@pytest.mark.parametrize(
    ("older", "newer", "feature"),
    [("intel-skylake", "intel-icelake", "vaes"), ("amd-epyc-nested", "amd-milan", "clwb")],
)
def test_it_lacks_what_one_member_lacks(older: str, newer: str, feature: str) -> None:
    both = compute(newer, older)
    assert feature in list_features(compute(newer, newer))
    assert feature not in list_features(both)
    assert {"sse2", "cx16"} <= list_features(both) == list_features(compute(older, newer))
    # A machine can have it.
    text = MACHINE.format(name=older, devices="", firmware="")
    run(["virsh", "define", "/dev/stdin"], input=text.replace("<devices>", f"{both}<devices>"))
    cpu = ElementTree.fromstring(run(["virsh", "dumpxml", older]).stdout).find("cpu")
    assert cpu is not None and cpu.get("mode") == "custom"


@pytest.mark.usefixtures("daemon")
def test_two_vendors_have_no_common_model() -> None:
    with pytest.raises(CommandFailed, match="vendor"):
        compute("intel-icelake", "amd-milan")


def test_the_option_has_the_model_and_its_differences() -> None:
    features = "<feature policy='require' name='x2apic'/><feature policy='disable' name='svm'/>"
    option = format_cpu_option(f"<cpu><model>EPYC</model><vendor>AMD</vendor>{features}</cpu>")
    assert option == "EPYC,require=x2apic,disable=svm"


def test_machines_with_their_nodes_own_are_named() -> None:
    texts = {
        "vm-web": "<domain><cpu mode='host-passthrough'/></domain>",
        "vm-db": "<domain><cpu mode='custom'><model>EPYC</model></cpu></domain>",
        "vm-old": "<domain/>",
        "container-mail": "lxc.uts.name = mail\n",
    }
    assert find_host_cpu_vms(texts) == ("web",)
