"""The protocol's names for Slipway's roles, and the privileges that clients look for. Pure."""

from __future__ import annotations

from agent.access.model import RoleName

ROLE_IDS: dict[str, RoleName] = {
    "PVEAuditor": "viewer",
    "PVEVMUser": "operator",
    "Administrator": "administrator",
    "PVEAdmin": "administrator",
    "PVEVMAdmin": "administrator",
}
# On the whole cluster, these would get more rights than their names promise.
GUEST_ROLE_IDS = ("PVEAdmin", "PVEVMAdmin")

_VIEWING = ("Pool.Audit", "VM.Audit", "VM.GuestAgent.Audit")
_OPERATING = (*_VIEWING, "VM.Migrate", "VM.PowerMgmt")
_SETTINGS = ("CDROM", "CPU", "Cloudinit", "Disk", "HWType", "Memory", "Network", "Options")
_MANAGING = (
    *_OPERATING,
    *("VM.Allocate", "VM.Backup", "VM.Clone", "VM.Console"),
    *("VM.Snapshot", "VM.Snapshot.Rollback"),
    *(f"VM.Config.{each}" for each in _SETTINGS),
)
_READING_NODES = ("Datastore.Audit", "SDN.Audit", "Sys.Audit")
_MANAGING_CLUSTER = (
    *("Datastore.Allocate", "Datastore.AllocateSpace", "Datastore.AllocateTemplate"),
    *("Permissions.Modify", "Pool.Allocate", "SDN.Use", "VM.Monitor"),
    *("Sys.AccessNetwork", "Sys.Console", "Sys.Modify", "Sys.PowerMgmt"),
)

# The administrator of a pool or a guest can keep disks and backups in every storage.
STORAGE_PRIVILEGES = ("Datastore.AllocateSpace", "Datastore.Audit")
# The privileges of a role on a pool or a guest, and on the whole cluster.
GUEST_PRIVILEGES: dict[RoleName, tuple[str, ...]] = {
    "viewer": _VIEWING,
    "operator": _OPERATING,
    "administrator": _MANAGING,
}
CLUSTER_PRIVILEGES: dict[RoleName | None, tuple[str, ...]] = {
    None: (),
    "viewer": (*_VIEWING, *_READING_NODES),
    "operator": (*_OPERATING, *_READING_NODES),
    "administrator": (*_MANAGING, *_READING_NODES, *_MANAGING_CLUSTER),
}


def format_role_id(role: RoleName, spelling: str) -> str:
    """Return the name that a client has used for a role, or else its usual one."""
    fitting = [name for name, each in ROLE_IDS.items() if each == role]
    return spelling if spelling in fitting else fitting[0]


def list_role_privileges(role_id: str) -> list[str]:
    """Return the most that a role can permit."""
    role = ROLE_IDS[role_id]
    return sorted(GUEST_PRIVILEGES[role] if role_id in GUEST_ROLE_IDS else CLUSTER_PRIVILEGES[role])
