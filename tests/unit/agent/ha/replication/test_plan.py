"""Disks are replicated: jobs, what they run, their timers, and everything that is refused."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.core.command_plan import format_plan
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model.disk_locations import VmDisk, list_vm_disks
from agent.ha.replication import plan
from agent.ha.replication.plan import GuestDisks, HaPlacement, ReplicationClusterState
from agent.ownership.keys import OwnershipClaim
from agent.ownership.replication_records import ReplicationJob
from tests.unit.agent.guest_model.samples import CONTAINER, STORAGES, VMS

OWN = OwnershipClaim("node1", ("1" * 64,))
WEB = GuestDisks("vm-web", OWN, ("rpool/guests/web", "rpool/guests/data"))
HERE = ReplicationClusterState("node1", frozenset({"node1", "node2", "node3"}))
JOB = ReplicationJob(900, ("node1", "node2", "node3"))


def refusal(
    what: GuestDisks, *nodes: str, every: int = 900, cluster: ReplicationClusterState = HERE
) -> str:
    with pytest.raises(SlipwayError) as error:
        plan.plan_job(what, nodes, every, cluster)
    return str(error.value)


def test_a_job_names_all_members_that_keep_the_disks() -> None:
    job = plan.plan_job(WEB, ("node3", "node2", "node1"), 900, HERE)
    assert job == JOB and str(job) == "900:node1,node2,node3"
    assert job.targets("node1") == ("node2", "node3")
    assert job.targets("node2") == ("node1", "node3")


def test_disks_that_cannot_be_replicated() -> None:
    found = plan.classify_vm_disks(
        "vm-web",
        OWN,
        (
            VmDisk("vda", "/dev/zvol/rpool/guests/web", shared=False, dataset="rpool/guests/web"),
            VmDisk("vdb", "/var/lib/libvirt/images/web.qcow2", shared=False),
            VmDisk("vdc", "/var/lib/slipway/storages/nas/x.qcow2", shared=True),
            VmDisk("sda", "/srv/debian.iso", shared=False, disk=False),
        ),
    )
    assert found.datasets == ("rpool/guests/web",)
    assert "not on ZFS: vdb (/var/lib/libvirt/images/web.qcow2)" in refusal(found, "node2")
    assert "nothing to replicate" in refusal(replace(WEB, datasets=()), "node2")
    assert "unsupported name" in refusal(replace(WEB, datasets=("rpool/a b",)), "node2")


def test_jobs_that_cannot_work() -> None:
    assert "vm web belongs to node2" in refusal(
        replace(WEB, claim=OwnershipClaim("node2", ("1" * 64,))), "node3"
    )
    assert "not a member of the cluster: node7, node8, node9" in refusal(
        WEB, "node9", "node2", "node7", "node8"
    )
    assert "a replica must be on another node" in refusal(WEB, "node1")
    assert "interval is one minute" in refusal(WEB, "node2", every=30)
    assert "nor replicated" in refusal(replace(WEB, key="vm-a_20b"), "node2")


def test_what_ha_needs_stays() -> None:
    needing = replace(HERE, jobs={"vm-web": JOB}, needed={"vm-web": frozenset({"node1", "node3"})})
    assert "may start on node3 from a replica" in refusal(WEB, "node2", cluster=needing)
    plan.plan_job(WEB, ("node3",), 900, needing)
    with pytest.raises(SlipwayError, match="is HA-managed and may start on node3"):
        plan.require_removable_job("vm-web", needing)


def test_only_jobs_that_there_are_run_and_end() -> None:
    with pytest.raises(SlipwayError, match="vm web is not replicated"):
        plan.require_removable_job("vm-web", HERE)
    with pytest.raises(SlipwayError, match="slipway replicate create web"):
        plan.require_runnable_job(WEB, HERE)
    known = replace(HERE, jobs={"vm-web": JOB})
    assert (
        plan.require_removable_job("vm-web", known) == plan.require_runnable_job(WEB, known) == JOB
    )
    with pytest.raises(SlipwayError, match="belongs to node2"):
        plan.require_runnable_job(replace(WEB, claim=OwnershipClaim("node2", ("1" * 64,))), known)


@pytest.mark.parametrize(
    "place",
    [
        HaPlacement("node1", "migrating"),
        HaPlacement("node2", "started"),
        HaPlacement("node1", "failed"),
    ],
)
def test_a_guest_that_moves_is_not_replicated(place: HaPlacement) -> None:
    known = replace(HERE, jobs={"vm-web": JOB})
    with pytest.raises(SlipwayError, match=f"is {place.state} on {place.node}"):
        plan.require_runnable_job(WEB, known, place)
    for fine in (HaPlacement("node1", "started"), HaPlacement(None, "stopped")):
        assert plan.require_runnable_job(WEB, known, fine) == JOB


def test_syncoid_knows_the_server_and_its_own_snapshots() -> None:
    snapshot, *said = format_plan(plan.plan_replication(WEB, "node2")).splitlines()
    assert snapshot.split()[2:] == [
        f"{dataset}@syncoid_node2_node1_THIS-RUN.instant" for dataset in WEB.datasets
    ]
    assert len(said) == 2
    for word in (
        "--no-sync-snap",
        "--sshoption=StrictHostKeyChecking=yes",
        "--sshoption=UserKnownHostsFile=/etc/slipway/replication/known_hosts",
        "--preserve-properties",
    ):
        assert word in said[0]
    assert said[0].endswith(" rpool/guests/web root@node2:rpool/guests/web")


# Lines of syncoid 2.2.0.
FULL = "INFO: Sending oldest full snapshot a/x@1 (~ 4 KB) to new target filesystem:\n"
INCREMENTAL = "Sending incremental a/x@1 ... 2 (~ 1.5 MB):\n"
RESUMED = "Resuming interrupted zfs send/receive from a/x to root@node2:a/x (~ 2.0 MB remaining):\n"


def test_what_syncoid_says_it_sends() -> None:
    assert plan.parse_sent_bytes(FULL) == 4096
    assert plan.parse_sent_bytes(RESUMED + INCREMENTAL) == 7 * (1 << 19)
    assert plan.parse_sent_bytes("INFO: no snapshots on source newer") == 0


def test_timers_are_with_the_member_that_has_the_guest() -> None:
    known = {"vm-web": JOB, "vm-mail": ReplicationJob(60, ("node1", "node2"))}
    claims = {"vm-web": OWN, "vm-mail": OwnershipClaim("node2", ("2" * 64,))}
    units = plan.render_units(known, claims, "node1")
    assert set(units) == {"slipway-replicate-vm-web.service", "slipway-replicate-vm-web.timer"}
    assert "OnUnitActiveSec=900" in units["slipway-replicate-vm-web.timer"]
    assert "slipway replicate run web\n" in units["slipway-replicate-vm-web.service"]
    assert plan.render_units(known, claims, "node3") == {}


def test_timers_come_change_and_go() -> None:
    units = plan.render_units({"vm-web": JOB}, {"vm-web": OWN}, "node1")
    assert plan.plan_systemd_timer_changes(units, units) == ()
    said = format_plan(plan.plan_systemd_timer_changes({}, units))
    assert said.endswith(
        "systemctl daemon-reload\nsystemctl enable slipway-replicate-vm-web.timer\n"
        "systemctl restart slipway-replicate-vm-web.timer"
    )
    said = format_plan(plan.plan_systemd_timer_changes(units, {}))
    assert said.startswith("systemctl disable --now slipway-replicate-vm-web.timer\nrm ")


def test_the_reason_is_what_a_program_said_not_syncoids_pipe() -> None:
    said = f"""{RESUMED}{INCREMENTAL}tank/web is in use on node1
