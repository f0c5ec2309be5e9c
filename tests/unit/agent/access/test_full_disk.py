"""Grants follow the cluster on a member that cannot save its copy of them."""

import errno

from agent.access.rights import read_rights
from agent.access.section import SECTION
from agent.cluster import local_store
from agent.configuration import paths
from agent.configuration.sync import synchronize
from agent.core.caller import Role
from agent.core.files import write_atomically
from tests.unit.agent.access.conftest import grant


def test_a_role_is_lowered_on_a_full_disk(members, node, accounts, monkeypatch):
    def write(path, text):
        if path.is_relative_to(paths.STATE):
            raise OSError(errno.ENOSPC, "No space left on device")
        write_atomically(path, text)

    olga = accounts("olga")
    assert read_rights().role_for_pool(olga, "shop") == Role.OPERATOR
    with monkeypatch.context() as full:
        full.setattr(local_store, "write_atomically", write)
        grant("viewer", users=["olga"], pool="shop")
        assert "No space" in synchronize([SECTION]).errors[0]
        assert read_rights().role_for_pool(olga, "shop") == Role.VIEWER
    grant("operator", users=["olga"], pool="shop")
    assert read_rights().role_for_pool(olga, "shop") == Role.OPERATOR
