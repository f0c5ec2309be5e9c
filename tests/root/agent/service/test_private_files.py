"""Other accounts cannot read what describes guests, and real containers still work."""

from pathlib import Path

import pytest

from agent.__main__ import main
from agent.backup import local_guests
from agent.core.process import run
from agent.guest_model.lxc.model import LXC_DIR
from agent.guests.container.privacy import SUBGID
from agent.node import hypervisor
from agent.service.reconcile.private_files import PRIVATE, reconcile_private_files
from tests.root.agent.guests.container.real_node import (
    DISKS,
    container,
    inside,
    make_name,
    omit_host_features,
    real_node,
)
from tests.unit.agent.own_node import mount, own_folders


def may(*argv, user=65534):
    other = ["setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups"]
    return run([*other, *argv], check=False).status == 0


def test_files_of_an_earlier_release_are_closed(tmp_path):
    with own_folders(tmp_path):
        mount("tmpfs", "/var/log", "tmpfs")
        reconcile_private_files()
        assert not Path("/var/log/lxc").exists()
        files = [path if path.suffix else path / "vm-web" for path in PRIVATE]
        for file in files:
            run(["install", "-D", "--mode=0644", "/dev/null", file])
            file.parent.chmod(0o755)
        assert all(may("cat", file) for file in files)
        reconcile_private_files()
        assert not any(may("cat", file) for file in files)


@pytest.mark.parametrize(("line", "is_open"), [("root:100000:65536", True), ("root:44:1", False)])
def test_containers_with_another_id_range_can_still_reach_their_files(tmp_path, line, is_open):
    with own_folders(tmp_path):
        mount("tmpfs", "/var/log", "tmpfs")
        SUBGID.write_text(f"ann:200000:65536\nroot:1000000000:65536\n{line}\n")
        reconcile_private_files()
        assert may("test", "-x", LXC_DIR, user=100000) is is_open
        assert not may("ls", LXC_DIR)


def test_a_container_works_and_its_files_are_closed(tmp_path_factory, monkeypatch):
    omit_host_features(monkeypatch)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(local_guests, "list_vms", lambda: ())
    name = make_name("private")
    with real_node(tmp_path_factory.mktemp("node"), tmp_path_factory.mktemp("nas")):
        reconcile_private_files()
        container(f"create {name} --template tiny --disk 64M --start")
        assert inside(name, "cat /srv/shipped") == "from the template"
        shipped = DISKS / f"container-{name}/srv/shipped"
        assert shipped.exists() and not may("cat", shipped)
        assert not may("test", "-e", LXC_DIR / name)
        disk = DISKS / "web.qcow2"
        disk.touch()
        assert run([*hypervisor.AS_QEMU_USER, "cat", disk], check=False).status == 0
        container(f"stop {name}")
        reconcile_private_files()
        container(f"clone {name} {name}-2")
        assert main(["backup", "run", name, "--to", "files"]) == 0
        container(f"delete {name}")
        assert main(["backup", "restore", name, "--from", "files"]) == 0
        container(f"start {name}")
        assert inside(name, "cat /srv/shipped") == "from the template"
