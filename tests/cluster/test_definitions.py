"""Definitions of guests reach every member, and only a current one starts. With real libvirt.

Guests are machines without disks, which QEMU emulates.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from image.tryout.wait import wait_until
from tests.cluster.conftest import quorum_kept
from tests.cluster.laboratory import Laboratory, record, wait_online
from tests.cluster.members import Members, define, domain, paused, three_members, wait_for_owner
from tests.cluster.node import Node

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

COPY = "/var/lib/slipway/definitions/vm-web.xml"
CONTAINER = """lxc.include = /usr/share/lxc/config/common.conf
lxc.uts.name = mail
lxc.rootfs.path = dir:/srv
"""
# Definitions are looked at every two minutes at least.
SYNCED_SECONDS = 300.0
# On a busy node, the quorum may be lost between the queries of the status and of the records.
FREEZE_STATUS = """crm_mon --output-as=xml --one-shot >/root/status
printf '#!/bin/sh\\ncat /root/status' | install /dev/stdin /root/crm_mon
mount --bind /root/crm_mon /usr/sbin/crm_mon"""


def uuid_of(node: Node, name: str = "web") -> str:
    return node.run(["virsh", "domuuid", name]).stdout.strip()


def copy_at(node: Node) -> str:
    """The node's copy of the machine `web`, empty when there is none."""
    path = node.root / COPY.lstrip("/")
    return path.read_text() if path.exists() else ""


def guests(node: Node) -> dict[str, Any]:
    """What `slipway cluster status` says of guests."""
    said = node.run(["slipway", "cluster", "status", "--json"], check=False).stdout
    found: dict[str, Any] = json.loads(said)["guests"]
    return found


def wait_for_copies(nodes: tuple[Node, ...], text: str) -> None:
    """Wait until every node has a copy with this text, and takes it for current."""
    for node in nodes:

        def there(node: Node = node) -> bool | None:
            return (text in copy_at(node) and not guests(node)["stale"]) or None

        wait_until(there, SYNCED_SECONDS, f"a copy with {text}", where=node.name)


@pytest.fixture(scope="module")
def members(lab: Laboratory) -> Iterator[Members]:
    """Three members with libvirt, where libvirt starts with the node."""
    made = three_members(lab)
    for node in made:
        node.run(["systemctl", "enable", "--now", "libvirtd.service"])
    yield made


def test_a_definition_reaches_every_member(members: Members) -> None:
    first = members[0]
    begin = time.monotonic()
    define(first, domain("web"))
    wait_for_copies(members, "<memory unit='KiB'>65536</memory>")
    record(test="guest defined", seconds=time.monotonic() - begin)
    begin = time.monotonic()
    define(first, domain("web", mebibytes=72, uuid=uuid_of(first)))
    wait_for_copies(members, "<memory unit='KiB'>73728</memory>")
    record(test="guest changed", seconds=time.monotonic() - begin)
    for node in members:
        assert (node.root / COPY.lstrip("/")).stat().st_mode & 0o777 == 0o600
        problems = dict.fromkeys(("stale", "elsewhere", "missing", "oversized"), [])
        assert guests(node) == {"known": 1, **problems}
    first.run(["virsh", "start", "web"])
    first.run(["virsh", "destroy", "web"])


def test_a_password_is_in_the_copies_but_not_in_the_cib(members):
    define(members[0], domain("locked", "<graphics type='vnc' passwd='hunter77'/>"))
    copy = members[2].root / "var/lib/slipway/definitions/vm-locked.xml"
    wait_until(lambda: copy.exists() or None, SYNCED_SECONDS, "a copy", where="node3")
    cib = members[2].run(["cibadmin", "--query"]).stdout
    assert "hunter77" in copy.read_text() and "hunter77" not in cib
    assert "slipway-guest-vm-locked" in cib and "slipway-guest-vm-locked__" not in cib
    members[0].run(["virsh", "undefine", "locked"])
    wait_until(lambda: not copy.exists() or None, SYNCED_SECONDS, "no copy", where="node3")


def test_what_passes_between_members_is_encrypted_and_needs_a_certificate(
    lab: Laboratory, members: Members
) -> None:
    stranger = lab.machine(9)
    place = f"{members[0].addresses[0]}:2224"
    # With TLS 1.3 the server refuses after the client's handshake: its answer is waited for.
    argv = ["openssl", "s_client", "-connect", place, "-brief", "-nocommands", "-ign_eof"]
    # The firewall drops what a stranger sends, so only a member's address reaches the server.
    assert stranger.run(["timeout", "3", *argv], input="CONFIG\n", check=False).status == 124
    # Any other account's connection is redirected into the tunnel, which has a certificate.
    argv = ["runuser", "-u", "stunnel4", "--", *argv]
    said = members[1].run(argv, input="CONFIG\n", check=False, timeout=30)
    assert "OK (" not in said.stdout
    assert "certificate required" in said.stderr, said.stderr
    stranger.remove()
    del lab.nodes[9]


def test_the_same_name_on_another_member_does_not_start(
    members: Members,
) -> None:
    second = members[1]
    define(second, domain("web", mebibytes=80))
    done = second.run(["virsh", "start", "web"], check=False)
    assert done.status != 0 and "vm web belongs to node1" in done.stderr, done.stderr
    what = "the conflict to be named"
    wait_until(lambda: guests(second)["elsewhere"] or None, SYNCED_SECONDS, what, where=second.name)
    assert "<memory unit='KiB'>73728</memory>" in copy_at(second)
    second.run(["virsh", "undefine", "web"])


