"""`slipway ceph`: the replicated storage on the members' own disks."""

from __future__ import annotations

import argparse
import os

from agent.commands.calls import add_no_wait_option, call_operation
from agent.commands.parsers import Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.upgrade.operations import URL_SCHEMES, CephInstallRequest, install_ceph


def add_parser(commands: Subcommands) -> None:
    """Add `ceph` to the command line."""
    actions = add_command_group(
        commands,
        "ceph",
        "manage the replicated storage",
        "Manage the Ceph storage on the members' own disks.",
        "slipway ceph install",
    )
    parser = add_command(
        actions,
        "install",
        "install Ceph's packages on a node",
        "Install Ceph's packages on a node that was installed without Ceph disks.",
        "slipway ceph install --node node4",
        "slipway ceph install --from /dev/sr0",
    )
    parser.add_argument("--node", default="", help="name of the node; default: this node")
    parser.add_argument(
        "--from",
        dest="source",
        default="",
        metavar="SOURCE",
        help="URL of a release repository, or an ISO, drive or directory on that node; default: "
        "Debian's archive",
    )
    add_no_wait_option(parser)
    set_handler(parser, install_packages, report="Installed Ceph's packages.")


def install_packages(options: argparse.Namespace) -> int:
    """Install Ceph's packages."""
    source = options.source
    if source and not source.startswith(URL_SCHEMES):
        source = os.path.abspath(source)
    call_operation(options, install_ceph, CephInstallRequest(node=options.node, source=source))
    return 0
