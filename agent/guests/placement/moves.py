"""Checks a migration against the placement rules."""

from __future__ import annotations

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import IS_DRY_RUN
from agent.core.progress import report_note, warn
from agent.guests.container.migration.departure import MigrateRequest, migrate_container
from agent.guests.placement.new_guests import has_rules
from agent.guests.vm.migration.executor import migrate_guest
from agent.ha.placement.section import read_rules
from agent.ha.placement.state import read_state
from agent.node.guest_lock import lock_guest
from agent.ownership.keys import parse_guest_key


def check_move(
    key: str, node: str, cluster: ClusterSnapshot, *, others_follow: bool = False
) -> None:
    """Raise SlipwayError if a strict rule forbids a migration, and warn of a broken preference.

    others_follow: the caller will also move the guests that must stay together with this one.
    """
    name = parse_guest_key(key)[1]
    state = read_state(read_rules(cluster), cluster) if has_rules(name, cluster) else None
    # The migration itself reports these cases.
    if not state or node not in state.layout.hosts or state.layout.places.get(key, node) == node:
        return
    layout, followers = state.layout, state.list_followers(key)
    moving = layout.list_unit(key) if others_follow else [key, *followers]
    layouts = layout, state.after_moves({}).layout
    if reason := max(each.find_broken_rule(moving, node) for each in layouts):
        company = "".join(f" and {parse_guest_key(each)[1]}" for each in followers)
        raise SlipwayError(
            f"{name}{company} cannot move to {node}: {reason}",
            hint="Choose another node, or suspend the rule: slipway ha rule set RULE --no-enabled",
            code=ErrorCode.CONFLICT,
        )
    for text in layout.rate(moving, node).drawbacks:
        warn(text)
    if followers and current_caller().is_delegated:
        message = f"other guests move with {name}, so this needs a role on the whole cluster"
        raise SlipwayError(message, code=ErrorCode.FORBIDDEN)
    for kind, other in map(parse_guest_key, followers):
        # Pacemaker would restart a guest that cannot move, and abort its backup.
        with lock_guest(other, "migration", skip=IS_DRY_RUN.get()):
            if kind == "vm":
                migrate_guest(other, node, local_node_name(), cluster, dry_run=True)
            else:
                migrate_container(MigrateRequest(name=other, node=node, dry_run=True))
        report_note(f"{other} {'moves' if kind == 'vm' else 'is restarted'} there with {name}.")
