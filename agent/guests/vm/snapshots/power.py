"""Stops a VM for a rollback, and continues it from a snapshot's memory."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.guard import plan_pcs_cib_write, plan_target_role
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.cancellation import uninterruptible
from agent.core.command_plan import Command, plan_described_call, run_plan
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.wait import wait_until
from agent.guests.vm.definition import VmState
from agent.guests.vm.disks.checks import is_stopped_by_ha
from agent.ha.query import read_placement
from agent.node.hypervisor import make_vm_argv

# usr/lib/slipway/guest-agent restores the memory that a VM's file here names, but only while that
# file is locked. It empties the file first, and writes RESUMED if it succeeds.
RESUME_DIR = Path("/run/slipway/resume")
RESUMED = "resumed"
# The timeouts of Pacemaker's operations, and some time to schedule them.
STOP_SECONDS, START_SECONDS = 960, 360


def plan_power_off(vm: VmState) -> Iterator[Command]:
    """Plan to stop a running VM at once. The rollback discards its state anyway."""
    if not vm.running:
        return
    destroy = Command(make_vm_argv("destroy", vm.name))
    if not vm.resource:
        yield destroy
        return

    def wait(call: Callable[[], object]) -> None:
        call()
        wait_until(lambda: is_stopped_by_ha(vm), STOP_SECONDS, f"Pacemaker to stop {vm.name}", 1)

    yield plan_target_role(vm.resource, started=False)
    # The guest may have followed Pacemaker's request to shut down.
    yield replace(destroy, may_fail=True, guard=wait)


def plan_start(vm: VmState) -> Command:
    """Plan to boot a stopped VM."""
    if vm.resource:
        return plan_target_role(vm.resource, started=True)
    return Command(make_vm_argv("start", vm.name))


def plan_resume(vm: VmState, memory: Path) -> Command:
    """Plan to continue a stopped VM from saved memory."""
    if vm.resource:
        about = f"have Pacemaker resume {vm.name} from {memory}"
        return plan_described_call(lambda: _resume_under_ha(vm, memory), about)
    return Command(("virsh", "restore", "--running", "--file", str(memory)))


def _resume_under_ha(vm: VmState, memory: Path) -> None:
    """Only Pacemaker may start the VM. If it chooses another node, the VM boots there."""
    own, request = local_node_name(), RESUME_DIR / vm.key
    clear = ("resource", "clear", vm.resource, own)
    # The constraint expires automatically if this process is killed.
    prefer = ("resource", "move-with-constraint", vm.resource, own, f"lifetime=PT{START_SECONDS}S")

    def has_started() -> bool:
        place = read_placement(vm.key, ClusterSnapshot())
        return place is not None and place.state == "started"

    RESUME_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
    with file_lock(request):
        try:
            request.write_text(f"{memory}\n")
            run_plan((plan_pcs_cib_write(*prefer), plan_start(vm)), undo=False)
            wait_until(has_started, START_SECONDS, f"Pacemaker to start {vm.name}", 1)
            has_resumed = request.read_text().strip() == RESUMED
        finally:
            request.unlink()
            with uninterruptible():
                run_plan((plan_pcs_cib_write(*clear),))
    if not has_resumed:
        raise SlipwayError(
            f"the VM {vm.name} was rolled back, but has booted without the snapshot's memory",
            hint="The reason is in: journalctl -u pacemaker -u libvirtd",
        )
