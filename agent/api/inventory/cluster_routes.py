"""The routes that describe the whole cluster."""

from __future__ import annotations

from typing import Literal

from pydantic import Field

from agent.api.errors import invalid
from agent.api.guests import list_guests
from agent.api.inventory import call_as_reader, rows
from agent.api.inventory.rows import Row
from agent.api.inventory.view import CACHE
from agent.api.parameters import Parameters, Vmid
from agent.api.routing import route
from agent.backup.job_operations import list_schedules
from agent.cluster.pacemaker import corosync_conf
from agent.core.operation import Request
from agent.guests.numbers.operations import list_used_numbers
from agent.guests.numbers.plan import iterate_free_numbers
from agent.lifecycle.membership.operations import read_cluster_status
from agent.runtime.dispatch.router import call


class ResourceParameters(Parameters):
    """Selects resources."""

    type: Literal["vm", "node", "storage", "sdn"] | None = Field(
        None, description="List only this kind. `vm` includes containers, and `sdn` is empty."
    )


class NextIdParameters(Parameters):
    """Names a VMID to check."""

    vmid: Vmid | None = Field(None, description="Return this VMID if it is free.")


@route("GET", "/cluster/resources")
async def list_resources(params: ResourceParameters) -> bytes:
    """List the guests, nodes and storages that the caller may see, with their usage."""
    return (await CACHE.read()).list_resources(params.type)


@route("GET", "/cluster/status")
async def list_members(_params: Parameters) -> list[Row]:
    """Return the cluster's quorum, and each member's address and state."""
    return rows.format_cluster_status((await CACHE.read()).inventory)


@route("GET", "/cluster/options")
def read_options(_params: Parameters) -> Row:
    """Report that the cluster has none of the options of a Proxmox VE datacenter."""
    return {}


@route("GET", "/cluster/nextid")
def find_free_vmid(params: NextIdParameters) -> str:
    """Return the lowest free VMID. It is not reserved."""
    used = call_as_reader(list_used_numbers, Request())
    if params.vmid in used:
        raise invalid("vmid", f"VM {params.vmid} already exists")
    return str(params.vmid or next(iterate_free_numbers(used)))


@route("GET", "/cluster/config/qdevice")
def read_quorum_device(_params: Parameters) -> Row:
    """Return the quorum device and whether it votes; an empty object if there is none."""
    conf = corosync_conf.read_corosync_conf()
    if conf is None or not conf.server:
        return {}
    quorum = call(read_cluster_status, Request()).quorum
    return {
        "Model": "Net",
        "Algorithm": "LMS" if quorum.device == "lms" else "Fifty-Fifty split",
        "QNetd host": quorum.server,
        "State": "Connected" if quorum.device_votes else "Disconnected",
    }


@route("GET", "/cluster/backup-info/not-backed-up")
def list_guests_without_backup_job(_params: Parameters) -> list[Row]:
    """List the caller's guests that no backup schedule covers."""
    jobs = [each.job for each in call_as_reader(list_schedules, Request())]
    return [
        {"vmid": guest.vmid, "type": guest.type, "name": guest.name}
        for guest in list_guests()
        if not any(x.runs_on(guest.node) and guest.name in (x.guests or [guest.name]) for x in jobs)
    ]
