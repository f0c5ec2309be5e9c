"""A container's files are identical after backup and restore, after clone, and after import."""

from __future__ import annotations

import os
import shutil
import stat
import tarfile
from contextlib import contextmanager
from dataclasses import replace

import pytest

from agent.__main__ import main
from agent.backup import executor, plan
from agent.core.command_plan import run_plan
from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import FIRST_ID, LXC_DIR, ContainerMetadata
from agent.guests.container import rootfs
from agent.guests.container.plan import plan_create
from agent.guests.templates.store import TemplateStore
from agent.monitoring.health.host_keys import read_key_digests
from agent.node import config, hypervisor
from agent.node.storage import Directory
from tests.root.agent.backup.containers import CONTAINER, SETTINGS
from tests.root.agent.backup.trees import describe_tree, draw_tree
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.backup.vms import KEEP_ONE
from tests.unit.agent.own_node import btrfs, own_folders

SEEDS = range(int(os.environ.get("SLIPWAY_TREES", "3")))


@pytest.fixture(scope="module")
def disks(tmp_path_factory):
    """A btrfs that a container's root can reach, as on a node."""
    with own_folders(tmp_path_factory.mktemp("node")):
        place = LXC_DIR.with_name("disks")
        place.mkdir()
        with btrfs(place):
            config.PATH.parent.mkdir(exist_ok=True)
            config.PATH.write_text(SETTINGS.format(place))
            yield place


@pytest.fixture
def root(disks, monkeypatch):
    """The empty root file system of the container `mail`."""
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    monkeypatch.setattr(query, "check_bridge", lambda _: None)
    record = ContainerMetadata(storage=Directory(path=disks), disk_bytes=1 << 30, template="debian")
    volume = query.read_container_volumes(record.storage)["mail"]
    run(["btrfs", "subvolume", "create", volume.path])
    (LXC_DIR / "mail").mkdir()
    (LXC_DIR / "mail/slipway.json").write_text(record.model_dump_json())
    (LXC_DIR / "mail/config").write_text(lxc.render_config(CONTAINER, volume.lxc_source))
    yield volume.path
    remove_containers(disks)


def remove_containers(disks):
    for disk in disks.glob("container-*"):
        run(["btrfs", "subvolume", "delete", disk])
        shutil.rmtree(LXC_DIR / disk.name.removeprefix("container-"))


@pytest.mark.parametrize("seed", SEEDS)
def test_backup_and_restore_preserve_a_tree(root, tmp_path, capsys, seed):
    draw_tree(root, seed)
    before = describe_tree(root)
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    remove_containers(root.parent)
    restore_folder("mail", tmp_path, None, "mail")
    assert describe_tree(root) == before
    # A backup of another test may hold the node's backup lock.
    assert [line for line in capsys.readouterr().err.splitlines() if "waiting" not in line] == []


@pytest.mark.parametrize("options", [[], ["--linked"]])
@pytest.mark.parametrize("seed", SEEDS)
def test_a_clone_preserves_a_tree(root, seed, options):
    """The clone gets its own host name and network settings in /etc."""
    draw_tree(root, seed)
    (root / "etc").mkdir()
    os.chown(root / "etc", FIRST_ID, FIRST_ID)
    assert main(["container", "clone", "mail", "post", *options]) == 0
    source, clone = (
        {name: each for name, each in describe_tree(path).items() if not name.startswith("etc")}
        for path in (root, root.with_name("container-post"))
    )
    assert clone == source


@contextmanager
def ext4(folder):
    """A new file system of 64 MiB, as a container on LVM has."""
    folder.mkdir()
    run(["mkfs.ext4", "-q", folder.with_suffix(".img"), "64M"])
    run(["mount", folder.with_suffix(".img"), folder])
    try:
        yield folder
    finally:
        run(["umount", folder])


@pytest.mark.usefixtures("disks")
def test_holes_larger_than_the_disk_are_restored_to_ext4(tmp_path):
    archive = tmp_path / "root.tar.zst"
    with ext4(tmp_path / "old") as old, ext4(tmp_path / "new") as new:
        (old / "lastlog").touch()
        os.truncate(old / "lastlog", 200 << 20)
        draw_tree(old, "ext4")
        run(["tar", "--create", *plan.TAR_OPTIONS, "--file", archive, "--directory", old, "."])
        run_plan(rootfs.plan_extract_backup(archive, new))
        before, after = describe_tree(old), describe_tree(new)
    for name in ("lost+found", "lastlog"):
        before[name]["owner"] = (FIRST_ID + 65535, FIRST_ID + 65535)
    assert after == before


