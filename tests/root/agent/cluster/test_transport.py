"""What a node needs for other members to reach it."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster import transport, units
from agent.cluster.network import libvirt, tunnel
from agent.cluster.pacemaker import pcs
from agent.cluster.trust.state_dir import ClusterStateDir
from tests.unit.agent.own_node import ACTIVE, install, own_folders

SERVING = (tunnel.UNIT, units.ENDPOINT)


def test_a_member_that_was_removed_serves_with_its_new_certificate(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its programs have read the old one, and their configuration is the same as before."""
    monkeypatch.setattr(libvirt, "reload_certificates", lambda _: None)
    monkeypatch.setattr(pcs, "add_pcsd_token", lambda _: None)
    ran: list[list[str]] = []
    monkeypatch.setattr(units, "start_transport_units", lambda *_: ran.append(running()))
    with own_folders(tmp_path):
        install("systemctl")
        folder, addresses = ClusterStateDir(), ("192.0.2.2",)
        tunnel.configure(addresses, folder)
        ACTIVE.mkdir()
        for _ in range(2):
            for unit in SERVING:
                (ACTIVE / unit).touch()
            transport.start_tunnel_and_pcsd(folder, addresses, None)  # type: ignore[arg-type]
    assert ran == [[], sorted(SERVING)]


def running() -> list[str]:
    return sorted(path.name for path in ACTIVE.iterdir())
