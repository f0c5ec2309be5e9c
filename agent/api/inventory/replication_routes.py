"""The routes that report on replication. Each target of a guest counts as one job."""

from __future__ import annotations

from collections import Counter
from datetime import datetime
from http import HTTPStatus

from pydantic import Field

from agent.api.errors import ApiError
from agent.api.guests import GuestRef, list_guests
from agent.api.inventory import call_as_reader
from agent.api.inventory.rows import Row
from agent.api.parameters import NodeParameters, Vmid
from agent.api.routing import route
from agent.cluster.names import local_node_name
from agent.core.operation import Request
from agent.ha.replication.jobs import ReplicaStatus
from agent.ha.replication.operations import list_replicas
from agent.ownership.owner import list_members


class JobListParameters(NodeParameters):
    """Selects jobs."""

    guest: Vmid | None = Field(None, description="List only this guest's jobs.")


class JobParameters(NodeParameters):
    """Names a job."""

    id: str = Field(pattern=r"^[0-9]{3,9}-[0-9]{1,2}$", description="The job, as VMID-NUMBER.")


@route("GET", "/nodes/{node}/replication")
def list_replication_jobs(params: JobListParameters) -> list[Row]:
    """List the replication jobs of the caller's guests on a node, with their last results."""
    return [row for row in _read_jobs(params.node) if params.guest in (None, row["guest"])]


@route("GET", "/nodes/{node}/replication/{id}/status")
def read_replication_job(params: JobParameters) -> Row:
    """Return a replication job with its last result."""
    for row in _read_jobs(params.node):
        if row["id"] == params.id:
            return row
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"replication job {params.id} does not exist")


def _read_jobs(node: str) -> list[Row]:
    members = list_members()
    if node not in (members or {local_node_name()}):
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"node {node} does not exist")
    replicas = call_as_reader(list_replicas, Request()).jobs if members else ()
    guests = {guest.name: guest for guest in list_guests()} if replicas else {}
    jobs, counts = [], Counter[str]()
    for replica in replicas:
        if replica.source == node and replica.guest in guests:
            jobs.append(_format_job(guests[replica.guest], counts[replica.guest], replica))
            counts[replica.guest] += 1
    return jobs


def _format_job(guest: GuestRef, index: int, replica: ReplicaStatus) -> Row:
    last = int(datetime.fromisoformat(replica.last).timestamp()) if replica.last else 0
    return {
        "id": f"{guest.vmid}-{index}",
        "jobnum": index,
        "type": "local",
        "guest": guest.vmid,
        "vmtype": guest.type,
        "source": replica.source,
        "target": replica.target,
        "last_sync": last,
        "fail_count": int(bool(replica.error)),
        **({"next_sync": last + replica.every} if last else {}),
        **({"error": replica.error} if replica.error else {}),
    }
