"""Checks what members exchange, on a cluster whose nodes may run different releases."""

from __future__ import annotations

import json

from agent.core import ports
from image.tryout.wait import wait_until
from tests.cluster.members import Members
from tests.cluster.node import Node

OLD_PORTS = {ports.TEMPLATES, ports.OVERVIEW, ports.CSYNC2}
SECONDS = 300
COPIES, STORE = "var/lib/slipway/definitions", "var/lib/slipway/templates"
PYTHON = ["env", "PYTHONPATH=/usr/lib/slipway", "python3", "-c"]
# Each script gets its node's name, the other node's name and address, and a name for the file.
ARGUMENTS = "import os, sys; own, other, address, name = sys.argv[1:]\n"
BUNDLE = """
state = {firmware.VARIABLES: os.urandom(2 << 20)}
path = bundles.write_bundle(name, own, "uuid", bundles.BundleVersion(1, 1), state).path
"""
SEND = f"""
from agent.guest_model import firmware
from agent.ownership import bundles, firmware_transfer
{BUNDLE}
firmware_transfer.send_bundles(own, {{other: [path]}})
"""
OLD_SEND = f"""
from agent.cluster.network import csync2
from agent.definitions import bundles
from agent.definitions.guest_model import firmware
{BUNDLE}
csync2.send_files(own, [path], [other])
"""
READ = """
from agent.runtime.dispatch.member_downloads import MemberDownloader, format_store_url
print(MemberDownloader().read(format_store_url(other, name), 100).decode())
"""
OLD_READ = """
from urllib.request import urlopen
print(urlopen(f"http://{address}:2227/{name}", timeout=60).read().decode())
"""


def list_open_old_ports(node: Node) -> set[int]:
    rows = node.run(["ss", "-Hlnt"]).stdout.splitlines()
    return {int(row.split()[3].rpartition(":")[2]) for row in rows} & OLD_PORTS


def check_exchange(source: Node, target: Node, name: str) -> None:
    """`source` gets all reports and a file of the target's store, and sends it firmware state."""

    def has_all_reports() -> bool | None:
        # The exit status tells of problems, such as the paused upgrade.
        shown = source.run(["slipway", "overview", "--json"], check=False).stdout
        reports = json.loads(shown)["nodes"].values()
        return all(each["parts"] and not each["error"] for each in reports) or None

    wait_until(has_all_reports, SECONDS, "the reports of all members", where=source.name)
    is_old = not (source.root / "usr/lib/slipway/agent/ownership/firmware_transfer.py").exists()
    send, read = (OLD_SEND, OLD_READ) if is_old else (SEND, READ)
    arguments = [source.name, target.name, target.addresses[0], name]
    target.run(["sh", "-ec", f"echo offered >/{STORE}/{name}; chmod 644 /{STORE}/{name}"])
    assert source.run([*PYTHON, ARGUMENTS + read, *arguments]).stdout.strip() == "offered"
    source.run([*PYTHON, ARGUMENTS + send, *arguments])
    bundle = f"/{COPIES}/{name}@{source.name}.firmware"
    assert len({node.run(["sha256sum", bundle]).stdout for node in (source, target)}) == 1
    for node in (source, target):
        node.run(["rm", "-f", bundle, f"/{STORE}/{name}"])


def wait_until_old_ports_are_closed(members: Members) -> None:
    def is_closed(node: Node) -> bool:
        rules = node.run(["nft", "list", "table", "inet", "slipway_cluster"]).stdout
        return not list_open_old_ports(node) and str(ports.CSYNC2) not in rules

    wait_until(lambda: all(map(is_closed, members)) or None, SECONDS, "closed ports", where="all")
