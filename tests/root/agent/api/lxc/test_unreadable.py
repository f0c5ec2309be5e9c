"""Containers that Slipway cannot fully read, as the exporter and Ansible's inventory ask."""

import pytest

from agent.guest_model.lxc.model import LXC_DIR
from tests.root.agent.api.storages.conftest import node  # noqa: F401

pytestmark = pytest.mark.usefixtures("node")
LXC = "/nodes/node1/lxc"


@pytest.mark.parametrize(
    "name, line",
    [("Plain_1", "lxc.uts.name = Plain_1"), ("mail", "lxc.cgroup2.memory.max = 0x10000000")],
)
def test_a_container_is_listed_and_described(api, name, line):
    (LXC_DIR / name).mkdir(exist_ok=True)
    with (LXC_DIR / name / "config").open("a") as file:
        print(line, file=file)
    (path,) = (f"{LXC}/{row['vmid']}" for row in api.get(LXC).data if row["name"] == name)
    config = api.get(f"{path}/config").data
    assert config["hostname"] == name and "incomplete" in config["description"]
    assert api.get(f"{path}/status/current").data["status"] == "stopped"
    assert [row["name"] for row in api.get(f"{path}/snapshot").data] == ["current"]
    assert api.get(f"{path}/interfaces").data == []
    assert api.put(f"{path}/config", memory=64).status == 500
