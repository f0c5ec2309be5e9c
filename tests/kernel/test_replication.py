"""A VM's two zvols are replicated to the second VM, with syncoid, SSH and its forced command."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import listening
from agent.core.wait import wait_until
from agent.ha.replication import plan, snapshots, ssh_keys
from agent.ha.replication.align import roll_back_to_common_snapshot
from agent.ha.replication.diverged_disks import list_snapshots
from agent.ha.replication.transfer import update_replica
from agent.ownership.keys import OwnershipClaim
from agent.storage.volumes.zfs import ZfsVolume
from tests.kernel import KERNEL
from tests.kernel.inside import on_node2
from tests.kernel.node import create_pool, sh

pytestmark = [*KERNEL, pytest.mark.matrix]
DATASETS = FIRST, SECOND = "tank/sent-vda", "tank/sent-vdb"
DISKS = plan.GuestDisks("vm-sent", OwnershipClaim("node1", ()), DATASETS)
TOKEN = f"zfs get -Ho value receive_resume_token {SECOND}"
MEMBERS = {"node1": ("10.9.0.1",), "node2": ("10.9.0.2",)}
# The forced command's mbuffer, which loses the end of the second disk's stream.
CUTTER = Path("/usr/local/bin/mbuffer")
CUT = f"""#!/bin/sh
case $SSH_ORIGINAL_COMMAND in *{SECOND}*) head -c 1M; cat >/dev/null ;; *) cat ;; esac
"""
BLACKHOLE = "ipproto tcp dport 22 blackhole"
# The source's mbuffer, which keeps a transfer going for as long as its connection lasts.
TRICKLE = "#!/bin/sh\nhead -c 1M; while head -c 1; do sleep 1; done\n"


def prepare_target(keys):
    create_pool()
    sh(f"ssh-keygen -q -t ed25519 -N '' -f {ssh_keys.HOST_KEY.with_suffix('')}")
    ssh_keys.write_changed_files(ssh_keys.render_ssh_files({"node1": keys}, MEMBERS, "node2"))
    record = f'<nvpair name="slipway-disks-vm-sent" value="node1:{",".join(DATASETS)}"/>'
    Path("/var/lib/pacemaker/cib/cib.xml").write_text(record)
    sh("usermod --password '*' root; /usr/sbin/sshd -o UsePAM=no")
    return ssh_keys.ensure_local_keys().split()


@cache
def connect():
    create_pool()
    own = ssh_keys.ensure_local_keys(host=plan.SSH_KEY_PATH.with_suffix(".pub")).split()
    known = {"node2": on_node2(prepare_target, own)}
    ssh_keys.write_changed_files(ssh_keys.render_ssh_files(known, MEMBERS, "node1"))
    sh("echo 10.9.0.2 node2 >>/etc/hosts")


def read(*datasets):
    script = "zvol_wait >&2; dd if=/dev/zvol/{} bs=1M iflag=direct | md5sum"
    return [sh(script.format(each)) for each in datasets or DATASETS]


def write():
    for each in DATASETS:
        sh(f"zvol_wait; dd if=/dev/urandom of=/dev/zvol/{each} bs=1M count=3 conv=nocreat,fsync")
    sh("zpool sync tank")
    return read()


def replicate():
    sent = update_replica(DISKS, "node2")
    for each in DATASETS:
        snapshots.prune(each, ["node2"], ["node2"])
    assert on_node2(read) == read()
    return sent


def replicate_without_target():
    with pytest.raises(SlipwayError):
        update_replica(replace(DISKS, datasets=(SECOND,)), "localhost")
    return sh(TOKEN)


def cut_transfer():
    on_node2(sh, f"cat >{CUTTER} <<'END'\n{CUT}END\nchmod +x {CUTTER}")
    try:
        with pytest.raises(SlipwayError):
            update_replica(DISKS, "node2")
    finally:
        on_node2(sh, f"rm {CUTTER}")
    assert on_node2(sh, TOKEN) != "-"


def destroy():
    listing = "zfs list -Ho name -S name | grep /sent-"
    sh(f"udevadm settle; {listing} | xargs -rn1 zfs destroy -r; udevadm settle")


@pytest.fixture(autouse=True)
def empty_pools():
    connect()
    yield
    destroy()
    on_node2(destroy)


@pytest.fixture
def first():
    """Return the contents of the first replica."""
    for each in DATASETS:
        sh(f"zfs create -o volmode=dev -sV 8M {each}")
    contents = write()
    replicate()
    return contents


def test_changes_arrive_with_progress_and_one_snapshot_stays(first):
    write()
    with listening((messages := []).append):
        assert replicate() >> 20 in (5, 6)
    assert max(each.done or 0 for each in messages) >> 20 == 3
    (left,) = list_snapshots(FIRST)
    assert on_node2(list_snapshots, FIRST) == [list(left)]


def test_a_transfer_that_was_cut_off_continues(first):
    write()
    cut_transfer()
    write()
    replicate()


def test_both_ends_give_up_a_connection_that_has_gone_silent(first):
    def count_receivers():
        return int(on_node2(sh, "pgrep -cf '^zfs receive' || true"))

    write()
    CUTTER.write_text(TRICKLE)
    CUTTER.chmod(0o755)
    with ThreadPoolExecutor() as pool:
        transfer = pool.submit(update_replica, DISKS, "node2")
        try:
            wait_until(count_receivers, 120, "the transfer to begin", pause=2)
            sh(f"ip rule add {BLACKHOLE}")
            assert isinstance(transfer.exception(timeout=150), SlipwayError)
        finally:
            CUTTER.unlink()
            # As after a reboot, the source knows nothing of the connection.
            sh(f"ss --kill dport = 22; ip rule delete {BLACKHOLE}")
    wait_until(lambda: not count_receivers(), 240, "the target to give up", pause=2)
    replicate()


def test_a_replica_that_was_cut_off_starts_from_one_instant(first):
    second = write()
    cut_transfer()
    assert on_node2(read) == [second[0], first[1]]
    on_node2(roll_back_to_common_snapshot, DATASETS)
    assert on_node2(read) == first
    assert on_node2(replicate_without_target) == "-"
    replicate()


def set_aside(dataset):
    guids = [guid for _, guid in list_snapshots(dataset)]
    asked = plan.plan_remote_diverged_rename("node2", dataset, "returned-1", guids)
    return run(asked.argv).stdout.strip()


def check_rollback_is_refused(kept):
    volume = ZfsVolume(storage="tank", name="sent-vda", parent="tank")
    with pytest.raises(SlipwayError, match=f"origin of these volumes: {kept}"):
        volume.plan_rollback(volume.inspect(), "early")


def test_a_thick_disk_that_has_grown_is_ready_for_a_migration_back():
    for each in DATASETS:
        sh(f"zfs create -o volmode=dev -sV 8M {each}; zfs snapshot {each}@early")
    write()
    replicate()
    on_node2(sh, f"zfs set volsize=16M {FIRST}")
    newer = on_node2(write)
    reserved = int(on_node2(sh, "zfs get -Hpo value available tank")) * 2 // 3
    on_node2(sh, f"zfs set refreservation={reserved} {FIRST}")
    kept = set_aside(FIRST)
    device = f"/dev/zvol/{FIRST}"
    overwrite = f"dd if=/dev/zero of={device} bs=1M count=8 conv=nocreat,fsync"
    assert on_node2(sh, f"{overwrite}; blockdev --getsize64 {device}") == str(8 << 20)
    assert on_node2(read, kept) == newer[:1]
    assert on_node2(sh, f"zfs get -Hpo value refreservation {FIRST}") == str(reserved)
    on_node2(check_rollback_is_refused, kept)


def test_the_newer_data_of_a_former_owner_is_kept(first):
    newer = on_node2(write)
    kept = [set_aside(each) for each in DATASETS]
    for _ in range(2):
        write()
        replicate()
    assert on_node2(read, *kept) == newer
    # The guest has returned to that node, which now prunes as the source.
    on_node2(snapshots.prune, FIRST, [], [])
    assert len(on_node2(list_snapshots, FIRST)) == 1


def test_the_replica_of_a_container_grows_with_its_disk():
    sh(f"zfs create {FIRST}")
    for size in (67_200_000, 200 << 20):
        sh(f"zfs set refquota={size} {FIRST}")
        update_replica(replace(DISKS, datasets=(FIRST,)), "node2")
        assert on_node2(sh, f"zfs get -Hpo value refquota {FIRST}") == str(size)


def test_a_replica_that_needs_more_space_than_its_source_has_a_quota():
    sh(f"zfs create -o refquota=10M {FIRST}")
    sh(f"head -c 7M /dev/urandom >$(zfs get -Ho value mountpoint {FIRST})/file; zpool sync")
    on_node2(sh, "zfs set copies=2 tank")
    try:
        update_replica(replace(DISKS, datasets=(FIRST,)), "node2")
    finally:
        on_node2(sh, "zfs inherit copies tank")
    assert int(on_node2(sh, f"zfs get -Hpo value refquota {FIRST}")) >> 20 == 14


def test_a_container_that_clones_blocks_beyond_its_quota_is_replicated():
    quota, disks = 10 << 20, replace(DISKS, datasets=(FIRST,))
    sh(f"zfs create -o refquota={quota} {FIRST}")
    folder = sh(f"zfs get -Ho value mountpoint {FIRST}")

    def replicate_file_and_copy(mib):
        """Return the replica's quota."""
        sh(f"cd {folder}; rm -f file copy; zpool sync; head -c {mib}M /dev/urandom >file")
        sh(f"cd {folder}; zpool sync; cp --reflink=always file copy; zpool sync")
        update_replica(disks, "node2")
        return int(on_node2(sh, f"zfs get -Hpo value refquota {FIRST}"))

    # A received snapshot may exceed the quota by 64 MiB times this, which is 1.5 GiB by default.
    inflation = "/sys/module/zfs/parameters/spa_asize_inflation"
    default = on_node2(sh, f"cat {inflation}; echo 0 >{inflation}")
    try:
        assert [replicate_file_and_copy(mib) >> 20 for mib in (6, 8)] == [12, 16]
        assert replicate_file_and_copy(1) == quota
    finally:
        on_node2(sh, f"echo {default} >{inflation}")
