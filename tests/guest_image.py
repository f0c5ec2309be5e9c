"""A real cloud image for the tests, built from Debian's packages on first use and then cached.

Like Debian's own, it has cloud-init with netplan and systemd-resolved, and SSH; it also has the
guest agent. It boots with BIOS and with UEFI (without Secure Boot) from a virtio or virtio-scsi
disk, and logs to the first serial port. The default user is "debian".
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from agent.core.lock import file_lock
from agent.core.process import run
from image.core.cache import BuildStep, StepCache, hash_file
from image.core.chroot import (
    PACKAGING_LEFTOVERS,
    delete_matching_paths,
    make_mmdebstrap_command,
    read_kernel_version,
    run_in_chroot,
)

CACHE = Path(os.environ.get("SLIPWAY_CACHE", "/var/cache/slipway"))
SUITE = "trixie"
PACKAGES = (
    *("linux-image-cloud-amd64", "tiny-initramfs", "systemd-sysv", "udev", "dbus", "iproute2"),
    *("cloud-init", "cloud-guest-utils", "fdisk", "e2fsprogs", "qemu-guest-agent"),
    *("openssh-server", "sudo", "netplan.io", "systemd-resolved"),
)
ROOT_UUID = "5119a7e0-0000-4000-8000-000000000001"
MIB = 1 << 20
# The root partition comes last, so that cloud-init can grow it.
ESP_START, ROOT_START, DISK_BYTES = 1 * MIB, 9 * MIB, 1024 * MIB
PARTITIONS = "start=1MiB, size=8MiB, type=ef\nstart=9MiB, type=83, bootable\n"
# An emulated guest on a busy host misses timer interrupts and systemd's timeouts.
KERNEL_OPTIONS = (
    "loglevel=4 mitigations=off init_on_alloc=0 no_timer_check nowatchdog "
    "systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900"
)
BOOT_SCRIPT = f"""\
search --fs-uuid --set=root {ROOT_UUID}
linux /vmlinuz root=UUID={ROOT_UUID} rw console=ttyS0 {KERNEL_OPTIONS}
initrd /initrd.img
boot
"""
GRUB_MODULES = ("part_msdos", "ext2", "search", "linux", "boot")
FILES = {
    "etc/fstab": f"UUID={ROOT_UUID} / ext4 defaults,discard 0 0\n",
    "etc/machine-id": "",
    "etc/hostname": "localhost\n",
    # The guest never looks for a metadata server, and skips what is slow under emulation.
    "etc/cloud/cloud.cfg.d/99-tests.cfg": (
        "datasource_list: [NoCloud, None]\nssh_genkeytypes: [ed25519]\nlocale: false\n"
    ),
}
MASKED_UNITS = (
    *("apt-daily.timer", "apt-daily-upgrade.timer", "dpkg-db-backup.timer", "e2scrub_all.timer"),
    *("e2scrub_reap.service", "fstrim.timer", "getty-static.service", "ldconfig.service"),
    *("systemd-firstboot.service", "sshd-keygen.service"),
)


def build_guest_image() -> Path:
    """Return the image, a qcow2 file that must not be changed. Its disk has 1 GiB."""
    sources = (CACHE / "apt/sources.list").read_text()
    step = BuildStep("test-guest", {"sources": sources, "code": hash_file(Path(__file__))}, _make)
    cache = StepCache(CACHE / "steps")
    with file_lock(CACHE / "steps/test-guest.lock"):
        return (cache.find(step) or cache.make(step, print)) / "guest.qcow2"


def _make(folder: Path, _listener: object) -> None:
    root, disk = folder / "root", folder / "disk.raw"
    command = make_mmdebstrap_command(SUITE, CACHE / "apt", root, PACKAGES)
    run(command, env={"INITRD": "No"})
    _configure(root)
    with disk.open("wb") as file:
        file.truncate(DISK_BYTES)
    run(["sfdisk", disk], input=PARTITIONS)
    size = f"{(DISK_BYTES - ROOT_START) // MIB}M"
    run(["mkfs.ext4", "-q", "-U", ROOT_UUID, "-d", root, f"-Eoffset={ROOT_START}", disk, size])
    _install_grub(disk, folder)
    run(["qemu-img", "convert", "-fraw", "-Oqcow2", disk, folder / "guest.qcow2"])
    disk.unlink()
    shutil.rmtree(root)


def _configure(root: Path) -> None:
    kernel = read_kernel_version(root)
    # cloud-init looks for its seed in the CD drive without waiting for udev.
    modules = "--include-modules=virtio_blk,virtio_scsi,sd_mod,sr_mod"
    initrd = f"/boot/initrd.img-{kernel}"
    run_in_chroot(root, ["mktirfs", "-o", initrd, "-m", "no", "-M", "no", modules, kernel])
    (root / "initrd.img").symlink_to(initrd.lstrip("/"))
    delete_matching_paths(root, (*PACKAGING_LEFTOVERS, "etc/ssh/ssh_host_*", "etc/resolv.conf"))
    (root / "etc/resolv.conf").symlink_to("../run/systemd/resolve/stub-resolv.conf")
    for name, text in FILES.items():
        (root / name).write_text(text)
    run(["systemctl", f"--root={root}", "enable", "systemd-networkd.service"])
    run(["systemctl", f"--root={root}", "mask", *MASKED_UNITS])


def _install_grub(disk: Path, folder: Path) -> None:
    """Write GRUB without grub-install, which needs a block device."""
    script, core, efi = (folder / name for name in ("grub.cfg", "core.img", "BOOTX64.EFI"))
    script.write_text(BOOT_SCRIPT)
    make = ["grub-mkimage", "--prefix=/", f"--config={script}"]
    run([*make, "--format=i386-pc", f"--output={core}", "biosdisk", *GRUB_MODULES])
    run([*make, "--format=x86_64-efi", f"--output={efi}", *GRUB_MODULES])
    with disk.open("r+b") as file:
        file.write(Path("/usr/lib/grub/i386-pc/boot.img").read_bytes()[:440])
        file.seek(512)
        file.write(core.read_bytes())
    esp = f"{disk}@@{ESP_START}"
    run(["mformat", "-i", esp, "-T", str((ROOT_START - ESP_START) // 512), "::"])
    run(["mmd", "-i", esp, "::EFI", "::EFI/BOOT"])
    run(["mcopy", "-i", esp, efi, "::EFI/BOOT/"])
