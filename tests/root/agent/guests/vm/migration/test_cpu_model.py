"""The processor that all members have, by a real libvirt."""

from __future__ import annotations

from collections.abc import Iterator
from xml.etree import ElementTree

import pytest

from agent.core.process import run
from agent.guests.vm.migration.cpu_model import (
    compute_baseline_cpu,
    find_host_cpu_vms,
    format_cpu_option,
)
from tests.unit.agent.own_node import MACHINE, libvirt, own_folders

FEATURE = "<feature policy='require' name='{}'/>"


@pytest.fixture(scope="module")
def offer(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """What this machine's libvirt offers."""
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        yield run(["virsh", "domcapabilities"]).stdout


def test_it_lacks_what_one_member_lacks(offer: str) -> None:
    older = offer.replace(FEATURE.format("x2apic"), "")
    assert older != offer
    both = format_cpu_option(compute_baseline_cpu([offer, older])).split(",")
    assert both[0] and "require=x2apic" not in both
    assert "require=x2apic" in format_cpu_option(compute_baseline_cpu([offer, offer])).split(",")
    # A machine can have it.
    text = MACHINE.format(name="web", devices="", firmware="")
    text = text.replace("<devices>", f"{compute_baseline_cpu([offer, older])}<devices>")
    run(["virsh", "define", "/dev/stdin"], input=text)
    cpu = ElementTree.fromstring(run(["virsh", "dumpxml", "web"]).stdout).find("cpu")
    assert cpu is not None and cpu.get("mode") == "custom"


def test_machines_with_their_nodes_own_are_named() -> None:
    texts = {
        "vm-web": "<domain><cpu mode='host-passthrough'/></domain>",
        "vm-db": "<domain><cpu mode='custom'><model>EPYC</model></cpu></domain>",
        "vm-old": "<domain/>",
        "container-mail": "lxc.uts.name = mail\n",
    }
    assert find_host_cpu_vms(texts) == ("web",)
