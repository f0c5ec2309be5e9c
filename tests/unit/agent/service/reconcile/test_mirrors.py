"""The mirrors of HA-managed guests are found without access to the mirrors."""

from uuid import UUID

from agent.guest_model.lxc.model import ContainerMetadata
from agent.guest_model.lxc.query import describe_storage
from agent.guest_model.lxc.record import with_disks
from agent.ownership import query as definitions
from agent.service.reconcile import mirrors
from agent.storage.drbd import peers
from agent.storage.model import Drbd

MIRROR = Drbd(
    volume_group="pair",
    number=0,
    hosts=("node1", "node2"),
    addresses=("192.0.2.1", "192.0.2.2"),
    partitions=(str(UUID(int=1)), str(UUID(int=2))),
    size_mib=1024,
)


def test_a_container_is_constrained_while_its_mirror_is_inactive(monkeypatch, tmp_path):
    storage, needs = describe_storage("mirror", MIRROR), {}
    record = ContainerMetadata(storage=storage, disk_bytes=1 << 26, template="debian")
    texts = {"container-db": with_disks("", "db", record), "container-pair": "lxc.uts.name = pair"}
    for key, text in texts.items():
        (tmp_path / key).write_text(text)
    monkeypatch.setattr(peers, "list_all_mirrors", lambda: {"mirror": MIRROR})
    monkeypatch.setattr(definitions, "list_ha_markers", texts.keys)
    monkeypatch.setattr(mirrors, "definition_copy_path", tmp_path.joinpath)
    monkeypatch.setattr(mirrors, "reconcile_constraints", needs.update)
    mirrors.constrain_guests()
    assert needs == {"container-db": ["mirror"], "container-pair": []}
