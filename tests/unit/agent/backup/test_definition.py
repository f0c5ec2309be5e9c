"""The definition of a machine that is restored."""

from __future__ import annotations

from agent.backup import definition
from agent.guest_model.vm import Vm
from agent.storage.sources import DeviceSource

DOMAIN = """
<domain type="kvm"><name>web</name><uuid>3b6f</uuid><os><nvram>/x.fd</nvram></os><devices>
<disk type="file" device="disk"><driver name="qemu" type="qcow2"/>
<source file="/images/web.qcow2" index="1"/><backingStore type="file"/><target dev="vda"/></disk>
<disk type="block" device="disk"><driver name="qemu" type="raw"/>
<source dev="/dev/zvol/tank/web"/><target dev="vdb"/></disk>
<disk type="file" device="cdrom"><source file="/iso/a.iso"/><target dev="sda"/></disk>
<interface type="bridge"><mac address="52:54:00:00:00:01"/></interface></devices></domain>
"""
PLACES = {"vda": "/images/new-vda.qcow2", "vdb": "/images/new-vdb.qcow2"}


def restore(name: str) -> str:
    sources = {target: DeviceSource(path, format="qcow2") for target, path in PLACES.items()}
    return definition.make_restored_definition(Vm(DOMAIN), name, "7c1d", sources, {})[0].xml


def test_a_machine_under_another_name_is_another_one() -> None:
    xml = restore("new")
    assert definition.list_disk_formats(xml) == {"vda": "qcow2", "vdb": "qcow2"}
    for place in PLACES.values():
        assert f'<source file="{place}" />' in xml
    for part in ("3b6f", "mac", "x.fd", "raw", "block", "backingStore", "/dev/zvol"):
        assert part not in xml
    assert "<name>new</name>" in xml and "cdrom" in xml and "/iso/a.iso" not in xml
    same = restore("web")
    assert "52:54:00:00:00:01" in same and "3b6f" in same
