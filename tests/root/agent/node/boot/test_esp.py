"""Bringing a folder that stands for a mounted ESP up to date, with real files."""

from __future__ import annotations

import re
from contextlib import nullcontext
from dataclasses import replace
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from agent.node.boot.esp import (
    GRUB_MODULES,
    Esp,
    add_uefi_boot_entry,
    apply_esp_changes,
    boot_sector_is_current,
    plan_esp_changes,
    update_esp,
)
from agent.node.boot.layout import GRUB, KEY_MANAGER, SHIM, CopyFile, esp_files


def make_root(root: Path, kernels: list[str]) -> None:
    for path in (
        SHIM,
        GRUB,
        KEY_MANAGER,
        *(f"boot/{s}-{k}" for k in kernels for s in ("vmlinuz", "initrd.img")),
    ):
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(f"content of {path}")


def sync(esp: Path, root: Path, kernels: list[str]) -> int:
    wanted = esp_files(kernels, ["root=x"], "1A2B-3C4D")
    actions = plan_esp_changes(wanted, esp, root)
    apply_esp_changes(actions, esp, root)
    assert plan_esp_changes(wanted, esp, root) == []
    return len(actions)


def test_a_blank_esp_is_filled_and_then_left_alone(tmp_path: Path) -> None:
    esp, root = tmp_path / "esp", tmp_path / "root"
    esp.mkdir()
    make_root(root, ["1"])
    assert sync(esp, root, ["1"]) == 10
    assert sync(esp, root, ["1"]) == 0
    assert (esp / "linux/1/vmlinuz").read_text() == "content of boot/vmlinuz-1"


def test_a_new_kernel_comes_and_the_old_one_goes(tmp_path: Path) -> None:
    esp, root = tmp_path / "esp", tmp_path / "root"
    esp.mkdir()
    make_root(root, ["1", "2"])
    sync(esp, root, ["1"])
    sync(esp, root, ["2"])
    assert sorted(path.name for path in (esp / "linux").iterdir()) == ["2"]
    assert "vmlinuz-2" not in (esp / "grub/grub.cfg").read_text()
    assert "/linux/2/vmlinuz" in (esp / "grub/grub.cfg").read_text()


def test_there_is_a_kernel_to_start_wherever_the_power_fails(tmp_path: Path) -> None:
    """The menu names kernels that are there, after each change."""
    root = tmp_path / "root"
    make_root(root, ["1", "2"])
    wanted = esp_files(["2"], ["root=x"], "1A2B-3C4D")
    for number in count():
        esp = tmp_path / f"{number}"
        esp.mkdir()
        sync(esp, root, ["1"])
        actions = plan_esp_changes(wanted, esp, root)
        apply_esp_changes(actions[:number], esp, root)
        named = re.findall(
            r"/linux/\S+/(?:vmlinuz|initrd.img)", (esp / "grub/grub.cfg").read_text()
        )
        assert named and all((esp / name[1:]).exists() for name in named)
        if number == len(actions):
            break
    assert number > 3


def test_a_file_changed_by_hand_is_put_right(tmp_path: Path) -> None:
    esp, root = tmp_path / "esp", tmp_path / "root"
    esp.mkdir()
    make_root(root, ["1"])
    sync(esp, root, ["1"])
    (esp / "linux/1/initrd.img").write_text("Content of boot/initrd.img-1")
    assert sync(esp, root, ["1"]) == 1


def test_a_failed_copy_leaves_the_old_file(tmp_path: Path) -> None:
    esp, root = tmp_path / "esp", tmp_path / "root"
    esp.mkdir()
    make_root(root, ["1"])
    sync(esp, root, ["1"])
    (root / "boot/vmlinuz-1").unlink()
    kernel = next(f for f in esp_files(["1"], [], "1A2B-3C4D") if f.path == "linux/1/vmlinuz")
    with pytest.raises(SlipwayError, match="cannot be written"):
        apply_esp_changes([CopyFile(kernel)], esp, root)
    assert (esp / "linux/1/vmlinuz").read_text() == "content of boot/vmlinuz-1"
    assert not (esp / "linux/1/vmlinuz.new").exists()


def test_a_firmware_that_takes_no_entry_is_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(argv: list[str]) -> None:
        raise CommandFailed(tuple(argv), 2, "Could not prepare Boot variable: No space left")

    monkeypatch.setattr("agent.node.boot.esp.run", refuse)
    esp = Esp("1A2B-3C4D", "/dev/sda2", "/dev/sda", 2, bios=True)
    assert add_uefi_boot_entry(esp) == (
        "the firmware took no boot entry for /dev/sda: "
        "Could not prepare Boot variable: No space left"
    )


