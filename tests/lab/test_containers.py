"""Containers on an LVM thin pool, on ZFS and on btrfs; templates from the medium and a server."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from image.tryout.answers import make_answer
from image.tryout.install import LOGIN_TIMEOUT, install_node, make_node_spec, wait_until_ready
from image.tryout.layouts import LAYOUTS
from image.tryout.qemu_command import Accelerator
from image.tryout.ssh import SshKeyPair
from image.tryout.wait import wait_until
from tests.lab.conftest import RunningNode, empty_folder
from tests.lab.container_life import lives
from tests.lab.containers import COMMAND_LIMIT, LIMITS, TEMPLATE, Containers
from tests.lab.host import InstalledHost
from tests.lab.nodes import with_guests
from tests.unit.agent.guests.templates.server import serving
from tests.unit.installer.answers.servers import make_certificate

pytestmark = pytest.mark.lab

# Where a machine finds this host's loopback address.
HOST = "10.0.2.2"
# By the pools of the layout "data-pools"; the first is where guests live by default.
STORAGES = {"lvm-thin": "", "zfs": "tank", "btrfs": "bulk"}


def test_the_mediums_template_is_there(node: RunningNode) -> None:
    """Nothing was fetched: it came with the installation."""
    assert TEMPLATE in node.ssh.output("slipway", "template", "list")


def test_the_manual_and_completion(node: RunningNode) -> None:
    assert "slipway container create" in node.ssh.output("man", "slipway-container")
    said = node.ssh.run(["man", "--warnings", "slipway"]).stderr
    assert said == ""
    script = "source /usr/share/bash-completion/completions/slipway && complete -p slipway"
    assert "_python_argcomplete" in node.ssh.output("bash", "-c", script)


@pytest.fixture(scope="module")
def host(built_iso: Path, accelerator: Accelerator, key: SshKeyPair) -> Iterator[InstalledHost]:
    """Installed with an answer that wants a template from this host, and one that nobody has."""
    logs = empty_folder("containers")
    layout = LAYOUTS["data-pools"]
    certificate = logs / "server.pem"
    # The node's time is slower.
    make_certificate(certificate, HOST, ("-not_before", "20200101000000Z", "-days", "2"))
    with serving(certificate) as server:
        content = b"a template" * 100_000
        server.content["t/tiny/1/amd64.tar.gz"] = content
        digest = hashlib.sha256(content).hexdigest()
        server.content["t/SHA256SUMS"] = f"{digest}  tiny/1/amd64.tar.gz\n".encode()
        url = server.address.replace("localhost", HOST)
        own = {"kind": "directory", "ca": Path(f"{certificate}.crt").read_text()}
        sources = [
            {"name": "gone", "url": f"https://{HOST}:1/", **own},
            {"name": "own", "url": f"{url}/t", **own},
        ]
        wanted = make_answer(layout, key.public)
        names = [TEMPLATE, "tiny/1/amd64", "missing/1/amd64"]
        wanted["templates"] = {"fetch": names, "sources": sources}
        spec = with_guests(replace(make_node_spec("containers", "bios", layout), write_cache=True))
        node, _ = install_node(spec, wanted, built_iso, key, accelerator, logs)
        with node.boot(logs / "boot-1") as machine:
            wait_until_ready(machine)
            node.ssh.wait_until_up(LOGIN_TIMEOUT)
            host = InstalledHost(
                ssh=node.ssh,
                web_address=node.web_address,
                layout="data-pools",
                logs=logs,
                node=node,
                machine=machine,
            )
            yield host
            host.switch_off()


@pytest.mark.matrix
def test_templates_of_the_answer(host: InstalledHost) -> None:
    """The one is fetched, the other does not keep the node from being ready, and is named."""
    ssh = host.ssh

    def fetched() -> str | None:
        listed = ssh.output("slipway", "template", "list")
        return listed if "tiny/1/amd64" in listed else None

    assert TEMPLATE in wait_until(fetched, 300, "the template", where="node", interval=2)
    reached = json.loads(ssh.output("slipway", "status", "--json"))
    assert reached["ready"] is True
    assert "missing/1/amd64" in reached["steps"]["templates"]["reason"]
    said = ssh.run(["slipway", "template", "download", "missing/1/amd64"], check=False, limit=300)
    assert said.status == 1
    assert "gone: " in said.stderr and "own: has no such template" in said.stderr


@pytest.mark.matrix
@pytest.mark.parametrize("kind", STORAGES)
def test_containers_on_every_storage(host: InstalledHost, kind: str) -> None:
    lives(host, kind, STORAGES[kind])


@pytest.mark.matrix
def test_containers_survive_a_power_cut(host: InstalledHost) -> None:
    """Those that were set to start with the node do; the other does not."""
    for kind, storage in STORAGES.items():
        Containers(host.ssh, storage).create(kind, *LIMITS, "--start-at-boot")
    containers = Containers(host.ssh)
    containers.create("idle", *LIMITS)
    for name in (*STORAGES, "idle"):
        containers.slipway("start", name)
        assert containers.inside(name, "hostname").stdout.strip() == name
    host.run("sync", limit=COMMAND_LIMIT)
    host.cut_power()
    for name in STORAGES:
        assert containers.wait_for_address(name)
    assert containers.named("idle")["state"] == "STOPPED"
