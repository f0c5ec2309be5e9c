"""The site file of `./build.sh try --nodes 3 --netboot`, without the machines."""

from __future__ import annotations

from pathlib import Path

import pytest

from image.serve.load_site import load_site
from image.serve.site_check import find_site_problems
from image.tryout.netboot_cluster import make_node_address, make_site_file
from image.tryout.netboot_server import read_machine_install_states, run_netboot_server
from image.tryout.segment import enter_test_network_namespace
from tests.credentials import SSH_KEY
from tests.serve.process import make_site


def test_it_has_ten_lines_at_most_and_no_mistake(tmp_path: Path) -> None:
    text = make_site_file(3, SSH_KEY)
    assert len(text.splitlines()) <= 10
    (tmp_path / "site.toml").write_text(text)
    loaded = load_site(tmp_path / "site.toml")
    assert find_site_problems(loaded) == ()
    (group,) = loaded.site.groups
    assert {name: str(at) for name, at in group.nodes.items()} == {
        f"node{number + 1}": make_node_address(number) for number in range(3)
    }


@pytest.mark.lab
def test_the_server_runs_on_the_segment_and_lists_no_server_yet(tmp_path: Path) -> None:
    make_site(tmp_path, "")
    text = f'server.netboot = "{tmp_path / "netboot"}"\n{make_site_file(3, SSH_KEY)}'
    with enter_test_network_namespace([]):
        with run_netboot_server(tmp_path / "server", text) as log:
            assert read_machine_install_states() == []
        assert "Traceback" not in log.read_text()
