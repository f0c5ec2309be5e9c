"""Create the hybrid ISO image, which boots from a CD or a USB drive, in BIOS or UEFI mode.

An appended EFI system partition (ESP) holds Debian's signed shim and GRUB, so Secure Boot needs no
keys of our own. El Torito points at the same ESP for CDs. GRUB's boot_hybrid.img boots USB drives
in BIOS mode.
"""

from __future__ import annotations

import shutil
from dataclasses import dataclass
from pathlib import Path

from agent import __version__
from agent.core.process import run
from agent.core.template import render_tree
from image.core.progress import OutputListener
from image.core.reproducible import fix_environment
from image.media.iso_id import ID_FILE_PREFIX, LIVE_UUID_FILE, derive_iso_id
from image.serve.netboot_scripts import KERNEL_PARAMETERS, SERIAL_LINES

# The packages that hold the boot loaders of the ISO image and the netboot tree.
BOOT_LOADER_PACKAGES = (
    *("grub-efi-amd64-signed", "grub-pc-bin", "ipxe"),
    *("shim-helpers-amd64-signed", "shim-signed"),
)
ROOT = Path("/")
GRUB_BIOS_DIR = Path("/usr/lib/grub/i386-pc")
SIGNED_GRUB = Path("/usr/lib/grub/x86_64-efi-signed/gcdx64.efi.signed")
SHIM = Path("/usr/lib/shim/shimx64.efi.signed")
# MokManager. shim runs it when a key enrolment is pending, and powers off if it is missing.
MOK_MANAGER = Path("/usr/lib/shim/mmx64.efi.signed")
# The keys are the file names that the firmware and shim load.
EFI_FILES = {"bootx64.efi": SHIM, "grubx64.efi": SIGNED_GRUB, "mmx64.efi": MOK_MANAGER}
# The modules that GRUB needs before it can read the module directory on the image.
BIOS_MODULES = (
    *("biosdisk", "iso9660", "part_gpt", "part_msdos", "search", "search_fs_file"),
    *("normal", "configfile", "linux", "echo", "test", "serial", "terminal"),
)


@dataclass(frozen=True)
class IsoContents:
    """The contents of an ISO image.

    Attributes:
        files: The source file for each path on the image.
        epoch: The timestamp of all files, in seconds since 1970.
        build: Distinguishes this image from other builds of the same version.
        loaders: The tree in which BOOT_LOADER_PACKAGES are unpacked.
    """

    files: dict[str, Path]
    epoch: int
    build: str = ""
    loaders: Path = ROOT

    def find_loader(self, path: Path) -> Path:
        """Return where a file or directory of the boot loaders' packages is."""
        return self.loaders / path.relative_to(ROOT)

    @property
    def mark(self) -> str:
        """The unique ID of this image; see image.media.iso_id."""
        return derive_iso_id(self.epoch, __version__, self.build)

    @property
    def marker(self) -> str:
        """The name of the file by which GRUB finds this image."""
        return Path(f"{ID_FILE_PREFIX}{self.mark}").name


def esp_size_kib(files: list[Path]) -> int:
    """Return the space for the files and FAT's overhead, rounded up to a multiple of 64 KiB."""
    needed = sum(file.stat().st_size for file in files) // 1024 + 400
    return (needed + 63) // 64 * 64


def build_esp(
    esp: Path, shim: Path, grub: Path, stub: Path, key_manager: Path = MOK_MANAGER
) -> None:
    """Write a reproducible FAT image with the signed boot loaders."""
    size = esp_size_kib([shim, grub, key_manager, stub])
    label = ["--invariant", "-i", "51192A70", "-n", "SLIPWAY-EFI"]
    run(["mkfs.vfat", *label, "-C", esp, str(size)])
    run(["mmd", "-i", esp, "::EFI", "::EFI/boot", "::boot", "::boot/grub"])
    for source, target in (
        (shim, "::EFI/boot/bootx64.efi"),
        (grub, "::EFI/boot/grubx64.efi"),
        (key_manager, "::EFI/boot/mmx64.efi"),
        (stub, "::boot/grub/grub.cfg"),
    ):
        run(["mcopy", "-m", "-i", esp, source, target])


