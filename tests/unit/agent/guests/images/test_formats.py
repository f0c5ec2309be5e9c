"""Images from elsewhere are identified and verified with the real qemu-img."""

import os

import pytest

from agent.core.process import run
from agent.guests.images.formats import BIOS_BOOT, ESP, ImageError, inspect_image, needs_uefi
from tests.unit.agent.guests.images.samples import CONTENT, make_image

FORMATS = ("qcow2", "vmdk", "vhdx", "vdi", "vpc")


def read_back(image):
    copy = image.path.with_suffix(".copy")
    run(["qemu-img", "convert", "-Oraw", image.source, copy])
    return copy.read_bytes()


@pytest.mark.parametrize(
    "image_format, options, identified",
    [
        *((each, "", each) for each in ("raw", "qcow2", "vmdk", "vhdx", "vdi")),
        ("vmdk", "-osubformat=streamOptimized", "vmdk"),
        ("vpc", "-oforce_size=on", "vpc"),
        ("vpc", "-oforce_size=on,subformat=fixed", "raw"),
    ],
)
def test_format_is_identified_by_content(tmp_path, image_format, options, identified):
    image = inspect_image(make_image(tmp_path / 'a,b: "c".x', image_format, options))
    assert (image.format, image.size_bytes) == (identified, len(CONTENT))
    assert read_back(image) == CONTENT


@pytest.mark.parametrize("image_format", FORMATS)
def test_truncated_image_is_rejected(tmp_path, image_format):
    path = make_image(tmp_path / "disk", image_format)
    os.truncate(path, path.stat().st_size // 1024 * 512)
    with pytest.raises(ImageError, match="truncated"):
        inspect_image(path)


@pytest.mark.parametrize(
    "options",
    [
        "-fqcow2 -Fvmdk -bother",
        "-fvmdk -Fvmdk -bother",
        "-fqcow2 -odata_file=data",
        "-fvmdk -osubformat=monolithicFlat",
    ],
)
def test_image_that_names_another_file_is_rejected(tmp_path, options):
    make_image(tmp_path / "other", "vmdk")
    run(["qemu-img", "create", *options.split(), "disk", "1M"], cwd=tmp_path)
    with pytest.raises(ImageError, match="names"):
        inspect_image(tmp_path / "disk")


def test_sparse_vmdk_without_capacity_is_rejected_as_a_descriptor(tmp_path):
    path = make_image(tmp_path / "disk", "vmdk")
    data = path.read_bytes()
    path.write_bytes(data[:12] + bytes(8) + data[20:])
    with pytest.raises(ImageError, match="descriptor"):
        inspect_image(path)


@pytest.mark.parametrize(
    "content, reason",
    [(b"", "not a disk"), (b"<html>", "not a disk"), (b"\xfd7zXZ".ljust(512, b"\0"), "compressed")],
)
def test_other_files_do_not_pass_as_raw(tmp_path, content, reason):
    (tmp_path / "disk").write_bytes(content)
    with pytest.raises(ImageError, match=reason):
        inspect_image(tmp_path / "disk")


@pytest.mark.parametrize(
    "boot_code, types, expected",
    [
        (b"", (), True),
        (b"\xeb", (), False),
        (b"\xeb", (ESP,), True),
        (b"\xeb", (ESP, BIOS_BOOT), False),
    ],
)
def test_gpt_without_a_bios_loader_needs_uefi(tmp_path, boot_code, types, expected):
    table = b"".join(each.ljust(128, b"\0") for each in types).ljust(64512, b"\0")
    content = boot_code.ljust(512, b"\0") + b"EFI PART".ljust(512, b"\0") + table
    assert needs_uefi(inspect_image(make_image(tmp_path / "a", content=content))) is expected
