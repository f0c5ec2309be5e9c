"""Renames and deletes a guest of either kind, together with everything that is kept for it."""

from __future__ import annotations

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.operation import Plan, apply_plan
from agent.guests.driver import load_driver
from agent.guests.numbers.holding import carrying_number
from agent.guests.registration import find_registration
from agent.guests.settings import events
from agent.node.guest_lock import lock_guests
from agent.ownership.identity import identify
from agent.ownership.keys import GuestKind, make_guest_key
from agent.ownership.names import check_name_free


def rename_guest(
    kind: GuestKind, name: str, new: str, cluster: ClusterSnapshot, *, dry_run: bool
) -> Plan:
    """Rename a stopped guest of this node. Raises SlipwayError or OSError."""
    driver, key = load_driver(kind), make_guest_key(kind, name)
    with (
        lock_guests({name, new}, f"{kind} rename", skip=dry_run),
        driver.lock(name, "rename", cluster, skip=dry_run),
    ):
        if not driver.is_renaming(name, new):
            check_name_free(kind, new, cluster)
        commands = driver.plan_rename(name, new, cluster, dry_run=dry_run)
        registration = find_registration(key, cluster)
        with (
            events.renaming(identify(key), new, cluster, dry_run=dry_run),
            carrying_number(kind, name, new, cluster, skip=dry_run),
        ):
            plan = apply_plan(registration.plan_removal(key, cluster), dry_run=dry_run)
            plan += apply_plan(commands, dry_run=dry_run, undo=True)
    return plan + apply_plan(registration.plan_restoration(new) if dry_run else (), dry_run=True)


def delete_guest(kind: GuestKind, name: str, cluster: ClusterSnapshot, *, dry_run: bool) -> Plan:
    """Delete a stopped guest of this node. Raises SlipwayError or OSError."""
    driver, key = load_driver(kind), make_guest_key(kind, name)
    with driver.lock(name, "delete", cluster, skip=dry_run):
        commands = driver.plan_deletion(name, cluster, dry_run=dry_run)
        with events.deleting(identify(key), cluster, dry_run=dry_run):
            plan = apply_plan(
                find_registration(key, cluster).plan_removal(key, cluster), dry_run=dry_run
            )
            return plan + apply_plan(commands, dry_run=dry_run, undo=True)
