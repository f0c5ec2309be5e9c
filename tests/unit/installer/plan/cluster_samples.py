"""Answer files for members of a cluster."""

from __future__ import annotations

from agent.node import config
from installer.plan.model import InstallationPlan
from tests.unit.installer.plan.network.machines import STATIC

TWO_LINKS = {
    **STATIC,
    "bridges": [{"name": "vmbr1", "ports": ["eno2"], "cidr": "10.9.0.1/24"}],
    "interface": "eno1",
}


def node_config(made: InstallationPlan) -> config.NodeConfig:
    (text,) = (file.content for file in made.files if file.path == str(config.PATH))
    return config.parse(text)
