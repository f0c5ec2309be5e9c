"""What the real GRUB starts, time after time, while a new system is tried."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.boot import fallback_menu
from agent.node.boot.layout import esp_files

KERNEL = "6.12.1"
MODULES = "biosdisk echo fat halt loadenv normal configfile search serial terminal test".split()
# Without its module, `linux` is free for something else.
MENU = """function linux {
    echo "starts $* ."
    halt
}
source /grub/grub.cfg
set timeout=0
"""


@pytest.mark.lab
def test_the_new_system_once_then_the_copy_and_the_root_in_turn(tmp_path: Path) -> None:
    esp, disk, grub = tmp_path / "esp", tmp_path / "disk", tmp_path / "grub"
    own = ["root=own", "console=ttyS0"]
    texts = {file.path: file.text or "" for file in esp_files([KERNEL], own, "1A2B-3C4D")}
    for name, text in (texts | {"grub.cfg": MENU}).items():
        (esp / name).parent.mkdir(parents=True, exist_ok=True)
        (esp / name).write_text(text)
    fallback_menu.add_fallback_entry(esp, KERNEL, ["root=copy"], own)
    run(["grub-mkimage", "--format=i386-pc", "--prefix=(hd0)/", "--output", grub, *MODULES])
    run(["mkfs.vfat", "-i", "1A2B3C4D", "-C", disk, "2048"])

    def starts(count: int) -> list[str]:
        run(["mcopy", "-so", "-i", disk, *esp.iterdir(), "::"])
        qemu = ["qemu-system-x86_64", "-nodefaults", "-display", "none", "-serial", "stdio"]
        qemu += ["-kernel", str(grub), "-drive", f"format=raw,file={disk}"]
        said = "".join(run(qemu, timeout=300).stdout for _ in range(count))
        return re.findall(r"starts (.*?) \.", said.replace(" console=ttyS0", ""))

    new, copy = f"/linux/{KERNEL}/vmlinuz root=own", "/old/vmlinuz root=copy"
    fallback_menu.select_next_boot(esp, "new")
    turns = (new, copy, copy, "/old/vmlinuz root=own", copy)
    assert starts(len(turns)) == [f"{each} panic=60" for each in turns]
    fallback_menu.confirm_new_system(esp)
    assert starts(2) == [new, new]


def test_a_new_disk_and_new_parameters_reach_the_old_system(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    for esp in (old, new):
        for file in esp_files([KERNEL], [], "1A2B-3C4D"):
            (esp / file.path).parent.mkdir(parents=True, exist_ok=True)
            (esp / file.path).write_text(esp.name)
    fallback_menu.add_fallback_entry(old, KERNEL, ["root=copy", "ip=1"], ["root=own", "ip=1"])
    fallback_menu.confirm_new_system(old)
    parameters = ["root=copy", "ip=2"], ["root=own", "ip=2"]
    with pytest.raises(SlipwayError, match="no boot disk"):
        fallback_menu.refresh_fallback_entries([new], *parameters)
    fallback_menu.refresh_fallback_entries([new, old], *parameters)
    for esp in (old, new):
        menu = (esp / "grub/old.cfg").read_text()
        assert menu == fallback_menu.render_fallback_menu(KERNEL, *parameters)
        assert [each.read_text() for each in (esp / "old").iterdir()] == ["old", "old"]
        assert run(["grub-editenv", esp / "grub/trial.env", "list"]).stdout == ""