def build_bios_boot_image(output: Path, modules: Path = GRUB_BIOS_DIR) -> None:
    """Write GRUB's El Torito image for BIOS: cdboot.img followed by a core image."""
    core = output.with_suffix(".core")
    target = ["-O", "i386-pc", "-d", str(modules), "-p", "/boot/grub", "-o", str(core)]
    run(["grub-mkimage", *target, *BIOS_MODULES])
    output.write_bytes((modules / "cdboot.img").read_bytes() + core.read_bytes())
    core.unlink()


def make_xorriso_command(contents: IsoContents, tree: Path, esp: Path, output: Path) -> list[str]:
    """Return the xorriso command. Large files are grafted in place, not copied first."""
    grafts = [f"{path}={source}" for path, source in sorted(contents.files.items())]
    mbr = contents.find_loader(GRUB_BIOS_DIR / "boot_hybrid.img")
    return [
        *("xorriso", "-no_rc", "-as", "mkisofs", "-iso-level", "3"),
        *("-full-iso9660-filenames", "-joliet", "-joliet-long", "-rational-rock"),
        *("-volid", f"SLIPWAY_{__version__}".replace(".", "_").upper(), "-o", str(output)),
        f"--modification-date={contents.mark}",
        *("--set_all_file_dates", f"@{contents.epoch}"),
        *("-b", "boot/grub/i386-pc/eltorito.img", "-no-emul-boot", "-boot-load-size", "4"),
        *("-boot-info-table", "--grub2-boot-info"),
        *("--grub2-mbr", str(mbr), "--mbr-force-bootable"),
        *("-partition_offset", "16", "-append_partition", "2", "0xef", str(esp)),
        *("-appended_part_as_gpt", "-eltorito-alt-boot"),
        *("-e", "--interval:appended_partition_2:all::", "-no-emul-boot"),
        *("-graft-points", str(tree), *grafts),
    ]


def build_iso(contents: IsoContents, output: Path, hear: OutputListener) -> None:
    """Write the ISO image. Temporary files are created next to `output`."""
    tree, esp = output.with_name("tree"), output.with_name("esp.img")
    render_tree(
        "iso",
        tree,
        version=__version__,
        mark=contents.mark,
        marker=contents.marker,
        parameters=KERNEL_PARAMETERS,
        serial=SERIAL_LINES,
    )
    bios = tree / "boot/grub/i386-pc"
    bios.mkdir(parents=True)
    modules = contents.find_loader(GRUB_BIOS_DIR)
    for module in (*modules.glob("*.mod"), *modules.glob("*.lst")):
        shutil.copy(module, bios)
    build_bios_boot_image(bios / "eltorito.img", modules)
    # A USB drive that the files were copied to boots from here, since a file copy omits the ESP.
    efi = tree / "EFI/boot"
    efi.mkdir(parents=True)
    for name, source in EFI_FILES.items():
        shutil.copy(contents.find_loader(source), efi / name)
    (tree / ".disk").mkdir()
    (tree / ".disk" / contents.marker).touch()
    (tree / LIVE_UUID_FILE).write_text(f"{contents.mark}\n")
    touch = ["touch", "--no-dereference", f"--date=@{contents.epoch}", "{}", "+"]
    run(["find", tree, "-exec", *touch])
    shim, grub, key_manager = (efi / name for name in EFI_FILES)
    with fix_environment(contents.epoch):
        build_esp(esp, shim, grub, tree / "boot/grub/stub.cfg", key_manager)
        run(make_xorriso_command(contents, tree, esp, output), on_line=hear)
    shutil.rmtree(tree)
    esp.unlink()
