"""A computer with every kind of guest stops as planned, and no guest loses a write.

Three nodes with a watchdog, a pool of ZFS and a server of NFS. The tests are steps.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from agent.node.storage import MOUNTS
from agent.ownership.keys import definition_copy_path
from image.tryout.cluster import SETTLE_TIMEOUT, make_cluster_ready_predicate
from image.tryout.fleet import FAILURE_PATTERN, JOIN_TIMEOUT, EmulatedMember
from image.tryout.install import AGENT_MILESTONES, LOGIN_TIMEOUT, wait_for_milestones
from tests.lab import storage_servers as servers
from tests.lab import writers
from tests.lab.conftest import empty_folder
from tests.lab.nodes import request_reboot
from tests.lab.stack import install_again

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

Members = tuple[EmulatedMember, ...]
# Machines: under HA with a shared disk, and with a local one.
LIVE = ("web", "db")
# Containers with a replica: under HA, and outside of it.
REPLICATED = ("wiki", "files")
# A machine with the rule `stop`, and a container without a replica.
STAYING = ("card", "mail")
ALL = (*LIVE, *REPLICATED, *STAYING)


@pytest.fixture(scope="module")
def nas(members: Members) -> Iterator[Path]:
    """What the NFS server exports. The server ends with these tests, the nodes do not."""
    with servers.nfs(empty_folder("planned-stop"), members[0].installed.spec.dilation) as files:
        yield files
        slipway(members[0], "ha", "remove", "web")
        (holder,) = (each for each in members if "web" in writers.running(each.ssh))
        holder.ssh.run(["virsh", "destroy web; undefine web"])
        forgotten = f"while [ -e {definition_copy_path('vm-web')} ]; do sleep 1; done"
        for member in members:
            member.ssh.run(["sh", "-c", forgotten], limit=JOIN_TIMEOUT)
            slipway(member, "storage", "delete", "nas")


def slipway(member: EmulatedMember, *words: str) -> str:
    return member.ssh.run(["slipway", *words], limit=JOIN_TIMEOUT).stdout


def wait_running(members: Members, *names: str) -> None:
    """Wait until these run there, and no others."""

    def there() -> bool | None:
        found = [name for member in members for name in writers.running(member.ssh)]
        return sorted(found) == sorted(names) or None

    members[0].until(there, JOIN_TIMEOUT, f"{names} to run")


def restart(member: EmulatedMember) -> None:
    limit = JOIN_TIMEOUT * member.machine.spec.slowness
    request_reboot(member.machine, member.ssh)
    # The firmware comes without this line when the watchdog has reset it.
    member.machine.serial.wait_for("reboot: Restarting system", limit, "its end", unless="BdsDxe")


def wait_until_ready(member: EmulatedMember) -> None:
    wait_for_milestones(
        member.machine.serial, AGENT_MILESTONES, FAILURE_PATTERN, member.machine.spec.slowness
    )
    member.ssh.wait_until_up(LOGIN_TIMEOUT)


def all_are_home(members: Members, *, stops: int) -> None:
    """Machines that can move were never down; a replicated container starts there, and back."""
    wait_running(members[:1], *ALL)
    found = writers.starts([member.ssh for member in members], *ALL)
    assert found == [1, 1, *[1 + 2 * stops] * 2, *[1 + stops] * 2]


def test_machines(members: Members, nas: Path) -> None:
    first = members[0]
    first.wait_for(
        make_cluster_ready_predicate(len(members)), SETTLE_TIMEOUT, "a whole cluster with HA"
    )
    share = ("--server", servers.ADDRESS, "--export", servers.EXPORT, "--version", "4.2")
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda one: slipway(one, "storage", "create", "nfs", "nas", *share), members))
    writers.make_disk(nas / "web.img")
    for name, disk in (("web", writers.in_file(f"{MOUNTS}/nas/web.img")), ("db", ""), ("card", "")):
        writers.define_machine(first.ssh, name, disk)
        first.ssh.run(["virsh", "start", name], limit=JOIN_TIMEOUT)


def test_containers(members: Members) -> None:
    first = members[0]
    for name in (*REPLICATED, "mail"):
        writers.create_container(first.ssh, name, *(("--storage", "tank") * (name in REPLICATED)))
        slipway(first, "container", "start", name)
    first.ssh.run(["systemctl", "start", "slipway-guests.service"], limit=JOIN_TIMEOUT)


def test_replicas(members: Members) -> None:
    first, _, third = members
    for name in REPLICATED:
        slipway(first, "replicate", "create", name, "node2", "--every", "1h")

    def replicated() -> bool | None:
        jobs = json.loads(slipway(third, "replicate", "list", "--json"))["jobs"]
        assert not any(job["error"] for job in jobs), jobs
        return {job["guest"] for job in jobs if job["last"]} == set(REPLICATED) or None

    third.until(replicated, JOIN_TIMEOUT, "the first replicas")


def test_ha(members: Members) -> None:
    first = members[0]
    slipway(first, "ha", "group", "create", "pair", "node1=100", "node2=100", "--restricted")
    slipway(first, "ha", "add", "wiki", "--group", "pair")
    slipway(first, "ha", "add", "web")
    slipway(first, "maintenance", "rule", "card", "stop")
    all_are_home(members, stops=0)


def test_maintenance_empties_it(members: Members) -> None:
    assert "node1 is drained" in slipway(members[2], "maintenance", "on", "node1")
    assert writers.running(members[0].ssh, check=True) == []
    wait_running(members[1:], *LIVE, *REPLICATED)


def test_it_stays_empty_over_a_restart(members: Members) -> None:
    first = members[0]
    restart(first)
    wait_until_ready(first)
    assert writers.running(first.ssh, check=True) == []


def test_its_guests_come_back(members: Members) -> None:
    slipway(members[2], "maintenance", "off", "node1")
    all_are_home(members, stops=1)


def test_a_plain_reboot_does_the_same(members: Members) -> None:
    restart(members[0])
    wait_running(members[1:], *LIVE, *REPLICATED)
    wait_until_ready(members[0])
    all_are_home(members, stops=2)


def test_the_stack_is_installed_again_below_its_guests(members: Members) -> None:
    """Pacemaker restarts, and its guests leave in order; all others run on."""
    install_again(members[0].ssh)
    members[2].wait_for(
        make_cluster_ready_predicate(len(members)), JOIN_TIMEOUT, "all members to be online"
    )
    assert writers.starts([member.ssh for member in members], *ALL) == [1, 1, 6, 5, 3, 3]
