"""The command line of `slipway try`."""

from __future__ import annotations

import argparse
from pathlib import Path
from typing import get_args

from agent.core.cli_help import add_command
from agent.core.errors import SlipwayError
from image.tryout.layouts import LAYOUTS
from image.tryout.spec import FirmwareName


def add_parser(
    commands: argparse._SubParsersAction[argparse.ArgumentParser],
) -> argparse.ArgumentParser:
    """Add `try` to the command line. The caller decides which function runs it."""
    parser = add_command(
        commands,
        "try",
        "install the ISO image on emulated servers",
        "Build the ISO image if needed, install it on QEMU VMs, and wait until the nodes are "
        "ready. This needs Debian 12 or 13 and root, and calls sudo itself.",
        "slipway try --keep",
        "slipway try --nodes 3",
    )
    parser.add_argument(
        "--layout",
        choices=LAYOUTS,
        default="lvm-ext4",
        metavar="LAYOUT",
        help="disk layout: %(choices)s; default: %(default)s",
    )
    parser.add_argument(
        "--firmware",
        choices=get_args(FirmwareName),
        default="uefi",
        help="firmware of the servers; uefi-sb enables Secure Boot; default: %(default)s",
    )
    parser.add_argument(
        "--nodes",
        type=int,
        default=1,
        choices=range(1, 9),
        metavar="N",
        help="install 2 to 8 servers, which form one cluster (layout lvm-ext4)",
    )
    parser.add_argument(
        "--netboot", action="store_true", help="install the cluster over the network (PXE)"
    )
    parser.add_argument(
        "--bmc",
        nargs="?",
        const="network",
        choices=("network", "media"),
        metavar="BOOT",
        help="begin with servers that are off, and install them through emulated BMCs; "
        "BOOT is network (default) or media",
    )
    parser.add_argument(
        "--awkward",
        action="store_true",
        help="no serial port, a clock eight hours fast, no time server, an address in 10.0.3.0/24",
    )
    parser.add_argument(
        "--slow-medium",
        action="store_true",
        help="boot the ISO image's entry for slow media, which copies the image to RAM first",
    )
    parser.add_argument(
        "--without-zfs", action="store_true", help="build without OpenZFS, which is much faster"
    )
    parser.add_argument("--stack", metavar="FILE", help="the stack, as for build")
    parser.add_argument("--keep", action="store_true", help="leave the nodes running")
    return parser


def check_options(options: argparse.Namespace) -> None:
    """Raise SlipwayError if the options contradict each other."""
    if getattr(options, "bmc", None):
        names = ("netboot", "keep", "awkward", "slow_medium", "stack")
        if given := [name.replace("_", "-") for name in names if getattr(options, name)]:
            raise SlipwayError(f"--bmc does not work with --{given[0]}")
        if options.firmware == "bios":
            raise SlipwayError("--bmc needs UEFI", hint="Omit --firmware.")
    if options.netboot and getattr(options, "stack", None):
        raise SlipwayError("--netboot installs only the default stack", hint="Omit --stack.")
    if options.netboot and options.nodes == 1:
        raise SlipwayError("--netboot installs a cluster", hint="Add --nodes 3.")
    if options.netboot and options.keep:
        raise SlipwayError(
            "--keep does not work with --netboot, whose network is deleted when the command exits"
        )
    if getattr(options, "without_zfs", False) and options.layout.startswith(("zfs", "data-pools")):
        raise SlipwayError(f"the layout {options.layout} needs ZFS", hint="Omit --without-zfs.")
    if options.awkward and options.nodes > 1:
        raise SlipwayError("--awkward installs a single node", hint="Omit --nodes.")
    if getattr(options, "slow_medium", False) and (options.awkward or options.nodes > 1):
        raise SlipwayError(
            "--slow-medium installs a single node over its serial console",
            hint="Omit --nodes and --awkward.",
        )


def run_tryout(options: argparse.Namespace, built: Path | None = None) -> None:
    """Install the built image on emulated servers, and wait until they are ready.

    Args:
        built: The stack's output directory.
    """
    # These need libraries that `--help` must work without.
    from image.serve.paths import OUT
    from image.tryout.cluster import try_cluster
    from image.tryout.netboot_cluster import try_netboot_cluster
    from image.tryout.rack import try_rack
    from image.tryout.single_node import try_single_node

    firmware, keep = options.firmware, options.keep
    if getattr(options, "bmc", None):
        try_rack(options.nodes, firmware, options.bmc, folder=OUT / "try-bmc")
    elif options.netboot:
        try_netboot_cluster(options.nodes, firmware, folder=OUT / "try-netboot")
    elif options.nodes > 1:
        try_cluster(options.nodes, firmware, keep=keep, folder=OUT / "try-fleet", built=built)
    else:
        try_single_node(
            options.layout,
            firmware,
            keep=keep,
            folder=OUT / "try",
            awkward=options.awkward,
            slow_medium=getattr(options, "slow_medium", False),
            built=built,
        )
