"""Before a disk, a volume or a file is given up: the guests that need it, through every layer."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.lxc.model import ContainerMetadata
from agent.node import hypervisor
from agent.node.hypervisor import DomainDefinition
from agent.node.storage import Directory
from agent.ownership import disk_dependencies, query, vm_search

MACHINE = """<domain><devices><disk type='file' device='disk'>
<source file='{}'/><target dev='vda'/></disk></devices></domain>"""


def machine(name, disk):
    return DomainDefinition(name, active=False, autostart=False, xml=MACHINE.format(disk))


@pytest.fixture
def node(tmp_path, monkeypatch):
    """A node with a machine on a linked clone, and a container in a folder."""
    base, disk = tmp_path / "base.qcow2", tmp_path / "web.qcow2"
    run(["qemu-img", "create", "-q", "-f", "qcow2", base, "1M"])
    run(["qemu-img", "create", "-q", "-f", "qcow2", "-b", base, "-F", "qcow2", disk])
    guests = [machine("web", disk)]
    record = ContainerMetadata(
        storage=Directory(path=tmp_path / "guests"), disk_bytes=1, template=""
    )
    (tmp_path / "lxc/mail").mkdir(parents=True)
    (tmp_path / "lxc/mail/slipway.json").write_text(record.model_dump_json())
    monkeypatch.setattr(
        hypervisor,
        "list_domain_definitions",
        lambda skipped: [x for x in guests if x.name not in skipped],
    )
    for module, name in ((vm_search, "COPIES"), (query, "LIBVIRT_DEFINITIONS_DIR")):
        monkeypatch.setattr(module, name, tmp_path / name)
        (tmp_path / name).mkdir()
    monkeypatch.setattr(disk_dependencies.containers_query, "list_containers", lambda: ("mail",))
    monkeypatch.setattr(
        disk_dependencies.containers_query, "container_dir", lambda name: tmp_path / "lxc" / name
    )
    return tmp_path, guests


def test_a_machine_needs_its_disk_and_what_that_is_based_on(node):
    folder, guests = node
    for name in ("web.qcow2", "base.qcow2"):
        assert disk_dependencies.list_dependent_guests(folder / name) == ("vm web",)
        with pytest.raises(SlipwayError, match="it is in use by these guests: vm web"):
            disk_dependencies.check_unused_by_guests(folder / name)
        disk_dependencies.check_unused_by_guests(folder / name, but="vm-web")
    guests.append(machine("twin", folder / "web.qcow2"))
    assert disk_dependencies.list_dependent_guests(folder / "web.qcow2", but="vm-web") == (
        "vm twin",
    )


def test_the_disk_below_is_needed_by_all(node):
    folder, _ = node
    source = run(["findmnt", "-no", "SOURCE", "--target", folder]).stdout.strip()
    assert disk_dependencies.list_dependent_guests(source) == ("container mail", "vm web")


def test_what_nobody_needs(node):
    folder, _ = node
    (folder / "old.qcow2").touch()
    disk_dependencies.check_unused_by_guests(folder / "old.qcow2")
    disk_dependencies.check_unused_by_guests("/dev/null")


@pytest.mark.parametrize("source", ["protocol='nbd'", "protocol='nbd' name='disk'"])
def test_a_disk_of_a_server_is_in_nobodys_way(node, source):
    folder, guests = node
    xml = MACHINE.replace("file='{}'", source)
    guests.append(DomainDefinition("far", active=False, autostart=False, xml=xml))
    assert disk_dependencies.list_dependent_guests(folder / "web.qcow2") == ("vm web",)


def create_image(path, *options):
    run(["qemu-img", "create", "-q", *options, path, "1M"])


@pytest.mark.parametrize(
    "options",
    [
        "-f qcow2 -b {} -F raw",
        "-f qcow2 -o compat=0.10 -b {} -F raw",
        "-f qcow2 -o data_file={}",
        "-f qed -b {} -F raw",
        "link",
    ],
)
@pytest.mark.parametrize("is_copy", [False, True])
def test_a_file_is_needed_by_a_vm_that_does_not_name_it(node, options, is_copy):
    folder, guests = node
    needed, disk = folder / "needed.raw", folder / "R&D.img" if is_copy else folder / "db.img"
    create_image(needed)
    if options == "link":
        disk.symlink_to(needed)
    else:
        create_image(disk, *options.format(needed).split())
    guest = machine("db", str(disk).replace("&", "&amp;"))
    if is_copy:
        (vm_search.COPIES / "vm-db.xml").write_text(guest.xml)
    else:
        guests.append(guest)
        (query.LIBVIRT_DEFINITIONS_DIR / "db.xml").write_text(guest.xml)
    assert disk_dependencies.list_dependent_guests(needed) == ("vm db",)


def test_only_the_vms_that_may_need_a_file_are_parsed(node):
    folder, guests = node
    for name in ("plain", "named"):
        create_image(folder / f"{name}.qcow2", "-f", "qcow2")
        guest = machine(name, folder / f"{name}.qcow2")
        (query.LIBVIRT_DEFINITIONS_DIR / f"{name}.xml").write_text(guest.xml)
        guests.append(guest if name == "named" else replace(guest, xml="<unreadable"))
    assert disk_dependencies.list_dependent_guests(folder / "named.qcow2") == ("vm named",)
