"""A pool's administrator manages containers through the real operations."""

import pytest

from agent.access.rights import pool_of, read_rights
from agent.core.caller import Caller, Role
from agent.core.errors import SlipwayError
from agent.guest_model.lxc.model import LXC_DIR
from agent.guests.container import renaming
from tests.root.agent.guests.disks_in_memory import STORAGES, new_node
from tests.unit.agent.access.calls import call
from tests.unit.agent.access.conftest import create_pool, grant

ROOT = Caller("root", Role.ADMINISTRATOR)
ANN = Caller("ann", Role.ANYONE, scoped_role=Role.ADMINISTRATOR, grantees=("user:ann",))


@pytest.fixture(autouse=True)
def node(node_in_memory):
    new_node(STORAGES["zfs"])
    create_pool("shop")
    grant("administrator", users=["ann"], pool="shop")


def create(caller, name, **values):
    call(caller, "container.create", name=name, template="debian", **values)


def list_granted():
    return [each.guest for each in read_rights().config.grants if each.guest]


def test_the_pool_and_the_grants_follow_a_container_and_end_with_it(monkeypatch):
    create(ANN, "web", pool="shop", dry_run=True)
    assert pool_of("container-web") == ""
    create(ANN, "web", pool="shop")
    grant("viewer", users=["vic"], guest="web")
    call(ANN, "container.clone", name="web", new="copy", pool="shop")
    # The disks in memory cannot be renamed.
    monkeypatch.setattr(renaming, "plan_rename", lambda container, new: [])
    call(ANN, "container.rename", name="web", new="shop")
    assert list_granted() == ["container/shop"]
    assert read_rights().config.pools["shop"].guests == ("container/copy", "container/shop")
    grant("viewer", users=["vic"], guest="copy")
    call(ANN, "container.remove", name="copy")
    assert list_granted() == ["container/shop"] and pool_of("container-copy") == ""


def test_a_name_that_is_in_use_gives_and_takes_no_permission():
    create(ROOT, "mail")
    grant("viewer", users=["vic"], guest="mail")
    create(ANN, "web", pool="shop")
    for name, values in (
        ("create", {"name": "mail", "template": "debian", "pool": "shop"}),
        ("clone", {"name": "web", "new": "mail", "pool": "shop"}),
        ("rename", {"name": "web", "new": "mail"}),
    ):
        with pytest.raises(SlipwayError, match="already exists"):
            call(ANN, f"container.{name}", **values)
    assert pool_of("container-mail") == "" and list_granted() == ["container/mail"]


def test_a_new_container_does_not_inherit_from_one_that_was_deleted_outside_slipway():
    create(ANN, "web", pool="shop")
    new_node(STORAGES["zfs"])
    create(ROOT, "web")
    with pytest.raises(SlipwayError, match="lacks the role"):
        call(ANN, "container.show", name="web")


def test_an_operator_clones_only_a_template_without_access_to_the_node():
    create(ROOT, "base")
    grant("operator", users=["ann"], guest="base")
    clone = {"name": "base", "new": "web", "pool": "shop"}
    with pytest.raises(SlipwayError, match="not a template"):
        call(ANN, "container.clone", **clone)
    call(ROOT, "container.template", name="base")
    call(ANN, "container.clone", **clone)
    with (LXC_DIR / "base/config").open("a") as file:
        file.write("lxc.mount.entry = /srv srv none bind,create=dir 0 0\n")
    with pytest.raises(SlipwayError, match="cloning a guest that has the mount"):
        call(ANN, "container.clone", **clone | {"new": "other"})


def test_a_pool_that_does_not_exist_prevents_the_creation():
    with pytest.raises(SlipwayError, match="the pool other does not exist"):
        create(ROOT, "web", pool="other")
    assert not (LXC_DIR / "web").exists()
