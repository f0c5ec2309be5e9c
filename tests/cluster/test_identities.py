"""Guests keep their settings through an upgrade, and through their life afterwards."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from proxmoxer import ResourceException

from agent.core.process import run
from agent.lifecycle.upgrade.releases import REPOSITORY
from image.tryout.wait import wait_until
from tests.cluster.api import (
    CLIENT_WARNINGS,
    connect,
    create_token,
    finish,
    form_guest_hosts,
    is_serving,
    slipway,
)
from tests.cluster.laboratory import laboratory
from tests.cluster.members import define, domain, read_json, wait_for_owner
from tests.cluster.person import cable
from tests.cluster.released import released_layer
from tests.cluster.upgrades import FIXED, publish_build, start_agent, wait_for_steps

pytestmark = [pytest.mark.lab, pytest.mark.matrix, CLIENT_WARNINGS]
SECONDS, CLONES = 300, 10
NEW_VM = "--memory 128M --no-kvm --node node1"
# The commands that give a guest every kind of setting.
EQUIP = """pool add shop {0}
acl grant viewer --user nobody --guest {0}
firewall rule add accept --guest {0} --protocol tcp --ports 22
backup job create of-{0} {0} --to /srv --on *-02-29
backup run {0} --to /srv
maintenance rule {0} stop"""


@pytest.fixture(scope="module")
def lab():
    with laboratory("identi", released=released_layer()) as made:
        yield made


@pytest.fixture(scope="module")
def upgraded(lab, tmp_path_factory):
    """Return the members, and the settings that each guest had before the upgrade."""
    members = first, second, _ = form_guest_hosts(lab, ha=True)
    # Closing the kit replaces Corosync's key.
    wait_for(first, lambda: "slipway-grant-" not in read_cib(first), "the kit to be closed")
    builds = tmp_path_factory.mktemp("builds")
    slipway(first, f"vm create web --disk 8M --storage nas --number 300 {NEW_VM}")
    slipway(first, "container create mail --template debian/13 --number 301")
    slipway(first, "pool create shop")
    for name in ("web", "mail"):
        wait_for_owner(second, name, "node1")
        for line in EQUIP.format(name).splitlines():
            slipway(first, line)
    slipway(first, "ha add web --max-restarts 3")
    slipway(first, "vm stop web --force")
    slipway(first, "backup job create typo wbe --to /srv --on *-02-29")
    before = {name: read_settings(first, name) for name in ("web", "mail")}
    publish_build(builds, 1)
    for node in members:
        node.run(["virsh", "pool-autostart", "nas"])
        start_agent(node, [builds / f"build1/{FIXED}_1_all.deb"])
    run(["cp", "--recursive", builds / REPOSITORY, second.root / "srv"])
    slipway(second, f"upgrade start --from /srv/{REPOSITORY} --accept space")
    wait_for_steps(members, ["done", "done", "done"])
    return members, before


def read_cib(node):
    return node.run(["cibadmin", "--query"]).stdout


def read_settings(node, name):
    def name_of(reference):
        return reference.split("/")[1]

    config = node.run(["python3", "-c", TO_JSON], input=slipway(node, "config export").stdout)
    found = json.loads(config.stdout)
    access, records = found["access"], read_cib(node)
    status = [x for x in read_json(node, "backup", "status")["guests"] if x["guest"] == name]
    numbers = read_json(node, "guest", "numbers")["guests"]
    managed = [x for x in read_json(node, "ha", "list")["guests"] if x["name"] == name]
    return {
        "numbers": [x["number"] for x in numbers if x["name"] == name],
        "pool": name in map(name_of, access["pools"]["shop"].get("guests", ())),
        "roles": [x["role"] for x in access.get("grants", ()) if name_of(x["guest"]) == name],
        "firewall": found.get("firewall", {}).get("guest", {}).get(name),
        "jobs": [x for x, job in found["backup-jobs"].items() if name in job.get("guests", ())],
        "backed up": [x["age"] is not None for x in status],
        "rule": any(f"slipway-rule-{kind}-{name}-text" in records for kind in ("vm", "container")),
        "ha": [(x["wanted"], x.get("max_restarts")) for x in managed],
    }


TO_JSON = "import json, sys, tomllib; print(json.dumps(tomllib.load(sys.stdin.buffer)))"


def wait_for(node, condition, what):
    wait_until(lambda: condition() or None, SECONDS, what, where=node.name, interval=2)


def test_each_setting_is_still_its_guests_after_the_upgrade(upgraded):
    (first, *_), before = upgraded
    assert all(before["web"].values()) and before["mail"]["backed up"] == [True]
    assert {name: read_settings(first, name) for name in before} == before
    alert = "the backup schedule typo names guests that do not exist: wbe"
    wait_for(first, lambda: alert in slipway(first, "problems", check=False).stdout, "the alert")


@pytest.mark.parametrize(("kind", "name"), [("vm", "web"), ("container", "mail")])
def test_the_settings_follow_a_rename_and_a_replacement_and_end_with_the_guest(
    upgraded, kind, name
):
    (first, second, _), before = upgraded
    for line in (f"{kind} rename {name} new", "backup replace new --from /srv"):
        slipway(second, line)
        assert read_settings(first, "new") == before[name], line
        assert not any(read_settings(first, name).values()), line
    slipway(second, f"{kind} delete new")
    assert not any(read_settings(first, "new").values())
    slipway(first, f"backup restore {name} --from /srv")
    restored = read_settings(first, name)
    assert [key for key in restored if restored[key]] == [
        "numbers",
        "firewall",
        "jobs",
        "backed up",
    ]


def test_the_firewall_follows_a_vm_that_virsh_renames(upgraded):
    (first, second, _), _ = upgraded
    define(second, domain("old"))
    wait_for_owner(first, "old", "node2")
    slipway(first, "firewall guest old")
    slipway(second, "reconcile run identities")
    second.run(["virsh", "domrename", "old", "young"])

    def has_followed():
        return {"old", "young"} & read_json(first, "firewall", "show")["settings"][
            "guest"
        ].keys() == {"young"}

    wait_for(second, has_followed, "the firewall to follow")


def test_parallel_clones_get_their_own_vmids(lab, upgraded):
    members, _ = upgraded
    for line in (
        f"vm create base --disk 1G --number 900 {NEW_VM}",
        "vm template base",
        "api enable",
    ):
        slipway(members[0], line)
    token = create_token(members[0], "clones")

    def clone(index):
        """Like Terraform's providers, it repeats a request whose VMID another has taken."""
        api = connect(members[index % len(members)], **token)
        while True:
            vmid = int(api.cluster.nextid.get())
            try:
                upid = api.nodes("node1").qemu(900).clone.post(newid=vmid, name="same", full=1)
            except ResourceException as error:
                assert "already exists" in str(error)
            else:
                finish(api, upid)
                return vmid

    with cable(lab.switch), ThreadPoolExecutor(CLONES) as pool:
        for node in members:
            wait_for(node, lambda node=node: is_serving(node), "the API")
        vmids = set(pool.map(clone, range(CLONES)))
        rows = connect(members[1], **token).cluster.resources.get(type="vm")
    assert len(vmids) == CLONES and {x["vmid"] for x in rows if x["name"] == "same"} == vmids
