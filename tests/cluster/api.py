"""Three members that serve the REST API to this host, and what the tests do with its clients."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest
import requests
from proxmoxer import ProxmoxAPI

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.guests import blank_host, start_bridge
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import NAS, start_hosts
from tests.cluster.node import Node
from tests.cluster.person import cable
from tests.places import TOP

# The nodes' certificates are self-signed, and proxmoxer never closes its connections.
CLIENT_WARNINGS = pytest.mark.filterwarnings(
    "ignore::urllib3.exceptions.InsecureRequestWarning", "ignore::ResourceWarning"
)
# A folder of the host stands in for the export.
DECLARED = 'kind = "nfs"\nserver = "nas.example.org"\nexport = "/guests"\n'
# The nodes share the host's few CPUs, so most requests get longer than the clients' default.
REQUEST_SECONDS, TASK_SECONDS = 60, 900


def form_guest_hosts(lab: Laboratory, *, ha: bool = False) -> list[Node]:
    """Three members with the shared storage `nas`, a bridge and the template for containers."""
    share = lab.folder / "nas"
    share.mkdir()
    nodes = [blank_host(lab, number, stores_limits=True) for number in (1, 2, 3)]
    for node in nodes:
        (node.root / NAS.lstrip("/")).mkdir(parents=True)
        run(["mount", "--bind", share, node.root / NAS.lstrip("/")])
        (node.root / "etc/slipway/storages").mkdir(exist_ok=True)
        (node.root / "etc/slipway/storages/nas.toml").write_text(DECLARED)
        node.boot()
    lab.form(nodes, lab.kit([1, 2, 3], ha=ha))
    start_hosts(nodes)
    for node in nodes:
        start_bridge(node)
        node.run(["virsh", "pool-define-as", "nas", "dir", "--target", NAS])
        node.run(["virsh", "pool-start", "nas"])
        node.run(["ssh-keygen", "-A"])
        node.run(["systemctl", "enable", "--now", "lxc.service", "ssh.service"])
    return nodes


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[list[Node]]:
    """Members that can run guests, and serve the API."""
    nodes = form_guest_hosts(lab)
    with cable(lab.switch):
        assert not any(map(is_serving, nodes))
        slipway(nodes[0], "api enable")
        for node in nodes:
            wait_until(lambda node=node: is_serving(node) or None, 300, "the API", where=node.name)
        yield nodes


def is_serving(node: Node) -> bool:
    url = f"https://{node.addresses[0]}:8006/api2/json/version"
    try:
        return requests.get(url, verify=False, timeout=REQUEST_SECONDS).status_code == 401
    except requests.RequestException:
        return False


def slipway(node: Node, line: str, *, user: str = "root", check: bool = True, timeout=TASK_SECONDS):
    argv = ["runuser", "-u", user, "--", "env", "-C", "/"] if user != "root" else []
    return node.run([*argv, "slipway", *line.split()], check=check, timeout=timeout)


def create_token(node: Node, name: str, user: str = "root", role: str = "administrator") -> dict:
    """Return a new token as the arguments of `connect`."""
    line = slipway(node, f"api token create {name} --user {user} --role {role}").stdout.strip()
    return {"user": f"{user}@pam", "token_name": name, "token_value": line.partition("=")[2]}


def connect(node: Node, timeout: float = REQUEST_SECONDS, **credentials: Any) -> ProxmoxAPI:
    return ProxmoxAPI(node.addresses[0], verify_ssl=False, timeout=timeout, **credentials)


def finish(api: ProxmoxAPI, upid: str) -> None:
    """Wait until a task has succeeded."""
    node = upid.split(":")[1]
    task = api.nodes(node).tasks(upid)
    status = wait_until(
        lambda: task.status.get().get("exitstatus"), TASK_SECONDS, upid, where=node, interval=1
    )
    assert status == "OK", (status, task.log.get())


def list_guests(api: ProxmoxAPI) -> dict[int, tuple[str, str]]:
    """Return each guest's node and status by VMID."""
    return {x["vmid"]: (x["node"], x["status"]) for x in api.cluster.resources.get(type="vm")}


def read_example(page: str, language: str, replacements: dict[str, str], number: int = 0) -> str:
    """Return an example of a client's page in the manual, adapted to the test's cluster."""
    text = (TOP / "docs/api-clients" / page).read_text()
    example = re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)[number]
    for old, new in replacements.items():
        assert old in example, old
        example = example.replace(old, new)
    return example
