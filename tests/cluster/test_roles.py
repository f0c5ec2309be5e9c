"""Roles on one node: who may look, who may run guests, who may do everything; by command and page.

What is forbidden is only asked for, with `sudo --list`, which answers as sudo would.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.cluster.cockpit import browsing
from tests.cluster.laboratory import Laboratory
from tests.cluster.members import define, domain
from tests.cluster.node import Node
from tests.cluster.person import add_account, cable, open_page
from tests.cluster.roles import FORBIDDEN, LOOK, OPERATE, allowed, may
from tests.cluster.tree import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

GROUPS = {
    "visitor": "users",
    "viewer": "slipway-viewers",
    "runner": "slipway-operators",
}
OTHERS = (
    "/usr/bin/virsh list",
    "/usr/sbin/pcs status",
    "/usr/bin/systemctl stop libvirtd",
    "/bin/sh -c id",
    "/usr/bin/python3 /usr/bin/slipway guest start machine web",
)


@pytest.fixture(scope="module")
def node(lab: Laboratory) -> Iterator[Node]:
    made = lab.machine(1)
    made.run(["systemctl", "enable", "--now", "libvirtd.service"])
    open_page(made)
    for name, groups in GROUPS.items():
        add_account(made, name, groups)
    add_account(made, "chief", "sudo")
    define(made, domain("web"))
    yield made


def test_who_may_do_what(node: Node) -> None:
    assert node.run(["visudo", "--check"]).status == 0
    assert may(node, "visitor", LOOK + OPERATE + FORBIDDEN) == set()
    assert may(node, "viewer", LOOK + OPERATE + FORBIDDEN) == set(LOOK)
    assert may(node, "runner", LOOK + OPERATE + FORBIDDEN) == {*LOOK, *OPERATE}
    for account in GROUPS:
        assert [line for line in OTHERS if allowed(node, account, line)] == []


def test_libvirt_lets_them_neither_look_nor_act(node: Node) -> None:
    """Who manages libvirt can read every file of the node as a disk."""
    for account in GROUPS:
        virsh = ["runuser", "-u", account, "--", "virsh", "--connect", "qemu:///system"]
        done = node.run([*virsh, "start", "web"], check=False)
        assert done.status != 0
        assert node.run([*virsh, "--readonly", "dumpxml", "web"], check=False).status != 0
    assert "shut off" in node.run(["virsh", "domstate", "web"]).stdout


def test_only_administrators_open_a_console(node: Node) -> None:
    """Here is no logind, so the test starts the unit that it starts for a login."""
    define(node, domain("shown", "<graphics type='vnc' port='5900'/>"))
    node.run(["virsh", "start", "shown"])
    opened = set()
    for account in (*GROUPS, "chief"):
        uid = node.run(["id", "-u", account]).stdout.strip()
        (node.root / "etc/systemd/system/user-runtime-dir@.service.d").mkdir(exist_ok=True)
        (node.root / "etc/systemd/system/user-runtime-dir@.service.d/lab.conf").write_text(
            "[Service]\nExecStart=\nExecStart=mkdir -p /run/user/%i\n"
        )
        node.run(["systemctl", "start", f"user-runtime-dir@{uid}.service"])
        greeting = [
            "runuser",
            "-u",
            account,
            "--",
            "bash",
            "-c",
            "head -c3 </dev/tcp/127.0.0.1/5900",
        ]
        if node.run(greeting, check=False).stdout == "RFB":
            opened.add(account)
    node.run(["virsh", "destroy", "shown"])
    node.run(["virsh", "undefine", "shown"])
    assert opened == {"chief"}


def test_an_operator_starts_and_stops(node: Node) -> None:
    sudo = ["runuser", "-u", "runner", "--", "sudo", "--non-interactive", "slipway"]
    node.run([*sudo, "guest", "start", "machine", "web"])
    assert "running" in node.run(["virsh", "domstate", "web"]).stdout
    node.run([*sudo, "guest", "stop", "--force", "web"])
    assert "shut off" in node.run(["virsh", "domstate", "web"]).stdout
    done = node.run([*sudo, "guest", "start", "machine", "nothing"], check=False)
    assert "the VM nothing does not exist" in done.stderr


@pytest.mark.parametrize(
    ("account", "administer", "role"),
    [
        ("viewer", False, "viewer"),
        ("runner", False, "operator"),
        ("chief", False, "administrator"),
        ("chief", True, "administrator"),
    ],
)
def test_the_page_offers_what_the_role_permits(
    lab: Laboratory, node: Node, account: str, administer: bool, role: str
) -> None:
    with cable(lab.switch), browsing(node.addresses[0], TOP / "out/cluster-page") as page:
        page.sign_in(account, administer=administer)
        page.go("guests")
        page.shows("vm-web", "stopped")
        assert page.run("return document.getElementById('page').dataset.role") == role
        may_operate = role in ("operator", "administrator")
        assert page.has("vm-web-start") is may_operate
        assert page.has("create") is (role == "administrator")
        if may_operate:
            page.act("vm-web", "start")
            page.shows("vm-web", "running")
            page.act("vm-web", "stop")
            page.submit(force=True)
            page.shows("vm-web", "stopped")
            assert "shut off" in node.run(["virsh", "domstate", "web"]).stdout
        page.screenshot(f"role-{account}-{role}")
        assert page.complaints() == []


def test_the_page_shows_nothing_without_a_role(lab: Laboratory, node: Node) -> None:
    with cable(lab.switch), browsing(node.addresses[0], TOP / "out/cluster-page") as page:
        page.sign_in("visitor", administer=False)
        page.shows("page", "You have no role")
        assert not page.has("vm-web") and not page.has("error")
        page.screenshot("role-visitor-none")
        assert page.complaints() == []
