"""A member keeps its name in the cluster, whatever its machine is called."""

from __future__ import annotations

import os
import socket
from pathlib import Path

import pytest

from agent.cluster.names import (
    check_addresses,
    check_node_name,
    describe_hostname_mismatch,
    local_node_name,
)
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError
from tests.unit.agent.own_node import own_folders


def test_a_member_that_was_renamed_is_the_same(tmp_path: Path) -> None:
    with own_folders(tmp_path, "node1"):
        assert local_node_name() == "node1" and describe_hostname_mismatch() == ""
        folder = ClusterStateDir()
        folder.write(folder.member, "node1", secret=False)
        socket.sethostname("web-server")
        assert local_node_name() == "node1"
        assert "hostnamectl hostname node1" in describe_hostname_mismatch()


def test_an_unprivileged_user_on_a_member_gets_the_host_name(tmp_path: Path) -> None:
    with own_folders(tmp_path, "node1"):
        folder = ClusterStateDir()
        folder.write(folder.member, "node1", secret=False)
        folder.root.chmod(0o700)
        os.seteuid(65534)
        try:
            assert local_node_name() == "node1"
        finally:
            os.seteuid(0)


@pytest.mark.parametrize(
    ("addresses", "words"),
    [
        ([], "1 to 8 addresses, not 0"),
        ([f"::{number}" for number in range(9)], "1 to 8 addresses, not 9"),
        (["::1", "0::1"], "given twice"),
        (["node1"], "'node1' does not appear to be"),
    ],
)
def test_what_are_no_addresses_of_a_node(addresses: list[str], words: str) -> None:
    with pytest.raises(SlipwayError, match=words):
        check_addresses(addresses)


def test_what_is_no_name_of_a_node() -> None:
    assert check_node_name("a-1") == "a-1"
    with pytest.raises(SlipwayError, match='"A" is not the name of a node'):
        check_node_name("A")
