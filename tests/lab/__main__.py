"""`python3 -m tests.lab try`: see tests.lab.tryout, tryout_fleet and tryout_netboot."""

from __future__ import annotations

import argparse
import sys
from typing import get_args

from agent.core.errors import SlipwayError
from tests.lab import iso
from tests.lab.layouts import LAYOUTS
from tests.lab.spec import FirmwareName
from tests.lab.tryout import tryout
from tests.lab.tryout_fleet import tryout_fleet
from tests.lab.tryout_netboot import tryout_netboot


def make_parser() -> argparse.ArgumentParser:
    """The whole command line."""
    parser = argparse.ArgumentParser(prog="python3 -m tests.lab", description="QEMU laboratory")
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    trying = commands.add_parser("try", help="install the built ISO on a blank machine")
    trying.add_argument("--layout", choices=LAYOUTS, default="lvm-ext4", help="how disks are used")
    trying.add_argument(
        "--firmware", choices=get_args(FirmwareName), default="uefi", help="how the machine starts"
    )
    trying.add_argument(
        "--nodes",
        type=int,
        default=1,
        choices=range(1, 9),
        metavar="N",
        help="with 2 to 8: so many machines that become one cluster (layout lvm-ext4)",
    )
    trying.add_argument(
        "--netboot", action="store_true", help="over the network, from a site file of ten lines"
    )
    trying.add_argument(
        "--awkward",
        action="store_true",
        help="no serial port, a clock eight hours fast, no time server, an address in 10.0.3.0/24",
    )
    trying.add_argument("--keep", action="store_true", help="leave the node running")
    return parser


def main() -> int:
    """Run the command line; 0 when the node became ready, 1 when it did not."""
    parser = make_parser()
    chosen = parser.parse_args()
    if chosen.netboot and (chosen.keep or chosen.nodes == 1):
        parser.error("--netboot is for 2 to 8 nodes, whose network ends with the command")
    if chosen.awkward and chosen.nodes > 1:
        parser.error("--awkward is for one node")
    try:
        if chosen.netboot:
            tryout_netboot(chosen.nodes, chosen.firmware, folder=iso.OUT / "try-netboot")
            return 0
        if chosen.nodes > 1:
            folder = iso.OUT / "try-fleet"
            tryout_fleet(chosen.nodes, chosen.firmware, keep=chosen.keep, folder=folder)
            return 0
        folder = iso.OUT / "try"
        tryout(
            chosen.layout, chosen.firmware, keep=chosen.keep, folder=folder, awkward=chosen.awkward
        )
    except SlipwayError as error:
        print(error, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
