"""The creation of a container from a backup."""

import pytest

from tests.root.agent.api.storages.conftest import LOCAL, MAIL, list_ids, node  # noqa: F401

pytestmark = pytest.mark.usefixtures("node")
LXC = "/nodes/node1/lxc"


def test_a_backup_is_restored_with_new_settings(api):
    api.finish(api.post("/nodes/node1/vzdump", vmid=MAIL, storage="local"))
    (archive,) = list_ids(api, content="backup")
    values = {"vmid": 200, "ostemplate": archive, "restore": 1, "unprivileged": 1}
    assert list(api.post(LXC, values, net0="name=eth0").errors) == ["net0"]
    assert "already exists" in api.post(LXC, values, vmid=MAIL).message
    api.finish(api.post(LXC, values, hostname="post", storage="local", memory=128))
    config = api.get(f"{LXC}/200/config").data
    assert (config["hostname"], config["memory"]) == ("post", 128)
    assert (LOCAL / "container-post/letter").read_text() == "Dear reader"
    assert config["rootfs"].partition(",")[0] in list_ids(api, vmid=200)
