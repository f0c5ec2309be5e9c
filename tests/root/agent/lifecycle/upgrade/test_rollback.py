"""A rollback by the real script, on a real btrfs, of packages that the real dpkg has installed."""

from __future__ import annotations

import os
import shutil
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.lifecycle.upgrade import restore, rollback, steps
from agent.lifecycle.upgrade.model import ROLLBACK_MARKER
from agent.lifecycle.upgrade.root_snapshots import BtrfsRoot
from tests.unit.agent.own_node import mount, own_folders, stand_in

CONTROL = """Package: daemon
Version: {}
Architecture: all
Maintainer: Nobody <nobody@example.org>
Description: a program with settings
"""
SHIM = "usr/lib/shim/shimx64.efi.signed"
SHARED = ("usr/bin/daemon", "etc/untouched.conf", "etc/edited.conf", "etc/deleted.conf", SHIM)
FILES = {
    "1": (*SHARED, "usr/share/daemon/gone", "var/lib/daemon/state", "var/images/README"),
    "2": (*SHARED, "usr/share/added/file", "etc/added.conf", "var/lib/daemon/state"),
}
DATA = ("data/vm.qcow2", "var/lib/libvirt/images/vm.qcow2", "etc/fstab", "usr/share/iso/a b\n.iso")


def write(root, files):
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


def install(root, version, folder):
    tree, names = folder / version, FILES[version]
    conffiles = "".join(f"/{name}\n" for name in names if name.startswith("etc/"))
    control = {"DEBIAN/control": CONTROL.format(version), "DEBIAN/conffiles": conffiles}
    write(tree, dict.fromkeys(names, version) | control)
    (tree / "usr/bin/daemon").chmod(0o4755 if version == "1" else 0o755)
    # Two builds of one commit have files of the same size and time.
    os.utime(tree / "usr/bin/daemon", (1, 1))
    run(["dpkg-deb", "--build", "--root-owner-group", tree, folder / "daemon.deb"])
    run(["dpkg", f"--root={root}", "--force-confold", "--install", folder / "daemon.deb"])


def read(root):
    """Return all files but dpkg's database and what the rollback has added for itself."""
    names = (str(path.relative_to(root)) for path in root.rglob("*") if path.is_file())
    own = ("var/lib/dpkg", "var/lib/slipway", "var/log", "etc/systemd")
    return {name: (root / name).read_text() for name in names if not name.startswith(own)}


@pytest.fixture
def top(tmp_path):
    """A btrfs whose root "@" was upgraded, and then used. Yields its top directory and the root."""
    image, memory, folder = tmp_path / "disk", tmp_path / "memory", tmp_path / "top"
    image.touch()
    os.truncate(image, 160 << 20)
    memory.mkdir()
    folder.mkdir()
    run(["mkfs.btrfs", "--quiet", image])
    with own_folders(memory):
        disk = run(["losetup", "--find", "--show", image]).stdout.strip()
        try:
            run(["mount", disk, folder])
            system = folder / "@"
            run(["btrfs", "subvolume", "create", system])
            before = {"var/lib/dpkg/status": "", "etc/sudoers.d/gone": "1", "boot/initrd": "1"}
            write(system, dict.fromkeys(DATA, "before") | before)
            (system / "srv").mkdir()
            install(system, "1", tmp_path)
            run_plan(BtrfsRoot(disk, "@").keep())
            install(system, "2", tmp_path)
            edited = ("etc/edited.conf", "var/lib/daemon/state", "home/new", *DATA)
            write(system, dict.fromkeys(edited, "after") | {"boot/initrd": "2"})
            (system / "etc/sudoers.d/gone").unlink()
            (system / "etc/deleted.conf").unlink()
            (system / "var/images").symlink_to("../elsewhere")
            yield folder, BtrfsRoot(disk, "@")
        finally:
            run(["umount", "--recursive", "--lazy", folder], check=False)
            run(["losetup", "--detach", disk])


ROLLED_BACK = {
    **dict.fromkeys(("usr/bin/daemon", "usr/share/daemon/gone", "etc/untouched.conf"), "1"),
    **dict.fromkeys(("etc/edited.conf", "var/lib/daemon/state", "home/new", *DATA), "after"),
    "boot/initrd": "1",
    SHIM: "2",
}


def assert_rolled_back(system):
    assert read(system) == ROLLED_BACK
    assert (system / "usr/bin/daemon").stat().st_mode & 0o7777 == 0o4755
    assert (system / "var/images").is_symlink() and not (system / "usr/share/added").exists()
    shown = run(["dpkg-query", f"--admindir={system}/var/lib/dpkg", "--show"]).stdout
    assert shown.split() == ["daemon", "1"]


def boot_snapshot(top, tmp_path):
    """Run the rollback program as the snapshot does, and return how it ended the boot."""
    folder, root = top
    copy, asked = folder / "@old-system", tmp_path / "asked"
    # Here the snapshot is not the running system's root, and the ESP is a directory.
    stand_in(
        "mount",
        f'case "$*" in *" / "*) exec /usr/bin/mount "$1" "$2" {copy} "$4" ;;\n'
        f'*vfat*) exec /usr/bin/mount --bind {tmp_path}/esp "$4" ;; esac; exec /usr/bin/mount "$@"',
    )
    stand_in("systemctl", f'echo "$*" >>{asked}')
    # Its failure must not prevent the reboot.
    stand_in("vgchange", f'echo "$*" >>{asked}; exit 5')
    (tmp_path / "esp/grub").mkdir(parents=True)
    write(Path("/"), rollback.render_rollback_files(root, ["1A2B-3C4D"]))
    run(["sh", rollback.PROGRAM])
    return asked.read_text()


