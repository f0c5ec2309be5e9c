"""The copies of managed VMs follow what runs. libvirt's test driver plays the hypervisor."""

import libvirt
import pytest

from agent.core.files import write_atomically
from agent.ownership import query, running
from agent.ownership.keys import OwnershipClaim, definition_copy_path
from agent.ownership.plan import DefinitionsState
from tests.unit.agent.guest_model.samples import VMS
from tests.unit.agent.own_node import own_folders

DOMAIN = """<domain type='test'><name>db</name><memory>1024</memory><os><type>hvm</type></os>
<uuid>6f1c2a34-5b6d-4e7f-8a90-0000000000db</uuid>
<devices><disk type='file'><source file='{}'/><target dev='vda'/></disk></devices></domain>"""


@pytest.fixture(autouse=True)
def node(tmp_path):
    with own_folders(tmp_path):
        yield


def state(key, owner="node1", *, runs):
    keys = frozenset({key})
    return DefinitionsState(
        *("node1", frozenset(), frozenset()),
        copies={key: ""},
        claims={key: OwnershipClaim(owner, ())},
        managed=keys,
        active=keys if runs else frozenset(),
        running=keys if runs else frozenset(),
    )


def test_the_copy_gets_the_overlay_of_an_external_snapshot(monkeypatch):
    connect = libvirt.open
    monkeypatch.setattr(libvirt, "open", lambda _uri: connect("test:///default"))
    domain = connect("test:///default").createXML(DOMAIN.format("/nas/db.overlay"))
    write_atomically(definition_copy_path("vm-db"), DOMAIN.format("/nas/db.qcow2"))
    try:
        assert running.save_ha_vm_state(state("vm-db", runs=True))
        assert not running.save_ha_vm_state(state("vm-db", runs=True))
    finally:
        domain.destroy()
    assert "/nas/db.overlay" in definition_copy_path("vm-db").read_text()
    assert (running.WATCH_LIST_DIR / "vm-db").read_text() == "/run/libvirt/qemu/db.xml\n"


def test_libvirt_is_queried_only_for_a_vm_that_has_changed(monkeypatch):
    xml, queried = DOMAIN.format("/nas/db.qcow2"), []
    monkeypatch.setattr(
        running.hypervisor, "read_definition", lambda name: queried.append(name) or xml
    )
    write_atomically(definition_copy_path("vm-db"), xml)
    for expected in (1, 2):
        write_atomically(running.LIBVIRT_STATUS / "db.xml", str(expected))
        for _ in range(3):
            running.save_ha_vm_state(state("vm-db", runs=True))
        assert len(queried) == expected


@pytest.mark.parametrize(("owner", "changed"), [("node1", True), ("node2", False)])
def test_the_owner_makes_a_copy_of_an_earlier_release_keep_its_tpm(owner, changed):
    write_atomically(definition_copy_path("vm-windows11"), VMS["windows11"].xml)
    assert bool(running.save_ha_vm_state(state("vm-windows11", owner, runs=False))) is changed
    assert ("persistent_state" in definition_copy_path("vm-windows11").read_text()) is changed


def test_a_shared_definition_keeps_its_tpm(tmp_path):
    write_atomically(query.LIBVIRT_DEFINITIONS_DIR / "windows11.xml", VMS["windows11"].xml)
    assert 'persistent_state="yes"' in query.read_local_definitions()["vm-windows11"]
