"""A machine comes back from its backup, and something happens at each action: disks and machines
that are there stay as they are, and it comes back in the end.
"""

from __future__ import annotations

import os
import re
import shutil
from functools import partial
from pathlib import Path

import pytest

from agent.backup import vms
from agent.backup.restore import executor as restoring
from agent.backup.restore import vms as restored_vms
from agent.core import process
from agent.core.errors import SlipwayError
from agent.node.hypervisor import Pool
from agent.ownership import names
from agent.storage.volumes.files import FileVolume
from agent.storage.volumes.query import NodeStorages
from tests.accidents.actions import CUTS, FAILURES, Incident
from tests.unit.agent.backup.restores import restore_folder

XML = """<domain type='qemu'><name>web</name><uuid>1</uuid><devices>
<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
<source file='/srv/web'/><target dev='vda'/></disk>
<disk type='file' device='disk'><driver name='qemu' type='raw'/>
<source file='/srv/data'/><target dev='vdb'/></disk></devices></domain>"""


class Node:
    """Tools for machines, whose disks are plain files here. It has the machine `mail`.

    said: definitions of restored ones.
    """

    def __init__(self, folder, monkeypatch):
        self.images, self.place = folder / "images", folder / "backups"
        backup = self.place / "vm/web/20201119T010000Z"
        backup.mkdir(parents=True)
        self.images.mkdir()
        for name, text in (
            ("vmconfig.copy.xml", XML),
            ("vda.copy.data", "a"),
            ("vdb.copy.data", "b"),
        ):
            (backup / name).write_text(text)
        (self.images / "mail-vda.qcow2").write_text("mail")
        self.machines, self.said = {"mail"}, {}
        monkeypatch.setattr(process, "execute", self)
        monkeypatch.setattr(names, "is_name_on_this_node", lambda name: name in self.machines)
        pools = {"local": Pool("local", "dir", True, str(self.images), 0, 0)}
        monkeypatch.setattr(restored_vms, "read_storages", lambda: NodeStorages(pools, {}))
        monkeypatch.setattr(vms, "read_disk_size", lambda *_: 512)
        monkeypatch.setattr(FileVolume, "inspect", lambda x: x.path.exists() or None)
        monkeypatch.setattr(restoring.local_daemons, "is_cluster_configured", lambda: False)

    def __call__(self, call):
        words = call.argv
        try:
            failed = self.do(*words, given=(call.input or b"").decode())
        except OSError as error:
            return 1, b"", str(error).encode()
        xml = self.said.get(words[-1], "") if words[1] == "domblklist" else ""
        return int(bool(failed)), xml.encode(), b""

    def do(self, *words, given):
        """Whether it fails."""
        match words:
            case ("rm", "--recursive", *_, path):
                shutil.rmtree(path, ignore_errors=True)
            case ("rm", "--force", path):
                Path(path).unlink(missing_ok=True)
            case ("rm", path):
                os.unlink(path)
            case ("mkdir", _, path):
                os.mkdir(path)
            case ("virtnbdrestore", *_, "--sequence", data, "--input", source, "--output", target):
                shutil.copy(Path(source, data), Path(target, data.partition(".")[0]))
            case ("qemu-img", "convert", *_, source, target):
                shutil.copy(source, target)
            case ("install", _, "/dev/stdin", path):
                Path(path).write_text(given)
            case ("ln", "--symbolic", source, target):
                os.symlink(source, target)
            case ("install", _, "/dev/null", path):
                Path(path).write_text("")
            case ("stat", _, path):
                os.stat(path)
            case ("mv", "--update=none-fail", _, source, target):
                os.link(source, target)
                os.unlink(source)
            case ("qemu-img", "create", *_) | ("sync", *_) | ("virsh", "pool-refresh", *_):
                pass
            case ("virsh", "domid", name):
                return name not in self.machines
            case ("virsh", "define", _):
                # libvirt replaces the definition of a machine with the same UUID.
                self.machines.add("web")
                self.said["web"] = given
            case ("virsh", "domblklist", name):
                return name not in self.machines
            case ("virsh", "undefine", name, "--keep-nvram", "--keep-tpm"):
                self.machines.remove(name)
            case ("systemctl", "start", "slipway-guests.service"):
                pass
            case _:
                raise AssertionError(words)
        return False

    def restore(self):
        restore_folder("web", self.place, None, "web")

    def disks(self):
        """What they say, by their names."""
        return {path.name: path.read_text() for path in self.images.glob("*.qcow2")}


def incidents(tmp_path, monkeypatch, how, change=lambda _node: None):
    """A node after the same at each action."""
    number, happened = 0, True
    while happened:
        node = Node(tmp_path / f"{number}", monkeypatch)
        incident = Incident(number, how, partial(change, node))
        try:
            incident.meet(node.restore)
        except (SlipwayError, KeyboardInterrupt):
            pass
        happened = incident.happened
        yield node
        number += 1
    assert number > 8


@pytest.mark.parametrize("how", [*FAILURES, *CUTS])
def test_a_machine_comes_back_in_the_end(tmp_path, monkeypatch, how):
    for node in incidents(tmp_path, monkeypatch, how):
        assert node.disks()["mail-vda.qcow2"] == "mail" and "mail" in node.machines
        if "web" not in node.machines:
            # A complete disk of the interrupted restore would keep its name.
            for path in node.images.glob("web-*"):
                path.unlink()
            node.restore()
        assert node.machines == {"mail", "web"}
        assert node.disks() == {
            "mail-vda.qcow2": "mail",
            "web-vda.qcow2": "a",
            "web-vdb.qcow2": "b",
        }


def test_a_disk_that_appears_meanwhile_stays(tmp_path, monkeypatch):
    def appear(node):
        disk = node.images / "web-vdb.qcow2"
        if not disk.exists():
            disk.write_text("the only copy")

    for node in incidents(tmp_path, monkeypatch, "a disk appears", appear):
        assert node.disks()["web-vdb.qcow2"] in ("the only copy", "b")
        if "web" in node.machines:
            assert node.disks()[re.findall(r"web-vdb.*?qcow2", node.said["web"])[0]] == "b"


def test_a_machine_that_appears_meanwhile_stays(tmp_path, monkeypatch):
    for node in incidents(tmp_path, monkeypatch, "another", lambda node: node.machines.add("web")):
        assert "web" in node.machines
