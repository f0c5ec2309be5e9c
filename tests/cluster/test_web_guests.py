"""Daily work on guests in the web UI, in Chromium. The command line only checks the effects."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.cluster.api import form_guest_hosts
from tests.cluster.cockpit import Cockpit, browsing
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import owner, read_json, running, wait_for_ha, wait_for_owner
from tests.cluster.node import Node
from tests.cluster.person import add_account, cable, open_page
from tests.cluster.web_console import WebConsole, open_console
from tests.guest_image import build_guest_image
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# The browser is connected to node1, and the guests are on the other nodes.
GUEST_PASSWORD = "guest-s3cret"
CALL = """
const [operation, request] = arguments;
return import('./core/service.js').then(({ call }) => call(operation, request))
    .then(() => 'accepted', error => error.code);
"""


@pytest.fixture(scope="module")
def nodes(lab: Laboratory) -> Iterator[list[Node]]:
    members = form_guest_hosts(lab, ha=True)
    open_page(members[0])
    add_account(members[0], "admin1", "sudo")
    add_account(members[0], "tenant", "users")
    with cable(lab.switch):
        yield members


@pytest.fixture
def page(nodes: list[Node], request: pytest.FixtureRequest) -> Iterator[Cockpit]:
    with browsing(nodes[0].addresses[0], TOP / "out/cluster/web-guests") as opened:
        yield opened
        opened.screenshot(request.node.name)
        assert opened.complaints() == []


def ask(console: WebConsole, command: str) -> str:
    """Return the one line that a shell command prints. Its echo does not contain the marks."""
    console.enter(f"clear; echo \"<$({command})\"'>'end")
    console.expect(">end")
    answer = console.read().rpartition(">end")[0].rpartition("<")[2]
    console.enter("clear")
    console.page.wait(lambda: ">end" not in console.read(), "an empty console")
    return answer


def log_in(console: WebConsole, name: str, user: str) -> None:
    console.expect(f"{name} login:")
    console.enter(user)
    console.expect("Password:")
    console.enter(GUEST_PASSWORD)
    console.expect(f"{user}@{name}:")


def take_snapshot(page: Cockpit, guest: str, **values: bool) -> None:
    page.go(f"guests/{guest}/snapshots")
    page.click("snapshots-add")
    page.submit(snapshot="before", description="<b>plain</b>", **values)
    page.shows("snapshot-before", "<b>plain</b>")


def roll_back(page: Cockpit, guest: str) -> None:
    page.go(f"guests/{guest}/snapshots")
    page.act("snapshot-before", "rollback")
    page.shows("dialog", "will be lost")
    page.submit()


def back_up(page: Cockpit, guest: str, node: Node) -> None:
    page.go(f"guests/{guest}/backups")
    page.click("backups-add")
    page.submit(target="nas")
    page.shows("backups", "nas")
    assert guest.split("/")[1] in node.run(["slipway", "backup", "list", "--from", "nas"]).stdout


def migrate_and_enable_ha(page: Cockpit, guest: str, source: Node, target: Node) -> None:
    name = guest.split("/")[1]
    page.go(f"guests/{guest}")
    page.act(guest.replace("/", "-"), "migrate")
    page.submit(node=target.name)
    assert (name in running(source), name in running(target)) == (False, True)
    page.shows("status", target.name)
    page.go(f"guests/{guest}/ha")
    page.click("ha-add")
    page.submit()
    wait_for_ha(source, name, target.name)
    page.shows("ha", "running")


def delete(page: Cockpit, guest: str, nodes: list[Node], share: Path) -> None:
    name = guest.split("/")[1]

    def list_disks() -> list[Path]:
        return [*share.glob(f"{name}*.qcow2"), *share.glob(f"containers/container-{name}.*")]

    assert list_disks()
    page.act(guest.replace("/", "-"), "delete")
    page.submit(confirmation=name)
    page.shows("title", "Guests")
    wait_for_owner(nodes[0], name, "")
    assert not any(name in running(node) for node in nodes)
    assert name not in [each["name"] for each in read_json(nodes[0], "ha", "list")["guests"]]
    assert list_disks() == []
    assert name in nodes[0].run(["slipway", "backup", "list", "--from", "nas"]).stdout
    for node in nodes:
        assert GUEST_PASSWORD not in node.run(["slipway", "events"]).stdout


def test_the_life_of_a_container(page: Cockpit, nodes: list[Node], lab: Laboratory) -> None:
    guest, (_, second, third) = "container/mail", nodes

    def read_data(node: Node) -> str:
        return node.run(["slipway", "container", "exec", "mail", "--", "cat", "/data"]).stdout

    page.sign_in("admin1", administer=False)
    page.go("create/container")
    page.fill("create-container", name="mail", node=second.name, storage="nas", disk="1G")
    page.submit("create-container", password=GUEST_PASSWORD)
    page.shows("header", "running")
    assert "mail" in running(second)
    with open_console(page, guest) as console:
        console.expect("root@mail:")
        assert ask(console, "echo precious > /data; hostname") == "mail"
    take_snapshot(page, guest)
    with open_console(page, guest) as console:
        console.expect("root@mail:")
        assert ask(console, "echo damaged | tee /data") == "damaged"
    assert read_data(second) == "damaged\n"
    roll_back(page, guest)
    assert read_data(second) == "precious\n"
    back_up(page, guest, third)
    migrate_and_enable_ha(page, guest, second, third)
    assert read_data(third) == "precious\n"
    delete(page, guest, nodes, lab.folder / "nas")


def test_the_life_of_a_vm(page: Cockpit, nodes: list[Node], lab: Laboratory) -> None:
    guest, (first, second, third) = "vm/shop", nodes
    shutil.copy(build_guest_image(), first.root / "var/tmp/cloud.qcow2")
    first.run(["slipway", "image", "upload", "/var/tmp/cloud.qcow2", "--storage", "nas"])
    page.sign_in("admin1", administer=False)
    page.go("create/vm")
    page.fill("create-vm", name="shop", image="nas:cloud.qcow2", node=second.name, storage="nas")
    page.fill("create-vm", cores="1", memory="512M", disk="2G", addresses="10.0.2.50/24")
    page.submit("create-vm", user="admin1", password=GUEST_PASSWORD)
    page.shows("header", "running")
    assert "shop" in running(second)
    with open_console(page, guest, "serial", limit=1800) as console:
        log_in(console, "shop", "admin1")
        assert ask(console, "echo precious > data; sync; hostname") == "shop"
    take_snapshot(page, guest, memory=True)
    with open_console(page, guest, "serial") as console:
        assert ask(console, "echo damaged | tee data; sync") == "damaged"
    roll_back(page, guest)
    back_up(page, guest, third)
    migrate_and_enable_ha(page, guest, second, third)
    with open_console(page, guest, "serial") as console:
        console.wait_until_connected(third.name)
        # This reads the disk, and not the cache in the snapshot's RAM.
        assert ask(console, "dd if=data iflag=direct status=none") == "precious"
    delete(page, guest, nodes, lab.folder / "nas")


def test_a_pool_limited_user_sees_and_changes_only_the_pools_guests(
    page: Cockpit, nodes: list[Node]
) -> None:
    first, second, _ = nodes
    for words in (
        "pool create team",
        "acl grant administrator --user tenant --pool team",
        "vm create foreign --node node2 --disk 4M --memory 64M --no-kvm",
    ):
        first.run(["slipway", *words.split()])
    page.sign_in("tenant", administer=False)
    page.go("create/container")
    page.shows("create-container-input-pool", "team")
    page.submit("create-container", name="own", node=second.name, storage="local", start=False)
    page.click("notes-edit")
    page.submit(tags="mine", description="<i>text</i>")
    page.shows("notes", "<i>text</i>")
    assert read_json(first, "container", "show", "own")["metadata"]["tags"] == ["mine"]
    assert read_json(first, "pool", "list")["pools"][0]["guests"] == ["container/own"]
    assert "Firewall" not in page.text("page")

    page.go("guests")
    page.wait(lambda: page.has("container-own-menu"), "the user's guest in the table")
    assert "foreign" not in page.text("page")
    page.go("guests/vm/foreign")
    page.shows("page", "There is no VM foreign")
    for operation in ("vm.start", "vm.delete"):
        assert page.run(CALL, operation, {"name": "foreign"}) == "forbidden"
    assert owner(first, "foreign") == second.name and "foreign" not in running(second)

    page.go("guests/container/own")
    page.act("container-own", "delete")
    page.submit(confirmation="own")
    wait_for_owner(first, "own", "")