def test_an_imported_root_file_system_keeps_its_files_and_acls(root, capsys):
    """Its archive has the ids that the container sees, and device nodes of a chroot."""
    source, archive = root.with_name("source"), root.with_name("template.tar")
    for folder in ("dev", "home/dev", "srv/chroot/dev"):
        (source / folder).mkdir(parents=True)
    for device in ("dev/null", "srv/chroot/dev/null"):
        os.mknod(source / device, stat.S_IFCHR, os.makedev(1, 3))
    (source / "home/dev/notes").touch(0o600)
    os.setxattr(source / "home/dev/notes", "user.mark", b"read")
    run(["setfacl", "--modify", "user:4242:rw", source / "home/dev/notes"])
    run(["tar", "--create", "--acls", "--xattrs", "--file", archive, "--directory", source, "."])
    run_plan(rootfs.plan_extract_template(archive, root))
    acl = run(["getfacl", "--numeric", root / "home/dev/notes"]).stdout
    assert f"user:{FIRST_ID + 4242}:rw-" in acl and "group::---" in acl
    assert os.getxattr(root / "home/dev/notes", "user.mark") == b"read"
    (warning,) = capsys.readouterr().err.splitlines()
    assert "srv/chroot/dev/null: Cannot mknod" in warning
    # Skipped devices do not hide other errors.
    (source / "foreign").touch()
    os.chown(source / "foreign", 70_000, 0)
    run(["tar", "--create", "--file", archive, "--directory", source, "srv", "foreign"])
    with pytest.raises(CommandFailed, match="Cannot change ownership"):
        run_plan(rootfs.plan_extract_template(archive, root))


def test_backup_and_clone_name_the_subvolumes_that_they_lack(root, tmp_path, capsys):
    os.chown(root, FIRST_ID, FIRST_ID)
    run(["btrfs", "subvolume", "create", root / "machines"])
    try:
        assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
        assert main(["container", "clone", "mail", "post"]) == 0
    finally:
        run(["btrfs", "subvolume", "delete", root / "machines"])
    assert capsys.readouterr().err.splitlines() == [
        "warning: mail: not in the backup: btrfs subvolume /machines",
        "warning: post: left out of the clone: btrfs subvolume /machines",
    ]


@pytest.mark.parametrize("kind", [tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.REGTYPE])
def test_an_archive_cannot_change_a_neighbouring_container(root, tmp_path, kind):
    """All containers share one range of ids, so permissions do not separate them."""
    (root / "letter").write_text("mine")
    run(["chown", "--recursive", f"{FIRST_ID}:{FIRST_ID}", root])
    before, new, outside = describe_tree(root), root.with_name("container-new"), f"../{root.name}"
    members = {
        tarfile.SYMTYPE: [("out", kind, outside), ("out/letter", tarfile.REGTYPE, "")],
        tarfile.LNKTYPE: [("out", kind, f"{outside}/letter")],
        tarfile.REGTYPE: [(f"{outside}/letter", kind, "")],
    }
    with tarfile.open(tmp_path / "root.tar", "w") as archive:
        for name, member_kind, target in members[kind]:
            member = tarfile.TarInfo(name)
            member.type, member.linkname = member_kind, target
            archive.addfile(member)
    run(["zstd", tmp_path / "root.tar"])
    run(["btrfs", "subvolume", "create", new])
    (LXC_DIR / "new").mkdir()
    with pytest.raises(CommandFailed):
        run_plan(rootfs.plan_extract_backup(tmp_path / "root.tar.zst", new))
    assert describe_tree(root) == before