def test_packages_are_rolled_back_and_everything_else_stays(top, tmp_path):
    copy, system = top[0] / "@old-system", top[0] / "@"
    mount("tmpfs", copy / "srv", "tmpfs")
    (copy / "srv/disk").write_text("on a dataset")
    asked = boot_snapshot(top, tmp_path)
    assert_rolled_back(system)
    assert (copy / "srv/disk").read_text() == "on a dataset"
    assert "next=back" in (tmp_path / "esp/grub/trial.env").read_text()
    assert asked.endswith("--monitor n\n--force reboot\n")
    (newer,) = (system / rollback.REPLACED.relative_to("/")).iterdir()
    kept = ("usr/bin/daemon", "usr/share/added/file", "etc/untouched.conf", "etc/added.conf")
    assert read(newer) == dict.fromkeys((*kept, "boot/initrd"), "2")
    # The root boots with the same script and the marker.
    for path in (ROLLBACK_MARKER, rollback.PROGRAM, rollback.WANTED):
        assert os.path.lexists(system / path.relative_to("/"))
    run(["umount", copy / "srv"])
    write(Path("/"), {ROLLBACK_MARKER: ""})
    run(["sh", rollback.PROGRAM])
    assert not copy.exists() and not rollback.PROGRAM.exists()
    assert_rolled_back(system)


def test_a_mounted_file_system_keeps_its_files(top, monkeypatch):
    """Its mount point is empty or missing in the old system, and a package may own the path."""
    folder, _ = top
    monkeypatch.setattr(os, "sync", lambda: None)
    files = [folder / "@/srv/disk", folder / "@/usr/share/added/file"]
    for file in files:
        mount("tmpfs", file.parent, "tmpfs")
        file.write_text("on a dataset")
    restore.restore(folder / "@old-system", folder / "@", folder / "@/var/lib/slipway/1")
    assert [file.read_text() for file in files] == ["on a dataset"] * 2
    assert (folder / "@/usr/bin/daemon").read_text() == "1"


@contextmanager
def failing(call, error):
    """Have that call of os.link raise the error."""
    link, calls = os.link, iter(range(1000))

    def fail(*words, **options):
        if next(calls) == call:
            raise error
        link(*words, **options)

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(os, "link", fail)
        yield


def test_an_interrupted_rollback_is_completed(top, monkeypatch):
    folder, _ = top
    monkeypatch.setattr(os, "sync", lambda: None)
    for call in range(100):
        system = shutil.copytree(folder / "@", folder / f"{call}", symlinks=True)
        try:
            with failing(call, InterruptedError()):
                restore.restore(folder / "@old-system", system, system / "var/lib/slipway/1")
            break
        except InterruptedError:
            restore.restore(folder / "@old-system", system, system / "var/lib/slipway/2")
            assert_rolled_back(system)
    assert 6 < call < 99


def test_a_full_disk_costs_only_files_that_can_be_installed_again(top, monkeypatch):
    folder, _ = top
    monkeypatch.setattr(os, "sync", lambda: None)
    kept = folder / "@/var/lib/slipway/1"
    with failing(4, OSError(28, "No space left on device")):
        restore.restore(folder / "@old-system", folder / "@", kept)
    assert_rolled_back(folder / "@")
    assert {"etc/added.conf", "etc/untouched.conf"} <= read(kept).keys()
    assert "usr/share/added/file" not in read(kept)


def test_replaced_files_stay_for_a_week_and_old_kernels_go(tmp_path, monkeypatch):
    asked = Path("/var/lib/asked")
    kernels = [f"6.12.{number}+deb13-amd64" for number in (9, 43, 100, 122, 130)]
    monkeypatch.setattr(steps.installed.platform, "release", lambda: kernels[3])
    monkeypatch.setattr(rollback, "detect_root_volume", lambda: None)
    with own_folders(tmp_path):
        listed = "".join(f"installed linux-image-{version} 1\n" for version in kernels)
        listed += "".join(f"installed linux-modules-{x} 1\n" for x in (kernels[0], kernels[3]))
        stand_in("dpkg-query", f"printf '{listed}'")
        for program in ("apt-get", "systemctl"):
            stand_in(program, f'echo "$*" >>{asked}')
        write(rollback.REPLACED, {"old/file": "", "young/file": ""})
        os.utime(rollback.REPLACED / "old", (time.time() - rollback.WEEK - 60,) * 2)
        steps.delete_expired_rollback()
        assert [path.name for path in rollback.REPLACED.iterdir()] == ["young"]
        images = f"linux-image-{kernels[1]} linux-image-{kernels[0]}"
        assert asked.read_text() == f"--yes purge {images} linux-modules-{kernels[0]}\n"


def test_the_trial_also_ends_in_emergency_mode():
    """By systemd's account, neither unit waits for the target that such a boot never reaches."""
    units = TEMPLATES / "package/usr/lib/systemd/system"
    files = [units / f"slipway-trial.{kind}" for kind in ("timer", "service")]
    verify = ["systemd-analyze", "verify", "--man=no", *files]
    dump = run(verify, env={"SYSTEMD_LOG_LEVEL": "debug"}).stdout
    assert "Unit slipway-trial.timer" in dump and "Unit slipway-trial.service" in dump
    assert "After: sysinit.target" not in dump and "Requires: sysinit.target" not in dump
    assert "WantedBy=sysinit.target" in files[0].read_text()