CRITICAL ERROR:  zfs send 'tank/web' | ssh root@node1 ' zfs receive' failed: 32256 at line 889.
"""
    assert plan.parse_failure_reason(said) == "tank/web is in use on node1"
    assert (
        plan.parse_failure_reason("CRITICAL ERROR: no snapshot\n") == "CRITICAL ERROR: no snapshot"
    )


def test_ssh_asks_nobody_trusts_no_stranger_and_shows_one_key() -> None:
    options = [word for word in plan.make_ssh_command("node2", "true").argv if "=" in word]
    said = run(["ssh", "-G", *(f"-o{each}" for each in options), "node2"]).stdout.splitlines()
    assert {"batchmode yes", "stricthostkeychecking true", "identitiesonly yes"} <= set(said)


def test_a_reason_in_syncoids_own_words_is_one_line() -> None:
    assert plan.parse_failure_reason("WARN: a\nCRITICAL ERROR: b\n") == "WARN: a CRITICAL ERROR: b"


def test_a_vm_with_disks_in_two_pools_is_paused_for_its_snapshots():
    what = replace(WEB, datasets=("fast/a", "slow/b", "fast/c"))
    commands = plan.plan_snapshots(what, "now", pause=True)
    assert format_plan(commands).splitlines() == [
        "virsh suspend --domain web",
        "zfs snapshot fast/a@now fast/c@now",
        "zfs snapshot slow/b@now",
        "virsh resume --domain web",
    ]
    assert commands[0].undo == commands[-1].argv


def test_a_vm_that_is_named_like_an_id_is_paused_by_its_uuid():
    uuid = "8f1c3c52-52c1-4b0e-9d53-0d5c4f0c7a11"
    suspend, _, resume = plan.plan_snapshots(replace(WEB, key="vm-7", uuid=uuid), "now", pause=True)
    assert suspend.argv[-1] == resume.argv[-1] == uuid


# What each realistic guest is refused for, and what else its replicas lack.
EXPECTED = {
    "cloud-image": ("", "cloud-image-seed.iso"),
    "linked-clone": ("backing file of vda", "linked-clone.qcow2"),
    "lun": ("LUN", ""),
    "mounts": ("", "mount /srv/photos"),
    "passthrough": ("", "host device PCI"),
    "several-disks": ("", "disk vdc"),
    "windows11": ("", "windows11.qcow2"),
}


@pytest.mark.parametrize("name", [*VMS, "mounts"])
def test_realistic_guests(name):
    refused, omitted = EXPECTED[name]
    what = plan.add_unreplicated_devices(WEB, VMS.get(name, CONTAINER).parts, STORAGES)
    assert omitted in "; ".join(what.omitted) and len(what.refused) == bool(refused)
    cluster = plan.ReplicationClusterState("node1", frozenset({"node1", "node2"}))
    if refused:
        with pytest.raises(SlipwayError, match=f"only this node has these parts: {refused}"):
            plan.plan_job(what, ["node2"], 900, cluster)
        # A job of an earlier version continues, and can be changed.
        cluster = replace(cluster, jobs={what.key: JOB})
    assert plan.plan_job(what, ["node2"], 900, cluster).nodes == ("node1", "node2")


def test_disks_by_path_and_by_pool_get_one_snapshot():
    what = plan.classify_vm_disks("vm-web", OWN, list_vm_disks(VMS["several-disks"].xml, STORAGES))
    (command,) = plan.plan_snapshots(what, "now")
    assert command.argv[2:] == tuple(f"rpool/data/several-disks-{n}@now" for n in (0, 1))
