"""A container on shared storage goes through its whole lifecycle, commanded from another node."""

from __future__ import annotations

import pytest

from agent.core.process import run
from tests.cluster.guests import Shell, blank_host, start_bridge
from tests.cluster.members import start_hosts
from tests.lab.container_sequence import Sequence

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

NAS = "var/lib/slipway/storages/nas"
# A folder of the host stands in for the export.
DECLARED = 'kind = "nfs"\nserver = "nas.example.org"\nexport = "/guests"\n'


def test_the_whole_lifecycle(lab):
    nas = lab.folder / "nas"
    nas.mkdir()
    for number in (1, 2, 3):
        node = blank_host(lab, number)
        (node.root / NAS).mkdir(parents=True)
        run(["mount", "--bind", nas, node.root / NAS])
        (node.root / "etc/slipway/storages").mkdir(exist_ok=True)
        (node.root / "etc/slipway/storages/nas.toml").write_text(DECLARED)
        node.boot()
    members = list(lab.nodes.values())
    lab.form(members, lab.kit(lab.nodes, ha=True))
    start_hosts(members)
    for node in members:
        start_bridge(node)
        node.run(["ssh-keygen", "-A"])
        node.run(["systemctl", "enable", "--now", "lxc.service", "ssh.service"])
    Sequence({node.name: Shell(node) for node in members}, "nas", limits=False).run()
