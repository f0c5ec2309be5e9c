"""The operations that plan a disk replacement and run it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Annotated

from pydantic import Field

from agent.core.caller import Role
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import report_output
from agent.core.request_fields import Option
from agent.lifecycle.disk_replacement.preparation import generate_esp_uuid, prepare_replacement_plan
from agent.node import config
from agent.node.disk import query as disk_query
from agent.node.disk.arrays import list_arrays
from agent.node.disk.execute import execute, save_esp_uuids, wait_for_array
from agent.node.disk.model import Action, ReplaceMember, WriteTable
from agent.ownership.disk_dependencies import check_unused_by_guests
from agent.storage.ceph.replacement import CephReplacement, plan_ceph_replacement
from agent.storage.drbd.replacement import MirrorReplacement, plan_mirror_replacement


class DisksRequest(Request):
    """The old disk or "missing", the new disk, and whether data on the new one may be erased."""

    old: str
    new: str
    wipe: Annotated[bool, Option("erase all data on the new disk")] = False
    accept_data_loss: Annotated[
        bool,
        Option("with --wipe, erase a disk of Ceph although it may have the last copy of some data"),
    ] = False


class ReplacementRequest(DisksRequest):
    """A planned replacement. `diskseq` identifies the new disk that the user has confirmed."""

    diskseq: str
    esp_uuid: str = Field(pattern=r"^[0-9A-F]{4}-[0-9A-F]{4}$")


class ReplacementPlan(LenientModel):
    """The steps of a replacement, and the request that runs them."""

    steps: tuple[str, ...]
    request: ReplacementRequest


@operation("disk.replace.plan", role=Role.ADMINISTRATOR, changes=False)
def plan_replacement(request: DisksRequest) -> ReplacementPlan:
    """Check the disks, and return the steps of the replacement."""
    new = disk_query.disk_path(request.new)
    planned = ReplacementRequest(
        old=request.old,
        new=new,
        wipe=request.wipe,
        accept_data_loss=request.accept_data_loss,
        diskseq=disk_query.read_kernel_diskseq(new),
        esp_uuid=generate_esp_uuid(),
    )
    if replicated := _plan_replicated(request, new):
        return ReplacementPlan(steps=replicated.describe(), request=planned)
    actions = prepare_replacement_plan(
        request.old, new, wipe=request.wipe, esp_uuid=planned.esp_uuid
    )
    return ReplacementPlan(steps=tuple(map(str, actions)), request=planned)


@operation("disk.replace", role=Role.ADMINISTRATOR, changes=True, task=True)
def run_replacement(request: ReplacementRequest) -> None:
    """Replace a disk, reporting each action before it runs."""
    new = disk_query.disk_path(request.new)
    _check_same(new, request.diskseq)
    if replicated := _plan_replicated(request, new):
        _check_same(new, request.diskseq)
        replicated.run()
        return
    actions = _plan_when_idle(request, new)
    # No step can be undone, and a half-replaced member would need manual repair.
    with uninterruptible(), _keep_bootable_on_failure(request.old):
        for action in actions:
            report_output(f"slipway disk: {action}")
            if isinstance(action, WriteTable):
                check_unused_by_guests(action.disk)
            _check_same(new, request.diskseq)
            execute(action)


def _plan_when_idle(request: ReplacementRequest, new: str) -> tuple[Action, ...]:
    """Wait while nothing is written yet and the task can be cancelled, and then plan again."""
    while True:
        actions = prepare_replacement_plan(
            request.old, new, wipe=request.wipe, esp_uuid=request.esp_uuid
        )
        copy = next(action for action in actions if isinstance(action, ReplaceMember))
        if not wait_for_array(copy.set, copy.member):
            return actions


@contextmanager
def _keep_bootable_on_failure(old: str) -> Iterator[None]:
    """If the old disk is still a member after a failure, restore the list of ESPs.

    The plan drops that disk's ESP before the copy, because a rebuild can complete after a reboot.
    """
    disk, before = disk_query.disk_path(old), config.load().boot.esps
    try:
        yield
    except SlipwayError:
        members = (member.disk for group in list_arrays() for member in group.members)
        if config.load().boot.esps != before and disk in members:
            save_esp_uuids(before)
        raise


def _plan_replicated(request: DisksRequest, new: str) -> CephReplacement | MirrorReplacement | None:
    return plan_mirror_replacement(request.old, new, wipe=request.wipe) or plan_ceph_replacement(
        request.old, new, wipe=request.wipe, accept_data_loss=request.accept_data_loss
    )


def _check_same(disk: str, planned: str) -> None:
    """Raise SlipwayError if the new disk was unplugged, even if another has its name now."""
    found = disk_query.read_kernel_diskseq(disk)
    if found != planned:
        raise SlipwayError(
            f"{'another disk has this name' if found else 'the disk is gone'} now; "
            "nothing more is written",
            where=disk,
            hint="List the disks with: lsblk --output NAME,MODEL,SERIAL,SIZE",
            code=ErrorCode.CONFLICT,
        )