def test_the_boot_sector_is_as_current_as_its_modules(tmp_path: Path) -> None:
    folder, root = tmp_path / "esp", tmp_path / "root"
    disk = Esp("1A2B-3C4D", "/dev/sda2", "/dev/sda", 2, bios=True)
    modules = {root / GRUB_MODULES: "new", folder / "grub/i386-pc": "old"}
    for place, text in modules.items():
        place.mkdir(parents=True)
        (place / "normal.mod").write_text(text)
    assert not boot_sector_is_current(disk, folder, root)
    assert boot_sector_is_current(replace(disk, bios=False), folder, root)
    (folder / "grub/i386-pc/normal.mod").write_text("new")
    assert boot_sector_is_current(disk, folder, root)
    (folder / "grub/i386-pc/normal.mod").unlink()
    assert not boot_sector_is_current(disk, folder, root)


@pytest.mark.parametrize("boot_sector", [False, True])
def test_a_boot_sector_is_written_anew_where_that_is_asked_for(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, boot_sector: bool
) -> None:
    folder, root, written = tmp_path / "esp", tmp_path / "root", []
    for place in (root / GRUB_MODULES, folder / "grub/i386-pc"):
        place.mkdir(parents=True)
        (place / "normal.mod").write_text("the same")
    make_root(root, ["1"])
    monkeypatch.setattr("agent.node.boot.esp.mount_esp", lambda _esp: nullcontext(folder))
    monkeypatch.setattr(
        "agent.node.boot.esp.install_boot_sector", lambda esp, *_where: written.append(esp.disk)
    )
    esp = Esp("1A2B-3C4D", "/dev/sda2", "/dev/sda", 2, bios=True)
    update_esp(esp, ["1"], [], root, boot_sector=boot_sector)
    assert written == ["/dev/sda"] * boot_sector


def test_a_file_that_is_no_text_any_more_is_put_right(tmp_path: Path) -> None:
    esp, root = tmp_path / "esp", tmp_path / "root"
    esp.mkdir()
    make_root(root, ["1"])
    sync(esp, root, ["1"])
    (esp / "grub/grub.cfg").write_bytes(b"\xff\x00\xfe")
    assert sync(esp, root, ["1"]) == 1


def test_a_boot_loader_is_upgraded_and_never_downgraded(tmp_path: Path) -> None:
    """Debian's own GRUB, and the same file with the next SBAT generation."""
    esp, root = tmp_path / "esp", tmp_path / "root"
    esp.mkdir()
    make_root(root, ["1"])
    old = Path("/", GRUB).read_bytes()
    new = re.sub(rb"\ngrub,(\d+),", lambda found: b"\ngrub,%d," % (int(found[1]) + 1), old)
    assert new != old
    for installed, expected in ((old, old), (new, new), (old, new)):
        (root / GRUB).write_bytes(installed)
        sync(esp, root, ["1"])
        assert (esp / "EFI/BOOT/grubx64.efi").read_bytes() == expected


@pytest.fixture
def small_esp(tmp_path, monkeypatch):
    """An ESP with room for three kernels, and a function that synchronises it."""
    root, folder, kernels = tmp_path / "root", tmp_path / "esp", ["5", "4", "3", "2", "1"]
    make_root(root, kernels)
    for kernel in kernels:
        (root / f"boot/initrd.img-{kernel}").write_bytes(kernel.encode() * 100_000)
    folder.mkdir()
    monkeypatch.setattr("agent.node.boot.esp.mount_esp", lambda _esp: nullcontext(folder))
    run(["mount", "-t", "tmpfs", "-o", "size=380k", "esp", folder])
    esp = Esp("1A2B-3C4D", "/dev/null", "/dev/null", 2, False)
    yield folder, lambda *names: update_esp(esp, names, ["root=x"], root)
    run(["umount", folder])


def list_kernels(folder):
    listed = re.findall(r"/linux/(.)/vmlinuz", (folder / "grub/grub.cfg").read_text())
    assert {path.name for path in folder.glob("linux/*")} == set(listed)
    assert all((folder / f"linux/{x}/initrd.img").stat().st_size == 100_000 for x in listed)
    return sorted(set(listed))


def test_an_esp_holds_the_two_newest_kernels_and_the_running_one(small_esp, monkeypatch):
    folder, update = small_esp
    monkeypatch.setattr("os.uname", lambda: SimpleNamespace(release="1"))
    for number in range(1, 6):
        update(*map(str, range(number, 0, -1)))
    assert list_kernels(folder) == ["1", "4", "5"]


def test_removing_kernels_frees_an_esp_without_any_space(small_esp, tmp_path):
    folder, update = small_esp
    sync(folder, tmp_path / "root", ["3", "2", "1"])
    run(["sh", "-c", "cat /dev/zero >other"], cwd=folder, check=False)
    update("4", "3")
    assert list_kernels(folder) == ["3", "4"]
