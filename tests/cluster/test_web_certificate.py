"""Cockpit serves the certificate that `slipway certificate` installs, or obtains from pebble."""

from __future__ import annotations

import hashlib
import json
import ssl

import pytest

from tests.acme_server import acme_server, make_certificate
from tests.cluster.person import cable, open_page

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.fixture(scope="module")
def node(lab):
    made = lab.machine(1)
    open_page(made)
    with cable(lab.switch):
        yield made


def slipway(node, line):
    return node.run(["slipway", "certificate", *line.split()], timeout=300).stdout


def read_served(node):
    """Return the certificate that `show` describes, after comparing it with the one on the port."""
    pem = ssl.get_server_certificate((node.addresses[0], 9090), timeout=120)
    shown = json.loads(slipway(node, "show --json"))["certificate"]
    assert (
        shown["sha256"] == hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).digest().hex(":").upper()
    )
    return shown


def test_install_and_remove(node):
    self_signed = read_served(node)
    _, key = make_certificate(node.root / "root", "site")
    slipway(node, "install /root/site.crt --key /root/site.key")
    assert read_served(node)["names"][0] == "site.example.org"
    logs = node.run(["sh", "-c", "journalctl --no-pager; slipway events"]).stdout
    assert "certificate install" in logs and key.read_text().splitlines()[1] not in logs
    slipway(node, "remove")
    assert read_served(node) == self_signed


def test_acme_and_its_timer(lab, node, tmp_path):
    own = lab.switch.address(254, 0)
    with acme_server(tmp_path, 80, address=own, client=node.addresses[0]) as server:
        (node.root / "root/ca.pem").write_text(server.ca.read_text())
        options = f"--directory {server.directory} --ca /root/ca.pem --accept-terms"
        slipway(node, f"acme node1.example.org {options}")
        first = read_served(node)
        assert first["names"] == ["node1.example.org"]
        node.run(["systemctl", "is-active", "slipway-acme.timer"])
        node.run(["systemctl", "start", "slipway-acme.service"])
        assert read_served(node) == first
        node.run(["rm", "/etc/cockpit/ws-certs.d/50-slipway.cert"])
        node.run(["systemctl", "start", "slipway-acme.service"], timeout=300)
        second = read_served(node)
        assert second["names"] == first["names"] and second["sha256"] != first["sha256"]
    slipway(node, "remove")
    assert node.run(["systemctl", "is-enabled", "slipway-acme.timer"], check=False).status
