"""Reads libvirt's capabilities, which say what a definition may ask of a node. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from agent.guest_model.document import get_text, parse


@dataclass(frozen=True)
class Capabilities:
    """What a node offers to VMs of one type, "kvm" or "qemu"."""

    kind: str
    cpu_models: tuple[str, ...]
    displays: tuple[str, ...]


def parse_capabilities(text: str) -> Capabilities:
    """Parse the output of `virsh domcapabilities`. CPU models that the node lacks are left out."""
    root = parse(text, "domainCapabilities")
    models = root.findall("cpu/mode[@name='custom']/model")
    return Capabilities(
        kind=get_text(root.find("domain")),
        cpu_models=tuple(sorted(get_text(each) for each in models if each.get("usable") != "no")),
        displays=tuple(map(get_text, root.findall("devices/graphics/enum/value"))),
    )


def parse_machine_types(text: str) -> tuple[tuple[str, ...], bool]:
    """Return the x86-64 machine types in `virsh capabilities`, and whether the node has KVM."""
    root, arch = parse(text, "capabilities"), "guest/arch[@name='x86_64']"
    names = tuple(map(get_text, root.findall(f"{arch}/machine")))
    return names, root.find(f"{arch}/domain[@type='kvm']") is not None
