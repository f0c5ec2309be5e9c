"""A backup replaces an HA-managed guest, which stays so and keeps the disks that it lacks."""

import pytest

from image.tryout.wait import wait_until
from tests.cluster.api import form_guest_hosts, slipway
from tests.cluster.members import read_json, wait_for_ha, wait_for_owner

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
# The options that create each guest, and those that add a disk to it.
GUESTS = {
    "vm": ("--disk 8M --memory 128M --no-kvm --firmware uefi --node node1", "8M"),
    "container": ("--template debian/13 --disk 600M", "/srv 64M"),
}


@pytest.fixture(scope="module")
def members(lab):
    nodes = first, _, _ = form_guest_hosts(lab, ha=True)

    def is_closed():
        return "slipway-grant-" not in first.run(["cibadmin", "--query"]).stdout or None

    # Closing the kit replaces Corosync's key.
    wait_until(is_closed, 300, "the kit to be closed", where=first.name, interval=2)
    return nodes


@pytest.mark.parametrize(("kind", "name"), [("vm", "web"), ("container", "mail")])
def test_a_replaced_guest_can_fail_over(lab, members, kind, name):
    (first, second, _), (options, disk) = members, GUESTS[kind]
    slipway(first, f"{kind} create {name} --storage nas {options}")
    wait_for_owner(second, name, "node1")
    slipway(first, f"ha add {name} --max-restarts 3")
    slipway(first, f"{kind} start {name}")
    slipway(first, f"{kind} stop {name} --force")
    [home] = (x for x in members if x.name == find_owner(first, name))
    slipway(home, f"backup run {name} --to nas")
    slipway(home, f"{kind} disk add {name} {disk} --storage nas")
    [old, added] = list_volumes(lab, name)

    output = slipway(second, f"backup replace {name} --from nas --yes").stdout
    assert f"{old}\n" in output and "which the backup lacks" in output
    now = list_volumes(lab, name)
    assert len(now) == 2 and added in now and old not in now
    [row] = (each for each in read_json(first, "ha", "list")["guests"] if each["name"] == name)
    assert (row["wanted"], row["max_restarts"]) == ("stopped", 3)

    slipway(first, f"{kind} start {name}")
    slipway(first, f"{kind} migrate {name} node3")
    wait_for_ha(first, name, "node3")


def find_owner(node, name):
    return next(
        x["node"] for x in read_json(node, "guest", "numbers")["guests"] if x["name"] == name
    )


def list_volumes(lab, name):
    paths = (lab.folder / "nas").rglob(f"*{name}*")
    return sorted(path.name for path in paths if path.suffix in (".qcow2", ".raw"))
