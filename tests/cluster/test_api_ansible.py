"""Ansible and the Prometheus exporter from PyPI against three members."""

from __future__ import annotations

import json
import re
import socket
import subprocess
from contextlib import suppress

import pytest
import requests

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.api import (
    CLIENT_WARNINGS,
    connect,
    create_token,
    list_guests,
    members,
    read_example,
)
from tests.cluster.members import running
from tests.places import DATA
from tests.pypi import install_from_pypi

__all__ = ["members"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix, CLIENT_WARNINGS]

CLIENTS = ("ansible", "proxmoxer", "requests", "requests_toolbelt", "prometheus-pve-exporter")
PLAYBOOK = DATA / "api/vm.yml"
VM, CONTAINER = 400, 201
SECONDS = 1800


@pytest.fixture(scope="module")
def venv(tmp_path_factory):
    """A virtual environment with the newest clients."""
    return install_from_pypi(tmp_path_factory.mktemp("clients"), CLIENTS)


@pytest.fixture(scope="module")
def token(members):
    return create_token(members[0], "ansible")


@pytest.fixture(scope="module")
def ansible(venv, members, token):
    """A function that runs one of Ansible's programs, and returns its output."""
    environment = {
        "ANSIBLE_HOME": str(venv / "home"),
        "ANSIBLE_REMOTE_TEMP": str(venv / "remote"),
        "ANSIBLE_NOCOLOR": "1",
        "PROXMOX_HOST": members[0].addresses[0],
        "PROXMOX_TOKEN_SECRET": token["token_value"],
    }

    def run_program(program, *arguments):
        argv = [venv / f"bin/ansible-{program}", *arguments]
        done = run(argv, env=environment, input="", check=False, timeout=SECONDS)
        assert done.status == 0, done.stdout + done.stderr
        return done.stdout

    return run_program


def count_changes(output):
    return int(re.search(r" changed=(\d+) ", output)[1])


def test_the_playbook_of_the_manual_creates_a_container_once(ansible, members, tmp_path):
    changes = {
        "node1.example.org": members[0].addresses[0],
        "validate_certs: true": "validate_certs: false",
    }
    (tmp_path / "wiki.yml").write_text(read_example("ansible.md", "yaml", changes))
    assert count_changes(ansible("playbook", tmp_path / "wiki.yml")) == 2
    assert running(members[0]) == ["wiki"]
    assert count_changes(ansible("playbook", tmp_path / "wiki.yml")) == 0


def test_a_playbook_creates_a_vm_once(ansible, members, tmp_path):
    image = tmp_path / "blank.qcow2"
    run(["qemu-img", "create", "-q", "-f", "qcow2", image, "64M"])
    creation = (PLAYBOOK, "--tags", "create", "--extra-vars", f"image={image}")
    assert count_changes(ansible("playbook", *creation)) == 4
    assert running(members[1]) == ["ledger"]
    assert count_changes(ansible("playbook", *creation)) == 0


def test_the_inventory_of_the_manual(ansible, members, tmp_path):
    changes = {"node1.example.org:8006": f"{members[2].addresses[0]}:8006\nvalidate_certs: false"}
    source = tmp_path / "cluster.proxmox.yml"
    source.write_text(read_example("ansible.md", "yaml", changes, 1))
    inventory = json.loads(ansible("inventory", "-i", source, "--list"))
    assert sorted(inventory["proxmox_all_running"]["hosts"]) == ["ledger", "wiki"]
    assert sorted(inventory["proxmox_nodes"]["hosts"]) == ["node1", "node2", "node3"]
    assert inventory["tag_docs"]["hosts"] == ["wiki"]
    assert inventory["_meta"]["hostvars"]["ledger"]["proxmox_vmid"] == VM


def test_the_exporter_needs_only_a_viewer(venv, members):
    viewer = create_token(members[0], "metrics", role="viewer")
    environment = {"PVE_USER": viewer["user"], "PVE_TOKEN_NAME": viewer["token_name"]}
    environment |= {"PVE_TOKEN_VALUE": viewer["token_value"], "PVE_VERIFY_SSL": "false"}
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"

    def scrape():
        query = {"target": f"{members[1].addresses[0]}:8006", "cluster": 1, "node": 1}
        with suppress(requests.ConnectionError):
            return requests.get(f"http://{address}/pve", query, timeout=120).text
        return None

    argv = [venv / "bin/pve_exporter", "--web.listen-address", address]
    with subprocess.Popen(argv, env=environment, cwd=venv) as exporter:
        try:
            metrics = wait_until(scrape, 120, "the exporter", where=address)
        finally:
            exporter.terminate()
    for name in (f"qemu/{VM}", f"lxc/{CONTAINER}", "node/node3", "storage/node2/local"):
        assert f'pve_up{{id="{name}"}} 1.0' in metrics.splitlines()
    assert f'pve_onboot_status{{id="qemu/{VM}"' in metrics


def test_a_playbook_changes_migrates_and_deletes_the_vm(ansible, members, token):
    ansible("playbook", PLAYBOOK, "--tags", "change")
    assert running(members[2]) == ["ledger"]
    assert count_changes(ansible("playbook", PLAYBOOK, "--tags", "delete")) == 1
    assert count_changes(ansible("playbook", PLAYBOOK, "--tags", "delete")) == 0
    assert list(list_guests(connect(members[1], **token))) == [CONTAINER]
