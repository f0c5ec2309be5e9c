"""Presents the disks of a running VM as they were at one instant, with libvirt's backup job."""

from __future__ import annotations

import shutil
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from xml.etree import ElementTree
from xml.etree.ElementTree import Element, SubElement

from agent.backup.plan import CREATE_SCRATCH_DIR, SCRATCH_DIR
from agent.backup.transfer.segments import SegmentedDisk
from agent.backup.transfer.tracking import start_tracking
from agent.backup.virtnbd import END_JOB_SCRIPT, WARNING_CONSEQUENCES
from agent.core.cancellation import raise_if_cancelled, uninterruptible
from agent.core.command_plan import run_plan
from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import Program, run, start_program
from agent.core.progress import warn
from agent.guest_model.disks import has_connected_agent
from agent.guest_model.document import serialize
from agent.guest_model.vm import Vm
from agent.node import hypervisor
from agent.node.qemu_monitor import call_monitor
from agent.storage.space import Space
from agent.storage.volumes.nbd import connect_to_export

# libvirt would keep the job and the freeze of a killed process forever. This script waits for the
# end of its input or for a signal. Each line of the input tells it whether the VM is frozen.
WATCHDOG_SCRIPT = f"""trap : INT TERM
echo
while read -r line; do state=$line; done
trap '' INT TERM
[ "$state" != frozen ] || virsh domfsthaw --domain "$1"
{END_JOB_SCRIPT}"""
# When a unit's main process is killed, systemd kills the unit's other processes too.
IN_OWN_UNIT = (
    "systemd-run",
    "--scope",
    "--collect",
    "--quiet",
    "--description=Slipway: backup job",
)
SYSTEMD_DIR = Path("/run/systemd/system")
SPACE_CHECK_SECONDS = 0.5


@contextmanager
def open_running_disks(
    vm: Vm, targets: list[str], stamp: int
) -> Iterator[dict[str, SegmentedDisk]]:
    """Yield the disks by target, while the VM continues to write. Raises SlipwayError, OSError."""
    prefix = f"{SCRATCH_DIR / vm.uuid}."
    socket = Path(f"{prefix}socket")
    domain = hypervisor.choose_vm_identifier(vm.name, vm.uuid)
    arguments = ("sh", domain, str(socket), prefix)

    def end_job() -> None:
        run(["sh", "-c", END_JOB_SCRIPT, *arguments], check=False)

    run_plan([CREATE_SCRATCH_DIR])
    end_job()
    tracking = start_tracking(vm, targets, stamp)
    with ExitStack() as stack:
        stack.callback(end_job)
        watchdog = stack.enter_context(_start_watchdog(arguments))
        with uninterruptible():
            watchdog.send("frozen\n")
            with _frozen(vm):
                request = _format_job(targets, socket, prefix)
                run(["virsh", "backup-begin", domain, "/dev/stdin"], input=request)
            watchdog.send("thawed\n")
        raise_if_cancelled()
        is_over = threading.Event()
        stack.callback(is_over.set)

        def watch_space() -> None:
            while not is_over.wait(SPACE_CHECK_SECONDS):
                if _is_space_low():
                    warn(f"{vm.name}: the backup is aborted, because {SCRATCH_DIR} is almost full")
                    return end_job()

        threading.Thread(target=watch_space, daemon=True).start()
        job = ElementTree.fromstring(run(["virsh", "backup-dumpxml", domain]).stdout)
        nodes = {x.get("name", ""): f"libvirt-{x.get('index')}-format" for x in job.iter("disk")}
        exports = {each: stack.enter_context(connect_to_export(socket, each)) for each in targets}
        yield tracking.stamp_disks(exports, nodes, socket)


@contextmanager
def _start_watchdog(arguments: tuple[str, ...]) -> Iterator[Program]:
    unit = IN_OWN_UNIT if SYSTEMD_DIR.is_dir() else ()
    with start_program([*unit, "sh", "-c", WATCHDOG_SCRIPT, *arguments]) as watchdog:
        if not watchdog.read(1):
            raise SlipwayError(
                "the backup's watchdog could not be started", hint=watchdog.wait().stderr.strip()
            )
        yield watchdog


def check_job(name: str, disks: int) -> None:
    """Raise SlipwayError unless QEMU still saves what the VM overwrites on this many disks.

    When a job is aborted, its exports show the current disks until libvirt has closed them.
    """
    jobs = call_monitor(name, "query-jobs", {})
    if sum((each["type"], each["status"]) == ("backup", "running") for each in jobs) != disks:
        raise SlipwayError(f"the backup job of {name} was aborted", hint="run the backup again")


def _is_space_low() -> bool:
    """The VM's own writes would fail if the blocks that they replace could not be saved."""
    with suppress(OSError):
        total, _, free = shutil.disk_usage(SCRATCH_DIR)
        return Space(total, free).spare < 0
    return False


def _format_job(targets: list[str], socket: Path, prefix: str) -> str:
    """Without a checkpoint, libvirt supports every format and storage."""
    job = Element("domainbackup", mode="pull")
    SubElement(job, "server", transport="unix", socket=str(socket))
    disks = SubElement(job, "disks")
    for target in targets:
        disk = SubElement(disks, "disk", name=target, backup="yes", type="file")
        SubElement(disk, "scratch", file=f"{prefix}{target}")
    return serialize(job)


@contextmanager
def _frozen(vm: Vm) -> Iterator[None]:
    """Freeze the VM's file systems for the block, or report why that is not possible."""
    if not has_connected_agent(vm) or not hypervisor.list_active_vms().get(vm.name):
        warn(f"{vm.name}: {WARNING_CONSEQUENCES['freeze']}its guest agent is not running")
        yield
        return
    is_frozen = _call_agent(vm.name, "freeze", report=True)
    try:
        yield
    finally:
        # A freeze that has timed out may still take effect.
        _call_agent(vm.name, "thaw", report=is_frozen)


def _call_agent(name: str, verb: str, *, report: bool) -> bool:
    try:
        run(hypervisor.make_vm_argv(f"domfs{verb}", name))
    except SlipwayError as error:
        reason = error.output if isinstance(error, CommandFailed) else str(error)
        if report:
            warn(f"{name}: {WARNING_CONSEQUENCES[verb]}{' '.join(reason.split())}")
        return False
    return True
