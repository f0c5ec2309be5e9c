"""Debian's Incus as a cluster on the same members, with Slipway's template on the same btrfs."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from agent.guests.templates.store import STORE_DIR
from image.core.cache import BuildStep, StepCache
from image.core.chroot import APT_CACHE_DIR, apt_install, mount_overlay, mount_system_filesystems
from image.core.progress import OutputListener
from tests.bench.commands.model import Scenario, Step
from tests.bench.commands.scenarios import CONTAINER
from tests.cluster.guests import BRIDGE, IMAGES
from tests.cluster.members import Members
from tests.cluster.node import Node
from tests.cluster.tree import CACHE, layers

# Incus for containers only.
PACKAGE, PORT, GOAL = "incus-base", 8443, 0.5
UNITS = ("incus-startup.service", "incus.socket", "incus.service")
IMPORT = f"""printf 'architecture: x86_64\\ncreation_date: 1\\n' >metadata.yaml
tar --create --file metadata.tar metadata.yaml
incus image import metadata.tar "$(find {STORE_DIR} -name '*.tar.zst')" --alias debian"""
# Both unpack the template for their first container, which a median leaves out.
SCENARIO = Scenario(
    tuple(
        Step(f"container {name}", own, beside, GOAL)
        for name, own, beside in (
            ("create", CONTAINER.format("own"), "incus create debian other --target node1"),
            (
                "set",
                "slipway container set own --memory 256M",
                "incus config set other limits.memory=256MiB",
            ),
            ("start", "slipway container start own", "incus start other"),
            ("list", "slipway guest list --cluster", "incus list --fast"),
            (
                "snapshot",
                "slipway container snapshot own first",
                "incus snapshot create other first",
            ),
            ("stop", "slipway container stop own --force", "incus stop other --force"),
            ("delete", "slipway container delete own", "incus delete other"),
        )
    )
)


def download_packages() -> list[Path]:
    """Return the packages that a node lacks for Incus. They are cached."""

    def download(folder: Path, hear: OutputListener) -> None:
        with mount_overlay(layers(), folder / "overlay") as (root, _):
            with mount_system_filesystems(root):
                apt_install(root, CACHE.parent / "apt", ["--download-only", PACKAGE], hear)
            for package in (root / APT_CACHE_DIR).glob("*.deb"):
                shutil.copy(package, folder)
        shutil.rmtree(folder / "overlay")

    step = BuildStep("incus", {"packages": str(layers()[1]), "package": PACKAGE}, download)
    cache = StepCache(CACHE)
    return sorted((cache.find(step) or cache.make(step, lambda _: None)).glob("*.deb"))


def install(packages: Sequence[Path], node: Node) -> None:
    for package in packages:
        shutil.copy(package, node.root / "root")
    node.run(["sh", "-c", "dpkg --force-unsafe-io --install *.deb"])


@contextmanager
def running_incus(members: Members) -> Iterator[None]:
    """Install Incus and form its cluster. It is stopped afterwards, so that it costs nothing."""
    try:
        with ThreadPoolExecutor() as pool:
            list(pool.map(partial(install, download_packages()), members))
        form_cluster(members)
        add_storage_and_image(members)
        yield
    finally:
        for node in members:
            node.run(["systemctl", "stop", "--no-block", *UNITS], check=False)
            # The last member of Incus's database would wait for the others.
            node.run(["systemctl", "kill", "--signal=KILL", *UNITS], check=False)


def form_cluster(members: Members) -> None:
    first, *others = members
    first.run(["incus", "config", "set", f"core.https_address={first.addresses[0]}:{PORT}"])
    first.run(["incus", "cluster", "enable", first.name], input="")
    for node in others:
        token = first.run(["incus", "cluster", "add", node.name, "--quiet"]).stdout.strip()
        own = {"server_address": f"{node.addresses[0]}:{PORT}", "cluster_token": token}
        preseed = json.dumps({"cluster": {"enabled": True, **own}})
        node.run(["incus", "admin", "init", "--preseed"], input=preseed)


def add_storage_and_image(members: Members) -> None:
    pool, device = "incus storage create local btrfs", "incus profile device add default"
    lines = [f"{pool} source={IMAGES}/incus --target {node.name}" for node in members]
    lines += [pool, f"{device} root disk path=/ pool=local"]
    lines += [f"{device} eth0 nic nictype=bridged parent={BRIDGE}", IMPORT]
    members[0].run(["sh", "-ec", "\n".join(lines)], input="")