def test_a_stale_copy_does_not_start_and_is_refreshed(members: Members) -> None:
    """node1, where the machine belongs, is off, and node3 has an earlier definition."""
    first, second, third = members
    resource = ["pcs", "resource", "create", "web", "ocf:heartbeat:VirtualDomain"]
    # Pacemaker itself starts nothing here, as fencing is off: virsh create is what its agent runs.
    first.run([*resource, f"config={COPY}", "hypervisor=qemu:///system", "--disabled"])
    earlier = copy_at(third)
    define(first, domain("web", mebibytes=88, uuid=uuid_of(first)))
    wait_for_copies(members, "<memory unit='KiB'>90112</memory>")
    with quorum_kept(second):
        first.power_off()
        wait_online(second, {"node2", "node3"})
        with paused(third, "guests"):
            third.run(["tee", COPY], input=earlier)
            assert not guests(third)["stale"], "the store has the definition"
            done = third.run(["virsh", "create", COPY], check=False)
            assert done.status != 0 and "vm web on node3 is stale" in done.stderr, done.stderr
            assert "<memory unit='KiB'>90112</memory>" in copy_at(third)
        third.run(["tee", COPY], input=earlier)
        wait_for_copies((third,), "<memory unit='KiB'>90112</memory>")
        second.run(["virsh", "create", COPY])
        wait_for_owner(second, "web", "node2")
        third.run(["virsh", "create", COPY])
        third.run(["virsh", "destroy", "web"])


def test_the_old_owner_returns_and_does_not_start_it(members: Members) -> None:
    first, second, third = members
    first.boot()
    wait_online(second, {node.name for node in members})
    done = first.run(["virsh", "start", "web"], check=False)
    # The synchronization may have undefined it already.
    assert done.status != 0 and re.search("web belongs to node|failed to get domain", done.stderr)
    listing, what = ["virsh", "list", "--all", "--name"], "the HA-managed VM to be undefined"
    wait_until(
        lambda: "web" not in first.run(listing).stdout or None,
        SYNCED_SECONDS,
        what,
        where=first.name,
    )
    assert list((first.root / "var/lib/slipway/earlier-definitions").glob("web.*"))
    assert not guests(first)["elsewhere"]


def test_a_machine_that_starts_with_the_node_starts_once_there_is_quorum(
    lab: Laboratory, members: Members
) -> None:
    second = members[1]
    define(second, domain("early"))
    second.run(["virsh", "autostart", "early"])
    copy = members[0].root / "var/lib/slipway/definitions/vm-early.xml"
    what = "a copy of the machine"
    wait_until(lambda: copy.exists() or None, SYNCED_SECONDS, what, where=members[0].name)
    second.power_off()
    wait_online(members[0], {"node1", "node3"})
    lab.switch.cut(second.number, connected=False)
    second.boot()

    def refused() -> bool | None:
        argv = ["journalctl", "-u", "libvirtd", "--no-pager", "--grep", "vm early does not start"]
        return "in no cluster with quorum" in second.run(argv, check=False).stdout or None

    wait_until(refused, 120, "the start to be refused", where=second.name)
    assert "early" not in running(second)
    lab.switch.cut(second.number, connected=True)
    begin = time.monotonic()
    what = "the machine to start"
    wait_until(lambda: "early" in running(second) or None, 300, what, where=second.name)
    record(test="guest started once there is quorum", seconds=time.monotonic() - begin)


def running(node: Node) -> list[str]:
    """The machines that run on a node."""
    return node.run(["virsh", "list", "--name"]).stdout.split()


def test_a_machine_that_is_undefined_leaves_no_copies(members: Members) -> None:
    second = members[1]
    second.run(["virsh", "destroy", "early"])
    second.run(["virsh", "undefine", "early"])
    for node in members:
        path = node.root / "var/lib/slipway/definitions/vm-early.xml"

        def gone(path: Path = path) -> bool | None:
            return not path.exists() or None

        wait_until(gone, SYNCED_SECONDS, "its copy to go", where=node.name)


def test_a_deletion_that_a_partition_has_reverted_is_repeated(lab, members):
    first, second, _ = members
    define(second, domain("lost"))
    wait_for_owner(first, "lost", second.name)
    second.run(["sh", "-ec", FREEZE_STATUS])
    lab.switch.cut(second.number, connected=False)
    second.run(["virsh", "undefine", "lost"])
    # The first deletes the claim before Corosync has noticed the cut, and the second finds none.
    for _ in range(2):
        second.run(["slipway", "guest", "sync"], check=False)
    second.run(["umount", "--lazy", "/usr/sbin/crm_mon"])
    assert 'name="slipway-guest-vm-lost"' not in second.run(["cibadmin", "--query"]).stdout
    # After a write, the majority's CIB replaces the minority's.
    define(first, domain("later"))
    wait_for_owner(first, "later", first.name)
    lab.switch.cut(second.number, connected=True)
    wait_for_owner(first, "lost", "")


def test_a_container_does_not_start_from_a_copy(members: Members) -> None:
    """LXC keeps the reason for its log."""
    first, _, third = members
    folder = first.root / "var/lib/lxc/mail"
    folder.mkdir(parents=True)
    (folder / "config").write_text(CONTAINER)
    name = "var/lib/slipway/definitions/container-mail.conf"
    what = "a copy of the container's definition"
    wait_until(lambda: (third.root / name).exists() or None, SYNCED_SECONDS, what, where=third.name)
    log = ["--logfile", "/dev/stdout", "--logpriority", "DEBUG"]
    done = third.run(["lxc-start", "--name", "mail", "--rcfile", f"/{name}", *log], check=False)
    assert done.status != 0 and "container mail belongs to node1" in done.stdout, done.stdout
