"""A CIB in a file, on which Pacemaker's scheduler can be queried."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

import pytest

from agent.core.command_plan import Command
from agent.core.process import run
from agent.ha.model import parse_ha_groups, parse_ha_resources
from agent.ha.plan import HaClusterState
from agent.ha.transaction import AFTER
from tests.cluster.tree import CACHE, shared_tree

NODES = ("node1", "node2", "node3")
STATES = "".join(
    f'<node_state id="{number}" uname="{name}" in_ccm="1" crmd="1" join="member"'
    ' expected="member"/>'
    for number, name in enumerate(NODES, 1)
)
EMPTY = f"""\
<cib crm_feature_set="3.20.0" validate-with="pacemaker-4.0" epoch="1" num_updates="0"
 admin_epoch="0" have-quorum="1" dc-uuid="1"><configuration><crm_config>
<cluster_property_set id="cib-bootstrap-options">
<nvpair id="p1" name="have-watchdog" value="true"/>
<nvpair id="p2" name="stonith-watchdog-timeout" value="30"/></cluster_property_set></crm_config>
<nodes>{"".join(f'<node id="{n}" uname="{name}"/>' for n, name in enumerate(NODES, 1))}</nodes>
<resources/><constraints/></configuration><status>{STATES}</status></cib>
"""


@dataclass(frozen=True)
class Offline:
    """A node's tree with a CIB in a file."""

    root: Path

    @property
    def file(self) -> Path:
        return self.root / AFTER.relative_to("/")

    def situation(self) -> HaClusterState:
        """As `slipway ha` sees it on node1, with fencing on."""
        cib = ElementTree.parse(self.file).getroot()
        return HaClusterState(
            "node1",
            frozenset(NODES),
            groups=parse_ha_groups(cib),
            resources=parse_ha_resources(cib),
        )

    def do(self, commands: Sequence[Command]) -> None:
        """Do the changes of the CIB, and nothing else."""
        for each in commands:
            if each.argv[:2] == ("pcs", "-f"):
                run(["chroot", self.root, *each.argv])
            elif each.argv[0] == "cibadmin":
                run(
                    ["chroot", self.root, *each.argv],
                    input=each.input,
                    env={"CIB_file": str(AFTER)},
                )

    def remember(self, node: int, *texts: str) -> None:
        """Add elements to a node's state, by its number."""
        cib = ElementTree.parse(self.file)
        state = cib.find(f"status/node_state[@id='{node}']")
        assert state is not None
        state.extend(map(ElementTree.fromstring, texts))
        cib.write(self.file)

    def simulate(self, *events: str) -> str:
        """What Pacemaker would do, with its scores."""
        argv = ["crm_simulate", "--xml-file", str(AFTER), "--simulate", "--show-scores", *events]
        return run(["chroot", self.root, *argv]).stdout

    def place(self, resource: str, *events: str) -> str:
        """Where a resource would be, "" when nowhere."""
        revised = self.simulate(*events).rpartition("Revised Cluster Status")[2]
        found = re.search(rf"\* {resource}\s.*Started (\S+)", revised)
        return found[1] if found else ""


@pytest.fixture
def offline(tmp_path: Path) -> Iterator[Offline]:
    with shared_tree(CACHE.parent / "lab-scores") as lower:
        folders = [tmp_path / name for name in ("upper", "work", "root")]
        for folder in folders:
            folder.mkdir()
        upper, work, root = folders
        options = f"lowerdir={':'.join(map(str, lower))},upperdir={upper},workdir={work}"
        run(["mount", "-t", "overlay", "-o", options, "overlay", root])
        try:
            run(["mount", "-t", "proc", "proc", root / "proc"])
            made = Offline(root)
            made.file.parent.mkdir(parents=True)
            made.file.write_text(EMPTY)
            yield made
        finally:
            run(["umount", "--recursive", root])
