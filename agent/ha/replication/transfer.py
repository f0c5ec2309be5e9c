"""Sends a point-in-time snapshot of a guest's disks to one member, and verifies its arrival."""

from __future__ import annotations

import secrets
import time
from dataclasses import dataclass, field, replace
from functools import partial

from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import report_progress
from agent.ha.replication import plan, snapshots
from agent.ha.replication.diverged_disks import list_snapshots
from agent.ha.transfers.model import Route
from agent.ha.transfers.room import Room
from agent.node.hypervisor import list_active_vms
from agent.ownership.keys import parse_guest_key


@dataclass
class SendProgress:
    """Reports one disk's progress from the output of syncoid, which may send several streams.

    syncoid announces ZFS's estimate of each stream, and pv then counts that stream's bytes.
    `messages` are all lines except pv's.
    """

    text: str
    earlier: int = 0
    done: int = 0
    estimate: int = 0
    messages: list[str] = field(default_factory=list)

    def read_line(self, line: str) -> None:
        """Take a line of output into account."""
        if line.strip().isdecimal():
            self.done = self.earlier + int(line)
        else:
            self.messages.append(line)
            if not (estimate := plan.parse_sent_bytes(line)):
                return
            self.earlier, self.estimate = self.done, estimate
        report_progress(self.text, self.done, max(self.done, self.earlier + self.estimate))


def update_replica(
    what: plan.GuestDisks, node: str, route: Route = Route(), room: Room | None = None
) -> int:
    """Update the member's replica, and return the number of bytes sent. Raises SlipwayError.

    With `room`, a transfer stops at the reserve of the member's storage.
    """
    # This comes first, so that an unreachable member costs no snapshot.
    for dataset in what.datasets:
        snapshots.delete_partial_transfer(dataset)
        snapshots.delete_conflicting_snapshots(node, dataset)
    unique = f"{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}-{secrets.token_hex(3)}"
    name = plan.make_snapshot_name(what, node, unique)
    pause = len(plan.group_by_pool(what)) > 1 and _is_running_vm(what.key)
    run_plan(plan.plan_snapshots(what, name, pause=pause))
    sent = 0
    for dataset, each in zip(what.datasets, plan.plan_send(what, node, route), strict=True):
        progress = SendProgress(f"Replicating {dataset} to {node}")
        during, after = _choose_quotas(dataset)
        has_quota = _set_quota(node, dataset, during) == 0
        send = replace(each, call=partial(run, each.argv, on_line=progress.read_line))
        run_plan([room.guard(send) if room else send], undo=False)
        if not has_quota or after != during:
            _limit_replica(node, dataset, after)
        output = "\n".join(progress.messages)
        sent += plan.parse_sent_bytes(output)
        _verify(node, dataset, name, output)
    return sent


def _choose_quotas(dataset: str) -> tuple[int, int]:
    """Return the replica's quota during a transfer and after it, or zeros for a disk without one.

    Cloned blocks can take a container's disk over its quota. ZFS rejects a snapshot that is far
    above the replica's quota, and a quota below the replica's data.
    """
    quota = run(["zfs", "get", "-H", "-p", "-o", "value", "refquota", dataset]).stdout.strip()
    if quota in ("-", "0"):
        return 0, 0
    listing = ("zfs", "list", "-Hpd", "1", "-t", "snapshot", "-s", "createtxg", "-o", "referenced")
    sizes = [int(size) for size in (quota, *run([*listing, dataset]).stdout.split())]
    return max(sizes), max(int(quota), sizes[-1])


def _set_quota(node: str, dataset: str, quota: int) -> int:
    """syncoid copies a container disk's size only with a first transfer that is not interrupted.

    Return the exit status. zfs fails if the replica does not exist yet or holds more than that.
    """
    asked = plan.make_ssh_command(node, f"zfs set refquota={quota} '{dataset}'")
    return run(asked.argv, check=False).status if quota else 0


def _limit_replica(node: str, dataset: str, quota: int) -> None:
    """The same files can need more than the quota on the replica's pool, as on RAIDZ."""
    if _set_quota(node, dataset, quota) != 0:
        asked = plan.make_ssh_command(node, f"zfs get -H -p referenced '{dataset}'")
        _, _, referenced, _ = run(asked.argv).stdout.split("\t")
        _set_quota(node, dataset, max(quota, int(referenced)))


def _is_running_vm(key: str) -> bool:
    kind, name = parse_guest_key(key)
    return kind == "vm" and list_active_vms().get(name, False)


def _verify(node: str, dataset: str, name: str, output: str) -> None:
    """syncoid also succeeds when it has sent nothing: for syncoid:sync=false, and when an older
    snapshot has a creation time in the future.
    """
    if (name, snapshots.list_replica_snapshots(node, dataset).get(name)) not in list_snapshots(
        dataset
    ):
        reason = output.strip().rpartition("\n")[2]
        raise SlipwayError(f"syncoid did not send the new snapshot of {dataset}: {reason}")
