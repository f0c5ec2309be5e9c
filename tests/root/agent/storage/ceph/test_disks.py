"""Which disks Ceph takes, on real loop devices."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from agent.core.errors import OperatorRequiredError, SlipwayError
from agent.core.process import run
from agent.node import ceph as node_ceph
from agent.node.disk import execute
from agent.node.disk import query as disk_query
from agent.ownership import disk_dependencies
from agent.storage import new_partitions, partitions
from agent.storage.ceph import databases, disks, node_files, osds, replacement
from agent.storage.ceph.model import Osd
from tests.unit.agent.own_node import own_folders


@pytest.fixture
def known(tmp_path, monkeypatch):
    """The OSDs of the cluster. The node has Ceph's packages, and no guests."""
    found, parse = [], disk_query.parse_disk
    monkeypatch.setattr(disks, "read_known_disks", lambda: tuple(found))
    monkeypatch.setattr(disk_dependencies, "list_dependent_guests", lambda *_, **_named: ())
    monkeypatch.setattr(disks.ceph_packages, "is_installed", lambda *_: True)
    monkeypatch.setattr(disks, "read_ram_bytes", lambda: 8 << 30)
    monkeypatch.setattr(execute, "wait_for_devices", lambda _devices: None)
    monkeypatch.setattr(disk_query, "parse_disk", lambda x, y: parse(x | {"type": "disk"}, y))
    for module in (new_partitions, replacement):
        monkeypatch.setattr(module, "list_arrays", tuple)
    (tmp_path / "memory").mkdir()
    with own_folders(tmp_path / "memory"):
        yield found


@pytest.fixture
def plug(known, tmp_path):
    devices = []

    def make(gib=5, partitions=False):
        image = tmp_path / f"disk{len(devices)}"
        image.touch()
        os.truncate(image, gib << 30)
        options = ["--partscan"] * partitions
        devices.append(run(["losetup", "--find", "--show", *options, image]).stdout.strip())
        return devices[-1]

    yield make
    for device in devices:
        run(["losetup", "--detach", device])


def add(device, *, wipe=False):
    return disks.add_disk(disks.check_new_disk(device, wipe=wipe), {})


def test_a_disk_with_data_is_erased_only_on_request(plug):
    device = plug()
    run(["mkswap", device])
    with pytest.raises(SlipwayError, match="contains data: swap"):
        add(device)
    uuid = add(device, wipe=True)
    assert [str(each) for each in node_ceph.load().disks] == [uuid] and disks.is_ceph_disk(device)
    assert "swap" not in run(["wipefs", device]).stdout
    assert add(device) == uuid and len(node_ceph.load().disks) == 1


def test_a_disk_that_has_changed_since_the_check_is_not_erased(plug):
    device = plug()
    checked = disks.check_new_disk(device, wipe=False)
    run(["mkswap", device])
    with pytest.raises(SlipwayError, match="has changed"):
        disks.add_disk(checked, {})
    assert "swap" in run(["wipefs", device]).stdout


def test_an_osd_of_the_cluster_is_never_erased_and_survives_a_reinstallation(plug, known):
    device = plug()
    uuid = add(device)
    known.append(Osd(id=4, uuid=uuid, node="node1", has_run=True))
    node_ceph.PATH.unlink()
    with pytest.raises(SlipwayError, match="is osd.4 of this cluster"):
        add(device, wipe=True)
    assert add(device) == uuid


def test_a_small_disk_and_a_foreign_configuration_are_refused(plug):
    with pytest.raises(SlipwayError, match="4 GiB or more"):
        add(plug(1))
    Path("/etc/ceph/ceph.conf").write_text("[global]\n")
    with pytest.raises(OperatorRequiredError, match="not written by Slipway"):
        add(plug())
    Path("/etc/ceph/ceph.conf").write_text(f"{node_files.MANAGED}\n")
    assert add(plug())


def test_a_replacement_finds_the_old_disk_by_any_name(plug, known):
    old, new = plug(), plug()
    assert replacement.plan_ceph_replacement("missing", new, wipe=False) is None
    assert replacement.plan_ceph_replacement(old, new, wipe=False) is None
    known.append(Osd(id=4, uuid=add(old), node="node1", is_up=True))
    for name in (old, "osd.4", "missing"):
        assert replacement.plan_ceph_replacement(name, new, wipe=False).describe() == (
            f"erase {new}, and create an OSD on it",
            "drain osd.4, and remove it from Ceph",
        )
    with pytest.raises(SlipwayError, match="is osd.4 of this cluster"):
        replacement.plan_ceph_replacement(old, old, wipe=True)


def test_a_disk_that_may_have_the_last_copy_does_not_replace_itself(plug, known, monkeypatch):
    device = plug()
    known.append(Osd(id=4, uuid=add(device), node="node1", has_run=True))
    monkeypatch.setattr(disks, "explain_unsafe_loss", lambda: "some data is unavailable")
    with pytest.raises(SlipwayError, match="(?s)may have the last copy.*--accept-data-loss"):
        replacement.plan_ceph_replacement(device, device, wipe=True)
    assert replacement.plan_ceph_replacement(device, device, wipe=True, accept_data_loss=True)
    monkeypatch.setattr(disks, "explain_unsafe_loss", lambda: "")
    assert not replacement.plan_ceph_replacement(device, device, wipe=True).new.kept


def test_no_empty_osd_takes_the_place_of_one_that_had_data(plug, tmp_path, monkeypatch):
    for module in (osds, partitions):
        monkeypatch.setattr(module, "PARTITIONS", tmp_path)
    (tmp_path / "id").symlink_to(plug())
    with pytest.raises(OperatorRequiredError, match="has lost its label"):
        osds.start_osd(None, "id", Osd(id=4, uuid="id", has_run=True))


def test_a_disk_with_a_database_takes_others_and_is_not_erased(plug, known, monkeypatch):
    monkeypatch.setattr(databases, "wait_for_devices", lambda _devices: None)
    device = plug(partitions=True)
    for uuid in "ab":
        databases.create_partition(databases.check_new_database(device, 2 << 30, 0), uuid)
    assert databases.list_databases(device) == set(map(osds.derive_database_uuid, "ab"))
    with pytest.raises(SlipwayError, match="needs 2.0 GiB"):
        databases.check_new_database(device, None, 100 << 30)
    known.append(Osd(id=7, uuid="b"))
    with pytest.raises(SlipwayError, match="has the database of osd.7"):
        add(device, wipe=True)
    run(["mkswap", other := plug()])
    with pytest.raises(SlipwayError, match="must hold nothing else: swap"):
        databases.check_new_database(other, None, 0)
