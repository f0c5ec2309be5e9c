"""A standalone node with two storages, a container and a VM. Only libvirt and systemd are faked."""

import shutil
import uuid
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.access import operations as access
from agent.access.identity import identify_account
from agent.core.caller import Role
from agent.core.process import run
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import (
    FIRST_ID,
    LXC_DIR,
    ContainerMetadata,
    ContainerNetwork,
    ContainerSpec,
)
from agent.guests.templates import free_space
from agent.node import config, hypervisor
from agent.node.hypervisor import Pool
from agent.node.storage import Directory
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR
from agent.storage import registry
from tests.root.agent.backup.containers import SETTINGS
from tests.unit.agent.own_node import install, own_folders, stand_in

LOCAL, FILES = Path("/var/lib/libvirt/images"), Path("/var/lib/files")
STORAGE = "/nodes/node1/storage"
VM = """<domain type='qemu'><name>{name}</name><uuid>{uuid}</uuid><devices><disk type='file'>
<driver type='qcow2'/><source file='{disk}'/><target dev='vda' bus='virtio'/></disk>{more}
</devices></domain>"""
# The VMIDs that the guests get.
MAIL, WEB = 100, 101


def define_vm(name, more=""):
    disk = LOCAL / f"{name}-vda.qcow2"
    run(["qemu-img", "create", "-q", "-f", "qcow2", disk, "1G"])
    text = VM.format(name=name, uuid=uuid.uuid4(), disk=disk, more=more)
    (LIBVIRT_DEFINITIONS_DIR / f"{name}.xml").write_text(text)


def create_container(name):
    disk, folder = LOCAL / f"container-{name}", LXC_DIR / name
    run(["btrfs", "subvolume", "create", disk])
    (disk / "letter").write_text("Dear reader")
    run(["chown", "--recursive", f"{FIRST_ID}:{FIRST_ID}", disk])
    folder.mkdir()
    record = ContainerMetadata(storage=Directory(path=LOCAL), disk_bytes=1 << 30, template="debian")
    (folder / "slipway.json").write_text(record.model_dump_json())
    spec = ContainerSpec(name, ContainerNetwork("vmbr0", "00:16:3e:00:00:01"), 1 << 30, 1)
    rootfs = query.read_container_volumes(record.storage)[name].lxc_source
    (folder / "config").write_text(lxc.render_config(spec, rootfs))


def list_domains(**_):
    paths = sorted(LIBVIRT_DEFINITIONS_DIR.glob("*.xml"))
    return [SimpleNamespace(name=x.stem, xml=x.read_text(), active=False) for x in paths]


def list_pools():
    folders = {"local": LOCAL, **{name: x.folder(name) for name, x in registry.load().items()}}
    return [Pool(name, "dir", True, str(folder or ""), 0, 0) for name, folder in folders.items()]


@pytest.fixture
def node(tmp_path, monkeypatch):
    (tmp_path / "node").mkdir()
    monkeypatch.setattr(hypervisor, "list_domain_definitions", list_domains)
    monkeypatch.setattr(hypervisor, "list_pools", list_pools)
    monkeypatch.setattr(
        hypervisor, "read_pool_states", lambda: {x.name: True for x in list_pools()}
    )
    monkeypatch.setattr(free_space.reserve_space, "__defaults__", (0,))
    with own_folders(tmp_path / "node"):
        install("btrfs")
        for program in ("virsh", "systemctl"):
            stand_in(program, "")
        shutil.rmtree("/var/lib/slipway", ignore_errors=True)
        for folder in (LOCAL, FILES, config.PATH.parent):
            folder.mkdir(parents=True, exist_ok=True)
        LOCAL.chmod(0o711)
        config.PATH.write_text(SETTINGS.format(LOCAL))
        registry.save("files", Directory(path=FILES), "")
        create_container("mail")
        define_vm("web")
        yield


def give_pool(name, user, *guests):
    """Return a caller who administers only a new pool of these guests."""
    access.create_pool(access.CreatePoolRequest(name=name))
    if guests:
        access.change_pool(access.SetPoolRequest(name=name, add=guests))
    access.grant_role(access.GrantRequest(role="administrator", users=[user], pool=name))
    return identify_account(user, Role.ADMINISTRATOR)


def list_ids(api, storage="local", **values):
    return [each["volid"] for each in api.get(f"{STORAGE}/{storage}/content", **values).data]