@pytest.mark.parametrize("absolute", [True, False])
@pytest.mark.parametrize("link", ["etc", "etc/network", "etc/hostname"])
@pytest.mark.parametrize("operation", ["clone", "create"])
def test_symlinks_do_not_redirect_the_host_name_to_another_container(
    root, operation, link, absolute
):
    other = root.with_name("container-other")
    run(["btrfs", "subvolume", "create", other])
    (LXC_DIR / "other").mkdir()
    (other / "etc/network").mkdir(parents=True)
    (other / "etc/hostname").write_text("other\n")
    (root / link).parent.mkdir(exist_ok=True)
    target = other / link
    (root / link).symlink_to(target if absolute else os.path.relpath(target, (root / link).parent))
    run(["chown", "--recursive", "--no-dereference", f"{FIRST_ID}:{FIRST_ID}", root, other])
    before, new = describe_tree(other), root.with_name("container-post")
    if operation == "clone":
        assert main(["container", "clone", "mail", "post"]) == 0
    else:
        template = root.with_name("linked.tar")
        run(["tar", "--create", "--owner=0", "--group=0", "-f", template, "-C", root, "."])
        record = query.read_container("mail").record
        volumes = query.read_container_volumes(record.storage)
        run_plan(plan_create(replace(CONTAINER, name="post"), record, volumes, template))
    assert describe_tree(other) == before
    # The file is where the new container will look for it.
    inside = os.path.normpath(f"/{os.readlink(new / 'etc')}") if link == "etc" else "/etc"
    hostname = new / inside.lstrip("/") / "hostname"
    assert hostname.read_text() == "post\n" and not hostname.is_symlink()
    assert (hostname.stat().st_uid, stat.S_IMODE(hostname.stat().st_mode)) == (FIRST_ID, 0o644)


@pytest.mark.parametrize(("options", "bridge"), [([], "vmbr7"), (["--bridge", "vmbr0"], "vmbr0")])
def test_a_clone_uses_the_given_bridge_or_that_of_its_source(root, options, bridge):
    os.chown(root, FIRST_ID, FIRST_ID)
    source = replace(CONTAINER, network=replace(CONTAINER.network, bridge="vmbr7"))
    (LXC_DIR / "mail/config").write_text(lxc.render_config(source, f"dir:{root}"))
    assert main(["container", "clone", "mail", "post", *options]) == 0
    assert lxc.parse_config_values((LXC_DIR / "post/config").read_text())["lxc.net.0.link"] == (
        bridge,
    )


def add_host_key(root):
    (root / "etc/ssh").mkdir(parents=True)
    key = root / "etc/ssh/ssh_host_ed25519_key"
    run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key])
    key.with_name(f"{key.name}-cert.pub").touch()
    run(rootfs.plan_give_to_container(root).argv)


def read_host_key(root):
    """Return the public key, which must belong to a private key that sshd accepts."""
    key = root / "etc/ssh/ssh_host_ed25519_key"
    assert (key.stat().st_uid, stat.S_IMODE(key.stat().st_mode)) == (FIRST_ID, 0o600)
    public = run(["ssh-keygen", "-y", "-f", key]).stdout.split()[1]
    assert public in key.with_suffix(".pub").read_text()
    return public


def test_containers_from_a_private_template_and_clones_get_own_host_keys(root, tmp_path):
    add_host_key(root)
    store = TemplateStore(root.parent / "templates")
    with store.partial("new") as partial:
        run(["tar", "--create", "--gzip", "--owner=0", "--group=0", "-f", partial, "-C", root, "."])
        template = store.keep("base", ".tar.gz", partial).path
    assert run(["runuser", "-u", "nobody", "cat", template], check=False).status
    record = query.read_container("mail").record
    volumes = query.read_container_volumes(record.storage)
    run_plan(plan_create(replace(CONTAINER, name="post"), record, volumes, template))
    assert main(["container", "clone", "mail", "twin"]) == 0
    roots = [volumes[name].path for name in ("mail", "post", "twin")]
    assert len(set(map(read_host_key, roots))) == len(set(map(read_key_digests, roots))) == 3
    assert [len(list(each.glob("etc/ssh/*"))) for each in roots] == [3, 2, 2]


def test_only_a_restored_copy_gets_new_host_keys(root, tmp_path):
    add_host_key(root)
    saved = read_host_key(root)
    assert executor.back_up_guests(["mail"], tmp_path, KEEP_ONE) == ()
    remove_containers(root.parent)
    for name in ("mail", "post"):
        restore_folder("mail", tmp_path, None, name)
    assert read_host_key(root) == saved != read_host_key(root.with_name("container-post"))


def test_a_link_leads_to_no_host_key_outside_the_container(root):
    add_host_key(root)
    other = root.parent / "container-post"
    run(["btrfs", "subvolume", "create", other])
    (LXC_DIR / "post").mkdir()
    (other / "etc").symlink_to(root / "etc")
    before = describe_tree(root)
    run_plan([rootfs.plan_renew_host_keys(other)])
    assert describe_tree(root) == before and read_key_digests(other) == ()
