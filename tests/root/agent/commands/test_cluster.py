"""A node that is alone begins a cluster; one that has a cluster does not."""

from __future__ import annotations

from ipaddress import ip_interface
from pathlib import Path

import pytest

from agent.__main__ import make_parser
from agent.cluster import create
from agent.cluster.create import ClusterSpec
from agent.cluster.network import links
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.commands import cluster
from agent.core.errors import SlipwayError
from agent.node import config
from tests.unit.agent.commands.samples import SETTINGS
from tests.unit.agent.own_node import own_folders


def test_a_node_that_is_alone_or_was_removed_begins_a_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    made: list[ClusterSpec] = []
    options = make_parser("cluster").parse_args(["cluster", "create", "lab"])
    monkeypatch.setattr(create, "create_cluster", lambda new, *_, **__: made.append(new))
    monkeypatch.setattr(cluster, "_print", lambda _: 0)
    addresses = {"vmbr0": [ip_interface("192.0.2.1/24")]}
    monkeypatch.setattr(links, "read_local_addresses", lambda: addresses)
    with own_folders(tmp_path):
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        assert options.function(options) == 0
        folder = ClusterStateDir()
        for path in (folder.member, folder.certificate, folder.authority):
            folder.write(path, "node1")
        # It was removed from another one.
        assert options.function(options) == 0
        assert not folder.certificate.exists()
        folder.write(folder.member, "node1")
        corosync_conf.PATH.write_text("a cluster")
        with pytest.raises(SlipwayError, match="belongs to a cluster already"):
            options.function(options)
    assert made == [ClusterSpec("lab", "node1", ("192.0.2.1",))] * 2
