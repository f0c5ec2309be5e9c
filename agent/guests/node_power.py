"""Reboots or powers off a node in an orderly way, and starts or stops all of its guests."""

from __future__ import annotations

from itertools import groupby
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated

from pydantic import Field

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.command_plan import command, plan_described_call
from agent.core.errors import SlipwayError
from agent.core.operation import ChangeRequest, Plan, apply_plan, operation
from agent.core.request_fields import Option
from agent.guests import power, shutdown
from agent.guests.start_order import StartSequence, read_start_metadata
from agent.guests.vm.model import VmRequest
from agent.guests.vm.operations import hibernate_vm
from agent.node.hypervisor import is_hibernated
from agent.ownership import query as definitions
from agent.ownership.keys import JSON_GUEST_KINDS, format_guest_key, parse_guest_key
from agent.runtime.dispatch.router import call


class StartRequest(ChangeRequest):
    """Which of the node's stopped guests to start."""

    all: Annotated[bool, Option("also start the guests that do not start at boot")] = False


class StopRequest(ChangeRequest):
    """How long each guest has to shut down, and whether it is then powered off."""

    timeout: Annotated[
        Annotated[int, Field(ge=1, le=86400)] | None,
        Option("default: as when the node shuts down", "SECONDS"),
    ] = None
    force_after_timeout: Annotated[
        bool, Option("power guests off after the timeout instead of failing")
    ] = False


@operation("node.reboot", role=Role.ADMINISTRATOR, changes=True)
def reboot_node(request: ChangeRequest) -> Plan:
    """Reboot a node. Its HA-managed guests move first, and the others shut down and start again."""
    return apply_plan([command("systemctl", "--no-block", "reboot")], dry_run=request.dry_run)


@operation("node.shutdown", role=Role.ADMINISTRATOR, changes=True)
def shut_down_node(request: ChangeRequest) -> Plan:
    """Shut a node down. Its HA-managed guests move first, and the others shut down."""
    return apply_plan([command("systemctl", "--no-block", "poweroff")], dry_run=request.dry_run)


def _list_plain_guests() -> set[str]:
    """Pacemaker decides whether an HA-managed guest runs, and a template never does."""
    keys = definitions.read_local_definitions().keys() - definitions.list_ha_markers()
    return {key for key in keys if not read_start_metadata(key).template}


@operation("node.start-guests", role=Role.OPERATOR, changes=True, task=True)
def start_guests(request: StartRequest) -> Plan:
    """Start a node's guests that start at boot or are hibernated, in their start order."""
    keys = _list_plain_guests()
    vms = (key for key in keys if parse_guest_key(key)[0] == "vm")
    hibernated = {key for key in vms if is_hibernated(parse_guest_key(key)[1])}
    keys &= keys if request.all else hibernated | definitions.list_autostart_guests()
    keys -= definitions.read_active_guests(keys).keys()

    def start_one(key: str) -> str:
        try:
            power.start(*parse_guest_key(key), ClusterSnapshot(), dry_run=False)
        except SlipwayError as error:
            return error.message
        return ""

    def start() -> None:
        # With its patience at an end, the sequence continues after a failure.
        _raise_failures(StartSequence(patience_ends=0).start(keys, start_one))

    steps = [plan_described_call(start, f"start {_describe(keys)}")] if keys else []
    return apply_plan(steps, dry_run=request.dry_run)


@operation("node.stop-guests", role=Role.OPERATOR, changes=True, task=True)
def stop_guests(request: StopRequest) -> Plan:
    """Shut down a node's guests in their reverse start order, except those that are HA-managed."""
    keys = _list_plain_guests() & shutdown.list_running_guests()
    ranks = {key: read_start_metadata(key).start_order or inf for key in keys}
    seconds = request.timeout or shutdown.read_shutdown_timeout()

    spared = () if request.force_after_timeout else tuple(JSON_GUEST_KINDS)

    def stop() -> None:
        # Unlike after the node's shutdown, the guests must not start again at the next boot.
        with TemporaryDirectory() as markers:
            for _, group in groupby(sorted(keys, key=lambda x: -ranks[x]), ranks.get):
                shutdown.shut_down_local_guests(seconds, Path(markers), list(group), spared)

    steps = [plan_described_call(stop, f"shut down {_describe(keys)}")] if keys else []
    return apply_plan(steps, dry_run=request.dry_run)


@operation("node.hibernate-guests", role=Role.OPERATOR, changes=True, task=True)
def hibernate_guests(request: ChangeRequest) -> Plan:
    """Hibernate a node's running VMs, except those that are HA-managed."""
    plan, failed = Plan(), {}
    for key in sorted(_list_plain_guests() & shutdown.list_running_guests()):
        kind, name = parse_guest_key(key)
        try:
            if kind == "vm":
                plan += call(hibernate_vm, VmRequest(name=name, dry_run=request.dry_run))
        except SlipwayError as error:
            failed[key] = error.message
    if not request.dry_run:
        _raise_failures(failed)
    return plan


def _describe(keys: set[str]) -> str:
    return ", ".join(map(format_guest_key, sorted(keys)))


def _raise_failures(failed: dict[str, str]) -> None:
    if failed:
        raise SlipwayError("; ".join(f"{format_guest_key(x)}: {y}" for x, y in failed.items()))
