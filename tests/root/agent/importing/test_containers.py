"""Imports of containers, with the real tar and btrfs."""

import os
from pathlib import Path

import pytest

from agent.configuration import read_section
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import FIRST_ID, LXC_DIR
from agent.importing.operations import import_guest
from agent.importing.request import ImportRequest
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import config
from tests.foreign_guests import PROXMOX_CONTAINER, make_tar
from tests.unit.agent.importing.conftest import SETTINGS
from tests.unit.agent.own_node import btrfs

DISKS = Path("/var/lib/libvirt/guests")


@pytest.fixture(scope="module", autouse=True)
def disks(storage):
    DISKS.mkdir()
    config.PATH.write_text(SETTINGS.format(DISKS))
    with btrfs(DISKS):
        DISKS.chmod(0o711)
        yield


def test_container_keeps_its_files_and_nics(tmp_path):
    root, archive = tmp_path / "root", tmp_path / "backup"
    files = {"etc/vzdump/pct.conf": PROXMOX_CONTAINER, "etc/hosts": "own", "srv/mail": "kept"}
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    os.chown(root / "srv/mail", 8, 8)
    os.setxattr(root / "srv/mail", "user.note", b"x")
    run(["setfacl", "-m", "u:33:rw,g::-", root / "srv/mail"])
    run(
        [
            "tar",
            "--create",
            "--lzop",
            "--acls",
            "--xattrs",
            "--numeric-owner",
            "-f",
            archive,
            "-C",
            root,
            ".",
        ]
    )
    archive.chmod(0o600)
    assert import_guest(ImportRequest(file=archive)).kind == "container"
    disk = DISKS / "container-mail"
    assert (disk / "etc/hosts").read_text() == "own" and not (disk / "etc/vzdump").exists()
    (mail,) = DISKS.glob("container-mail?*/mail")
    assert mail.stat().st_uid == FIRST_ID + 8 and os.getxattr(mail, "user.note") == b"x"
    acl = run(["getfacl", "--numeric", mail]).stdout
    assert f"user:{FIRST_ID + 33}:rw-" in acl and "group::---" in acl
    values = ContainerConfig((LXC_DIR / "mail/config").read_text()).values
    assert [values[f"lxc.net.0.{key}"] for key in ("name", "hwaddr")] == [
        ("lan0",),
        ("bc:24:11:00:00:02",),
    ]
    assert [entry.split()[1] for entry in values["lxc.mount.entry"]] == ["srv"]
    with pytest.raises(SlipwayError, match="already has the MAC"):
        import_guest(ImportRequest(file=archive, name="other"))


def test_a_copy_has_its_firewall_rules_but_no_link_and_no_autostart(tmp_path):
    settings = b"onboot: 1\nnet0: bridge=vmbr0\nnet3: bridge=vmbr1,firewall=1"
    rules = b"[OPTIONS]\nenable: 1\n[RULES]\nIN SSH(ACCEPT) -i net3"
    path = tmp_path / "backup"
    path.write_bytes(make_tar({"./etc/vzdump/pct.conf": settings, "./etc/vzdump/pct.fw": rules}))
    result = import_guest(ImportRequest(file=path, name="guarded", new_identity=True))
    assert not result.left_out and "slipway firewall enable" in str(result.warnings)
    entry = read_section(FIREWALL).guest["guarded"]
    assert entry.enabled and entry.unfiltered_nics == ("net0",)
    assert [(each.ports, each.interface) for each in entry.rule] == [(("22",), "net1")]
    text = (LXC_DIR / "guarded/config").read_text()
    assert "lxc.net.1.type" in text and "vmbr" not in text and "lxc.start.auto = 1" not in text


def test_container_without_nics_or_cpu_limit(tmp_path):
    path = tmp_path / "vzdump-lxc-101-2026.tar"
    path.write_bytes(make_tar({"./etc/vzdump/pct.conf": b"memory: 64", "./a": b"a"}))
    assert "privileged" in str(import_guest(ImportRequest(file=path)).warnings)
    text = (LXC_DIR / "ct-101/config").read_text()
    assert "lxc.net" not in text and "cpu.max" not in text
    assert "ct-101" in query.list_containers()


@pytest.mark.parametrize("name, length", [("./a", 2048), ("./a", 1100), ("../a", None)])
def test_truncated_or_escaping_archive_leaves_nothing(tmp_path, name, length):
    archive = make_tar({"./etc/vzdump/pct.conf": b"hostname: bad", name: b"a", "./b": b"b"})
    (tmp_path / "backup").write_bytes(archive[:length])
    before = set(DISKS.iterdir())
    with pytest.raises(SlipwayError, match=r"truncated|contains '\.\.'"):
        import_guest(ImportRequest(file=tmp_path / "backup"))
    assert set(DISKS.iterdir()) == before and not (LXC_DIR / "bad").exists()
