"""Reports problems with the guest definitions on this member."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, CommandTimeout
from agent.ownership import plan, query
from agent.ownership.keys import format_guest_key, parse_claims
from agent.ownership.limits import LIMITS
from agent.ownership.plan import DefinitionsState


class DefinitionsReport(BaseModel):
    """The cluster's guests, and those with a problem on this node, named like "vm web".

    Attributes:
        known: The number of guests in the cluster.
        stale: Guests that cannot start here, because this node cannot get a current copy.
        elsewhere: Guests that are defined here but owned by another member.
        missing: Guests that this node owns but has no definition of.
        oversized: Guests of this node whose definition does not fit into the cluster store.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    known: int = 0
    stale: tuple[str, ...] = ()
    elsewhere: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()
    oversized: tuple[str, ...] = ()


def read_definitions_report(own: str, cluster: ClusterSnapshot) -> DefinitionsReport:
    """Read the current report, which is empty while the cluster is not running."""
    found, copies = query.read_local_definitions(), query.read_copy_digests()
    try:
        claimed = parse_claims(cluster.texts())
        managed = query.parse_ha_guests(cluster.configuration)
    except (CommandFailed, CommandTimeout):
        return DefinitionsReport()
    defined = dict.fromkeys(query.exclude_ha_container_configs(found, managed), "")
    everyone = frozenset(claim.node for claim in claimed.values())
    stored = query.select_stored(claimed)
    oversized = query.select_oversized(own, claimed, cluster.texts())
    return build_definitions_report(
        DefinitionsState(
            own, everyone, everyone, defined, copies, claimed, stored=stored, oversized=oversized
        )
    )


def build_definitions_report(state: DefinitionsState) -> DefinitionsReport:
    """Build the report from a member's state."""

    def titles(keys: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(map(format_guest_key, keys))

    return DefinitionsReport(
        known=len(state.claims),
        stale=titles(plan.find_stale_copies(state)),
        elsewhere=titles(plan.find_ownership_conflicts(state)),
        missing=titles(plan.find_missing_definitions(state)),
        oversized=titles(tuple(sorted(state.oversized))),
    )


def format_definitions_report(found: DefinitionsReport) -> list[str]:
    """Format the report, one line per problem."""
    lines = [f"{each}: the copy here is stale, so it does not start here" for each in found.stale]
    lines += [f"{each}: defined here, and belongs to another member" for each in found.elsewhere]
    lines += [f"{each}: belongs to this node and is not defined here" for each in found.missing]
    lines += [
        f"{each}: starts on no other member, because the cluster stores at most {LIMITS}"
        for each in found.oversized
    ]
    return lines
