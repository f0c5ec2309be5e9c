"""A mirror, and the states of its copies."""

from uuid import UUID

from agent.storage.drbd.creation import Side, plan_mirror
from agent.storage.drbd.state import CopyState

BOTH = CopyState(connection="Connected", is_primary=True, disk="UpToDate", peer_disk="UpToDate")
FROZEN = CopyState(connection="WFConnection", is_primary=True, disk="UpToDate", is_frozen=True)
ALONE = CopyState(connection="WFConnection", is_primary=True, disk="UpToDate", peer_disk="Outdated")
AHEAD = CopyState(connection="StandAlone", disk="UpToDate", peer_disk="Outdated")
CRASHED = CopyState(connection="StandAlone", disk="Consistent")
OUTDATED = CopyState(connection="StandAlone", disk="Outdated")
CUT_OFF = CopyState(connection="StandAlone", disk="UpToDate")
BLANK = CopyState(connection="StandAlone", disk="Inconsistent", is_blank=True)
TARGET = CopyState(connection="SyncTarget", disk="Inconsistent", peer_disk="UpToDate", percent=50)
NO_DISK = CopyState()


def change(state, **values):
    return state.model_copy(update=values)


def list_sides(network="192.0.2."):
    sizes = {"capacity_mib": 1000, "sector_bytes": 512}
    return [
        Side(host=f"node{n}", address=f"{network}{n}", partition=str(UUID(int=n)), **sizes)
        for n in (2, 1)
    ]


def make_mirror(network="192.0.2."):
    return plan_mirror({}, "mirror", list_sides(network), 100)["mirror"].to_storage()
