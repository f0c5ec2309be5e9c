"""A Debian 13 as a hoster installs it, on the laboratory's switch. It has nothing of Slipway's."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from agent.core.process import run
from image.core.cache import BuildStep, StepCache
from tests.cluster.laboratory import Laboratory
from tests.cluster.node import Node
from tests.cluster.tree import CACHE, MASKED

PACKAGES = "dbus,grub-pc,ifupdown,iproute2,openssh-server,procps,systemd-sysv,systemd-timesyncd"
APT = CACHE.parent / "apt"
HOSTNAME = "Debian-trixie-amd64-base"
# Files that installing the packages and adopting the host must not change.
OWN_FILES = {
    "boot/grub/grub.cfg": "# the host's menu\n",
    "etc/apt/sources.list.d/debian.sources": (
        "Enabled: no\nTypes: deb\nURIs: http://mirror.example.org/debian\nSuites: trixie\n"
        "Components: main\n"
    ),
    "etc/resolv.conf": "# no name server\noptions timeout:1 attempts:1\n",
    "etc/ssh/sshd_config.d/90-keys.conf": "AuthorizedKeysFile /etc/ssh/keys/%u\n",
}
# The laboratory's own settings. Without udev, NetworkManager needs a read-only /sys.
LABORATORY_FILES = {
    "etc/dpkg/dpkg.cfg.d/laboratory": "force-unsafe-io\npath-exclude=/usr/lib/firmware/*\n",
    "etc/systemd/system/NetworkManager.service.d/laboratory.conf": (
        "[Service]\nReadOnlyPaths=/sys\n"
    ),
    "etc/systemd/system/lvm2-monitor.service": (
        "[Service]\nRemainAfterExit=yes\nExecStart=true\n[Install]\nWantedBy=sysinit.target\n"
    ),
    # The node has no /dev/fuse.
    "etc/systemd/system/lxcfs.service.d/laboratory.conf": (
        "[Unit]\nConditionVirtualization=\n[Service]\nType=simple\nExecStart=\n"
        "ExecStart=sleep infinity\n"
    ),
    # A namespace has no clock of its own.
    "etc/systemd/system/chrony.service.d/laboratory.conf": (
        "[Unit]\nConditionCapability=\n[Service]\nExecStart=\nExecStart=!/usr/sbin/chronyd -x\n"
    ),
}


def _bootstrap() -> Path:
    def make(folder: Path, _: object) -> None:
        options = ["--mode=root", "--variant=minbase", f"--aptopt={APT / 'apt.conf'}"]
        options += ["--dpkgopt=force-unsafe-io", f"--include={PACKAGES}"]
        run(["mmdebstrap", *options, "trixie", folder / "root", APT / "sources.list"])

    step, cache = BuildStep("plain-debian", {"packages": PACKAGES}, make), StepCache(CACHE)
    return (cache.find(step) or cache.make(step, print)) / "root"


def install_plain_debian(lab: Laboratory, number: int) -> Node:
    """Return a host that was installed and never started."""
    folder = lab.folder / f"node{number}"
    node = lab.nodes[number] = Node(
        number, lab.name, lab.switch, folder, [_bootstrap()], lab.cgroups
    )
    node.install()
    (node.root / "etc/slipway/node.toml").unlink()
    (node.root / "etc/slipway").rmdir()
    # The laboratory reaches no mirror, and apt has its default settings.
    for path in (*node.root.glob("etc/apt/sources.list*/*"), *node.root.glob("etc/apt/*/99mm*")):
        path.unlink()
    with suppress(FileNotFoundError):
        (node.root / "etc/apt/sources.list").unlink()
    identity = {
        "etc/hostname": f"{HOSTNAME}\n",
        "etc/hosts": f"127.0.0.1 localhost\n127.0.1.1 {HOSTNAME} {node.name}\n",
    }
    for unit in MASKED:
        (node.root / "etc/systemd/system" / unit).symlink_to("/dev/null")
    for name, text in (OWN_FILES | LABORATORY_FILES | identity).items():
        path = node.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text)
    return node
