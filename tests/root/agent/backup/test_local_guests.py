"""Which guests a member backs up: those that belong to it, whoever knows them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.backup import executor, local_guests
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.corosync_conf import READER
from agent.cluster.snapshot import ClusterSnapshot
from agent.core import schema_version
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import config, hypervisor
from agent.node.hypervisor import DomainDefinition
from agent.node.storage import Zfs
from agent.ownership import ha_containers
from agent.ownership.keys import definition_copy_path
from agent.storage import registry
from tests.places import DATA
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.backup.vms import KEEP_ONE
from tests.unit.agent.own_node import install, own_folders

# As tests/data/programs/zfs has it.
POOLS = Path("/etc/zfs/node1")
SETTINGS = """fqdn = "node1.example.org"
[storage]
kind = "zfs"
dataset = "tank"
[boot]
esps = []
kernel_parameters = []
"""
DATA_POOL = """[data_pools.bulk]
kind = "zfs"
dataset = "bulk"
"""
# `db` has moved away, and libvirt still knows it here.
CLAIMS = {"guest-container-mail__2": "node1:" + "1" * 64, "guest-vm-db__1": "node2:" + "1" * 64}


def set_records(monkeypatch, texts):
    for store in (Cib, ClusterSnapshot):
        monkeypatch.setattr(store, "texts", lambda _: texts)


@pytest.fixture(autouse=True)
def member(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    set_records(monkeypatch, CLAIMS)
    db = DomainDefinition("db", active=False, autostart=False, xml="<domain/>")
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: (db,))
    monkeypatch.setattr(hypervisor, "list_vms", tuple)
    monkeypatch.setattr(hypervisor, "read_definition", lambda *_, **__: db.xml)
    with own_folders(tmp_path):
        install("zfs")
        corosync_conf.PATH.touch()
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        yield


def fail_over(*pools):
    """Leave only the container's disks here, and the definition that Pacemaker starts it from."""
    copy = definition_copy_path("container-mail")
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text("lxc.uts.name = mail\n")
    config.PATH.write_text(SETTINGS + DATA_POOL)
    for pool in pools:
        (POOLS / pool / "container-mail").mkdir(parents=True)
        run(["zfs", "set", "refquota=1073741824", f"{pool}/container-mail"])
    return copy


@pytest.mark.parametrize("pool", ["tank", "bulk", "added"])
def test_a_container_that_has_failed_over_and_is_off(pool, monkeypatch):
    monkeypatch.setattr(registry, "load", lambda: {"more": Zfs(dataset="added")})
    copy = fail_over(pool)
    assert local_guests.list_owned_guests() == {"mail": "container"}
    seen = ha_containers.read_owned_container("mail")
    assert (seen.configuration, seen.record.disk_bytes) == (copy.read_text(), 1 << 30)
    assert seen.record.storage == Zfs(dataset=pool)


def test_an_outdated_replica_is_not_taken_for_the_disk(monkeypatch):
    fail_over("tank", "bulk")
    with pytest.raises(SlipwayError, match="tank/container-mail, bulk/container-mail"):
        ha_containers.read_owned_container("mail")
    sent = {"disks-container-mail": "node2:bulk/container-mail"}
    set_records(monkeypatch, CLAIMS | sent)
    assert ha_containers.read_owned_container("mail").record.storage == Zfs(dataset="bulk")


def test_pacemaker_knows_a_guests_node_before_its_claim_does(monkeypatch):
    moved = {"vm-db": "node1", "container-mail": "node2"}
    monkeypatch.setattr(local_guests, "read_active_nodes", lambda _keys, _cluster: moved)
    assert local_guests.list_owned_guests() == {"db": "vm"}


def test_a_container_that_is_not_here_is_said_to_be_none() -> None:
    with pytest.raises(SlipwayError, match="container mail does not exist"):
        ha_containers.read_owned_container("mail")


def test_names_of_other_members_guests_are_taken(monkeypatch: pytest.MonkeyPatch) -> None:
    """Not those of a node that is no member any more."""
    made = READER.validate_json((DATA / "cluster/config.json").read_text())
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: made)
    more = {f"guest-container-{name}__1": f"{name}:{'1' * 64}" for name in ("node3", "node9")}
    set_records(monkeypatch, CLAIMS | more)
    assert local_guests.list_used_names() == {"db": "vm", "node3": "container"}


def test_a_new_backup_comes_after_the_guests_own_whatever_the_clock_says(tmp_path: Path) -> None:
    for guest, year in (("db", 2900), ("other", 2950)):
        (tmp_path / f"vm/{guest}/{year}0101T000000Z").mkdir(parents=True)
    assert executor._plan("db", "vm", tmp_path)[-1].argv[-1].endswith("/vm/db/29000101T000001Z")


def test_what_is_no_name_or_of_a_later_version_is_refused(tmp_path: Path) -> None:
    (problem,) = executor.plan_backups(["../x"], tmp_path, KEEP_ONE)[1]
    assert "there is no guest" not in problem
    backup = tmp_path / "vm/old/20260101T000000Z"
    backup.mkdir(parents=True)
    with pytest.raises(SlipwayError, match=re.escape(problem.partition(": ")[2])):
        restore_folder("old", tmp_path, None, "../x")
    (backup / schema_version.KEY).write_text("2")
    with pytest.raises(SlipwayError, match="stored as version"):
        print(*restore_folder("old", tmp_path, None, "old", dry_run=True).commands, sep="\n")
