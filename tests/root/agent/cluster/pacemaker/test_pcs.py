"""What pcsd says of the members, and when it does not answer; all else is in the laboratory."""

from __future__ import annotations

import socket
from pathlib import Path

import pytest

from agent.cluster.pacemaker import corosync_conf, pcs
from agent.cluster.pacemaker.pcs import Pcsd, PcsError
from agent.core import ports
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.own_node import install, own_folders, stand_in


def test_a_question_that_is_never_answered_ends(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(pcs, "QUESTION_SECONDS", 0.2)
    path = tmp_path / "pcsd.socket"
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(path))
        silent.listen()
        with pytest.raises(PcsError, match="pcsd does not answer: timed out"):
            Pcsd(path).members()


def test_a_cluster_grows_and_shrinks(tmp_path: Path) -> None:
    server = pcsd.Pcsd(tmp_path / "pcsd")
    own = Pcsd(tmp_path / "pcsd")
    with pcsd.serving(server):
        own.know_host("node1", "192.0.2.1", "first")
        assert server.places == {"node1": [{"addr": "192.0.2.1", "port": ports.PCSD}]}
        own.set_up("lab", "node1", ["192.0.2.1", "198.51.100.1"])
        with pytest.raises(PcsError, match="^cluster.add_nodes: Host 'node2' is not known to pcs$"):
            own.add_node("node2", ["192.0.2.2", "198.51.100.2"])
        own.know_host("node2", "192.0.2.2", "second")
        own.add_node("node2", ["192.0.2.2", "198.51.100.2"])
        server.device = "192.0.2.9"
        found = own.configured()
        assert found.members == {
            "node1": ("192.0.2.1", "198.51.100.1"),
            "node2": ("192.0.2.2", "198.51.100.2"),
        }
        assert found.device == "192.0.2.9"
        own.remove_node("node2")
        assert set(own.members()) == {"node1"}
        own.forget_host("node1")
        assert server.tokens == {}
    assert server.tasks["cluster.setup"] == {
        "cluster_name": "lab",
        "nodes": [{"name": "node1", "addrs": ["192.0.2.1", "198.51.100.1"]}],
        "totem_options": {"miss_count_const": "1", "token_coefficient": "125"},
        # Nobody can set these while the cluster runs.
        "quorum_options": {"auto_tie_breaker": "1", "wait_for_all": "1"},
        "enable": True,
    }
    # What is left of an addition that was cut off gives way.
    assert server.tasks["cluster.add_nodes"]["force_flags"] == ["FORCE"]
    assert "FORCE" in server.tasks["cluster.remove_nodes"]["force_flags"]
    # Each node may take as long as it takes to start a cluster.
    for task in ("cluster.setup", "cluster.add_nodes"):
        assert server.options[task] == {"request_timeout": pcs.REQUEST_SECONDS}
    # One that is off can be removed.
    assert "SKIP_OFFLINE_NODES" in server.tasks["cluster.remove_nodes"]["force_flags"]


def test_a_pcsd_that_refuses(tmp_path: Path) -> None:
    with pcsd.serving(pcsd.Pcsd(tmp_path / "pcsd")):
        with pytest.raises(PcsError, match="/elsewhere: pcsd answered 404"):
            Pcsd(tmp_path / "pcsd")._post("/elsewhere", "", "text/plain")


def test_only_the_newest_token_opens_pcsd(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        install("pcs")
        accepted = Path("/etc/slipway/accepted-tokens")
        old, new = pcs.new_token(), pcs.new_token()
        assert len(set(old)) > 20 and old != new and (old + new).isalnum()
        pcs.add_pcsd_token(old)
        pcs.add_pcsd_token(new)
        assert accepted.read_text().split() == [old, new]
        pcs.replace_all_pcsd_tokens(new)
        assert accepted.read_text().split() == [new]


def test_without_pcsd(tmp_path: Path) -> None:
    with pytest.raises(PcsError, match="pcsd does not answer"):
        Pcsd(tmp_path / "pcsd.socket").members()


def test_sbd_is_set_up_with_all_that_pcs_requires(tmp_path: Path) -> None:
    """And without its look at the watchdog, which can reset a machine."""
    server = pcsd.Pcsd(tmp_path / "pcsd")
    with pcsd.serving(server):
        Pcsd(tmp_path / "pcsd").enable_sbd(10)
    assert server.tasks["sbd.enable_sbd"] == {
        "default_watchdog": None,
        "watchdog_dict": {},
        "sbd_options": {"SBD_WATCHDOG_TIMEOUT": "10"},
        "no_watchdog_validation": True,
    }


def test_what_only_the_command_can_do(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        # A token comes in a file: all users see arguments.
        stand_in("pcs", 'echo "$1 $2 $3 $4 $5" ${6:+$(base64 "$6")} | xargs >>/var/tmp/ran')
        pcs.authenticate_local_pcs("node1", "192.0.2.1", "abcd")
        pcs.standby_node("node1")
        pcs.unstandby_node("node1")
        pcs.destroy_local_cluster()
        pcs.distribute_corosync_conf()
        # An administrator's own value stays.
        corosync_conf.PATH.write_text("totem {\n\tmiss_count_const: 2\n}\n")
        pcs.renew_corosync_key()
        assert Path("/var/tmp/ran").read_text().splitlines() == [
            "host auth node1 addr=192.0.2.1 --token abcd",
            "node standby node1",
            "node unstandby node1",
            "cluster destroy",
            "cluster sync corosync",
            "cluster authkey corosync",
        ]


def test_an_older_cluster_gets_the_option_before_the_key(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        update = '[ $2 != config ] || sed -i "1a ${5%=*}: ${5#*=}" "$7"'
        stand_in(
            "pcs", f'echo $2 $(grep -c "const: 1" {corosync_conf.PATH}) >>/var/tmp/ran; {update}'
        )
        corosync_conf.PATH.write_text("totem {\n# miss_count_const: 5\n}\n")
        pcs.renew_corosync_key()
        pcs.renew_corosync_key()
        ran = Path("/var/tmp/ran").read_text().splitlines()
        assert ran == ["config 0", "sync 1", "authkey 1", "authkey 1"]
