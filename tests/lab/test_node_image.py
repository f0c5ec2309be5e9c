"""The node's image has no state of a cluster, and no secret that all nodes would share."""

from __future__ import annotations

import fnmatch
from pathlib import Path

import pytest

from agent.core.process import run
from image.tryout import iso

pytestmark = pytest.mark.lab

IMAGE = "/live/10-node.squashfs"
# What Debian's packages make while they are installed, see each package's postinst.
BAKED = (
    "etc/corosync/authkey",
    "etc/corosync/corosync.conf",
    "etc/corosync/qnetd/*",
    "etc/corosync/qdevice/net/*",
    "etc/csync2_ssl_*",
    "etc/csync2.key*",
    "etc/pacemaker/authkey",
    "etc/ssh/ssh_host_*",
    "etc/ssl/private/*.key",
    "etc/sssd/*.conf",
    "etc/stunnel/*.pem",
    "var/lib/corosync/*",
    "var/lib/csync2/*",
    "var/lib/libvirt/qemu/*.key",
    "var/lib/pacemaker/cib/*",
    "var/lib/pacemaker/pengine/*",
    "var/lib/pcsd/*",
    "var/lib/slipway/*",
    "var/lib/sss/db/*",
    "var/lib/sss/secrets/*",
    "var/lib/systemd/random-seed",
)
# What must not run before the node is a member, or is asked to.
OFF = (
    "corosync-qdevice.service",
    "corosync.service",
    "csync2.socket",
    "ksm.service",
    "libvirt-guests.service",
    "multipathd.service",
    "multipathd.socket",
    "pacemaker.service",
    "pcsd-ruby.service",
    "pcsd.service",
    "sbd.service",
    "sbd_remote.service",
    "slipway-enrolment.service",
    "sssd-nss.socket",
    "sssd-pam.socket",
    "sssd.service",
    "stunnel4.service",
)
# Enabling them at the first start would have systemd read all units anew.
ON = (
    "cockpit.socket",
    "libvirtd.service",
    "mdcheck_start.timer",
    "slipway-agent.service",
    "slipway-api.socket",
    "slipway-btrfs-scrub.timer",
    "slipway-leave.service",
    "slipway-shutdown.service",
)
UNITS = "usr/lib/systemd/system"
# Lines of settings that a cluster depends on, by file.
SETTINGS = {
    f"{UNITS}/pacemaker.service.d/slipway.conf": "Environment=PCMK_ipc_buffer=4194304",
    f"{UNITS}/pcsd.service.d/slipway.conf": "Environment=PCSD_BIND_ADDR=127.0.0.1 PCSD_PORT=224",
}

# Drivers of network and storage, and files that they ask for and no package of Debian has.
DRIVERS = ("block", "infiniband", "message", "net/ethernet", "net/phy", "net/usb", "nvme", "scsi")
NOT_IN_DEBIAN = (
    "acenic/tg?.bin",
    "adaptec/starfire_?x.bin",
    "aic94xx-seq.fw",
    "netronome/nic_AMDA0058-001[12]_2x40.nffw",
    "netronome/nic_AMDA0099-0001_1x10_1x25.nffw",
    "ositech/Xilinx7OD.bin",
    "sun/cassini.bin",
    "wd719x-*.bin",
)


@pytest.fixture(scope="module")
def image(built_iso: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return iso.extract_file(built_iso, IMAGE, tmp_path_factory.mktemp("image") / "node.squashfs")


@pytest.fixture(scope="module")
def paths(image: Path) -> tuple[str, ...]:
    """Every path in the image, relative to its root."""
    lines = run(["unsquashfs", "-ls", image]).stdout.splitlines()
    return tuple(line.removeprefix("squashfs-root/") for line in lines)


def test_the_packages_are_there(paths: tuple[str, ...]) -> None:
    assert {"usr/sbin/corosync", "usr/sbin/pcsd", "usr/sbin/sbd", "usr/sbin/csync2"} <= set(paths)


@pytest.mark.parametrize("pattern", BAKED)
def test_nothing_is_baked_in(paths: tuple[str, ...], pattern: str) -> None:
    assert fnmatch.filter(paths, pattern) == []


def test_log_directories_stay_and_are_empty(paths: tuple[str, ...]) -> None:
    assert "var/log/libvirt/qemu" in paths
    assert fnmatch.filter(paths, "var/log/*.log") == []


def test_units_have_no_script_beside_them(paths: tuple[str, ...]) -> None:
    assert fnmatch.filter(paths, "etc/init.d/*") == []


def test_the_rules_that_would_rename_disks_are_masked(paths: tuple[str, ...]) -> None:
    shipped = fnmatch.filter(paths, "usr/lib/udev/rules.d/*sg3*")
    assert shipped
    assert {path.replace("usr/lib/", "etc/") for path in shipped} <= set(paths)


def enabled(paths: tuple[str, ...], unit: str) -> bool:
    """Whether another unit starts this one."""
    links = [path for path in paths if path.startswith("etc/systemd/system/")]
    return any(link.endswith((f".wants/{unit}", f".requires/{unit}")) for link in links)


@pytest.mark.parametrize("unit", OFF)
def test_no_unit_starts_too_early(paths: tuple[str, ...], unit: str) -> None:
    assert not enabled(paths, unit)


@pytest.mark.parametrize("unit", ON)
def test_units_are_enabled_already(paths: tuple[str, ...], unit: str) -> None:
    assert enabled(paths, unit)


@pytest.mark.parametrize(("file", "line"), SETTINGS.items())
def test_settings_that_must_be_the_same_on_all_members(image: Path, file: str, line: str) -> None:
    assert line in run(["unsquashfs", "-no-progress", "-cat", image, file]).stdout.splitlines()


@pytest.mark.parametrize("kind", ["account", "auth", "password", "session"])
def test_nothing_unasked_is_in_pam(image: Path, kind: str) -> None:
    said = run(["unsquashfs", "-no-progress", "-cat", image, f"etc/pam.d/common-{kind}"]).stdout
    modules = {word for word in said.split() if word.startswith("pam_") and word.endswith(".so")}
    assert "pam_unix.so" in modules
    own = {"pam_deny.so", "pam_permit.so", "pam_systemd.so", "pam_umask.so", "pam_unix.so"}
    assert modules <= own


def test_drivers_of_network_and_storage_have_their_firmware(image: Path, tmp_path: Path) -> None:
    """Without it a card does not work, or like one of 20 years ago."""
    run(["unsquashfs", "-quiet", "-dest", tmp_path / "node", image, "usr/lib/modules"])
    firmware = tmp_path / "node/usr/lib/firmware"
    run(["unsquashfs", "-quiet", "-force", "-dest", tmp_path / "node", image, "usr/lib/firmware"])
    (kernel,) = (tmp_path / "node/usr/lib/modules").glob("*/kernel/drivers")
    modules = [file for folder in DRIVERS for file in (kernel / folder).rglob("*.ko*")]
    asked = set(run(["modinfo", "--field", "firmware", *modules]).stdout.split())
    missing = {name for name in asked if not any(firmware.glob(f"{name}*"))}
    known = {name for name in missing if any(fnmatch.fnmatch(name, x) for x in NOT_IN_DEBIAN)}
    assert len(asked) > 100
    assert missing == known
