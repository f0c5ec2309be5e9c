"""A guest's pool and grants in its life cycle."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from agent.access import plan
from agent.access.changes import change_access
from agent.access.model import AccessConfig, Grant
from agent.access.references import digest_identity, format_reference, parse_reference
from agent.access.section import SECTION
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import read_section
from agent.ownership.handler import Handler
from agent.ownership.identity import GuestId


def _make_reference(guest: GuestId) -> str:
    """A stored reference has a checksum only for a VM."""
    return format_reference(
        guest.key, digest_identity(guest.identity) if guest.kind == "vm" else ""
    )


def _match(guest: GuestId) -> Callable[[str], bool]:
    """A reference with another checksum is that of a namesake."""
    own = digest_identity(guest.identity)

    def is_own(reference: str) -> bool:
        key, checksum = parse_reference(reference)
        return key == guest.key and (not own or checksum in ("", own))

    return is_own


def _read(guest: GuestId, cluster: ClusterSnapshot) -> dict[str, Any] | None:
    config, is_own = read_section(SECTION, cluster), _match(guest)
    pool = next((name for name, x in config.pools.items() if any(map(is_own, x.guests))), "")
    own = (x for x in config.grants if x.guest and is_own(x.guest))
    grants = [x.model_dump(exclude_defaults=True, exclude={"guest"}) for x in own]
    return {"pool": pool, "grants": grants} if pool or grants else None


def _attach(guest: GuestId, value: dict[str, Any]) -> None:
    reference = _make_reference(guest)

    def edit(config: AccessConfig) -> AccessConfig:
        # The pool may have been deleted meanwhile.
        if value["pool"] in config.pools:
            config = plan.with_members(config, value["pool"], [reference])
        for each in value["grants"]:
            config = plan.with_grant(config, Grant(**each, guest=reference))
        return config

    if _read(guest, ClusterSnapshot()) != value:
        change_access(edit, f"give {format_reference(guest.key)} its pool and its grants")


def _detach(guest: GuestId) -> None:
    summary = f"remove the former guest {format_reference(guest.key)} from the permissions"
    change_access(lambda config: plan.without_references(config, _match(guest)), summary)


def _join_pool(pool: str, cluster: ClusterSnapshot) -> dict[str, Any]:
    plan.find_pool(read_section(SECTION, cluster), pool)
    return {"pool": pool, "grants": []}


HANDLERS = (
    Handler(
        "access", "pool and grants", (SECTION.name,), _read, _attach, _detach, for_pool=_join_pool
    ),
)
