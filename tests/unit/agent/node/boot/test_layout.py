"""What an ESP holds, and the changes that lead there."""

from __future__ import annotations

import pytest

from agent.node.boot.layout import (
    CopyFile,
    DeleteFile,
    EspFile,
    esp_files,
    parse_serial_consoles,
    plan_esp_file_sync,
)

PARAMETERS = ["root=/dev/mapper/slipway-root", "ro", "console=tty0", "console=ttyS0,115200"]


def by_path(files: list[EspFile]) -> dict[str, EspFile]:
    return {file.path: file for file in files}


def test_an_esp_is_complete() -> None:
    files = by_path(esp_files(["6.2", "6.1"], PARAMETERS, "1A2B-3C4D"))
    assert files["EFI/BOOT/BOOTX64.EFI"].source == files["EFI/slipway/shimx64.efi"].source
    assert files["linux/6.1/initrd.img"].source == "boot/initrd.img-6.1"
    assert "1A2B-3C4D" in files["EFI/debian/grub.cfg"].text
    menu = files["grub/grub.cfg"].text
    assert menu.index("Linux 6.2") < menu.index("Linux 6.1")
    assert f"linux /linux/6.2/vmlinuz {' '.join(PARAMETERS)} $trial\n" in menu
    assert "terminal_output --append serial_com0" in menu


def test_nothing_starts_before_all_that_it_needs_is_there() -> None:
    """While an ESP is filled for the first time, the power may go at any file."""
    paths = [file.path for file in esp_files(["6.2", "6.1"], PARAMETERS, "1A2B-3C4D")]
    menu = paths.index("grub/grub.cfg")
    assert all(path.startswith("linux/") for path in paths[:menu])
    assert [path for path in paths[menu:] if "shimx64" in path or "BOOTX64" in path] == [
        "EFI/slipway/shimx64.efi",
        "EFI/BOOT/BOOTX64.EFI",
    ]
    for folder in ("EFI/slipway", "EFI/BOOT"):
        own = [path.rpartition("/")[2].lower() for path in paths if path.startswith(folder)]
        assert own[:2] == ["mmx64.efi", "grubx64.efi"]


@pytest.mark.parametrize(
    ("console", "lines"),
    [
        ("console=ttyS0", {0: 9600}),
        ("console=ttyS1,115200n8", {1: 115200}),
        ("console=ttyS3,57600", {3: 57600}),
        ("console=ttyS4,115200", {}),
        ("console=ttyS10,115200", {}),
        ("console=tty1", {}),
        ("x=console=ttyS1", {}),
    ],
)
def test_grub_speaks_on_the_kernels_serial_lines(console: str, lines: dict[int, int]) -> None:
    assert parse_serial_consoles(["ro", console]) == lines
    menu = by_path(esp_files(["6.1"], ["ro", console], "1A2B-3C4D"))["grub/grub.cfg"].text
    for number, speed in lines.items():
        assert f"if serial --unit={number} --speed={speed}; then" in menu
        assert f"terminal_input --append serial_com{number}\n" in menu
    assert menu.count("if serial") == len(lines)


@pytest.mark.parametrize(
    ("parameter", "word"),
    [
        ("console=ttyS0,115200", "console=ttyS0,115200"),
        ("memmap=64M$0x18400000", "'memmap=64M$0x18400000'"),
        ("memmap=64M\\$0x18400000", "'memmap=64M$0x18400000'"),
        ('a="b;c"', "'a=b;c'"),
        ("it's", "its"),
    ],
)
def test_grub_takes_no_parameter_for_its_language(parameter: str, word: str) -> None:
    menu = by_path(esp_files(["6.1"], [parameter, "ro"], "1A2B-3C4D"))["grub/grub.cfg"].text
    assert f"linux /linux/6.1/vmlinuz {word} ro $trial\n" in menu


def test_no_serial_terminal_without_a_serial_console() -> None:
    menu = by_path(esp_files(["6.1"], ["root=x"], "1A2B-3C4D"))["grub/grub.cfg"].text
    assert "serial" not in menu


def test_sync_copies_first_and_removes_last_and_only_what_is_ours() -> None:
    wanted = [EspFile("linux/2/vmlinuz", source="boot/vmlinuz-2"), EspFile("grub/grub.cfg")]
    same = {
        "linux/1/vmlinuz": False,
        "grub/grub.cfg": False,
        "EFI/BOOT/other.efi": False,
        "grub/i386-pc/normal.mod": False,
    }
    assert plan_esp_file_sync(wanted, same) == [
        CopyFile(wanted[0]),
        CopyFile(wanted[1]),
        DeleteFile("linux/1/vmlinuz"),
    ]


def test_sync_of_an_esp_that_is_current_does_nothing() -> None:
    wanted = esp_files(["6.1"], PARAMETERS, "1A2B-3C4D")
    assert plan_esp_file_sync(wanted, {file.path: True for file in wanted}) == []
