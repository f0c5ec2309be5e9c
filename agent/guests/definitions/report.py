"""Reports problems with the guest definitions on this member."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict

from agent.cluster.pacemaker.cib import Cib
from agent.core.errors import CommandFailed, CommandTimeout
from agent.guests.definitions import look, plan
from agent.guests.definitions.model import claims, title
from agent.guests.definitions.plan import DefinitionsState


class Guests(BaseModel):
    """The cluster's guests, and those with a problem on this node, named like "vm web".

    Attributes:
        known: The number of guests in the cluster.
        stale: Guests that cannot start here, because this node has no current copy.
        elsewhere: Guests that are defined here but owned by another member.
        missing: Guests that this node owns but has no definition of.
    """

    model_config = ConfigDict(frozen=True, extra="forbid")

    known: int = 0
    stale: tuple[str, ...] = ()
    elsewhere: tuple[str, ...] = ()
    missing: tuple[str, ...] = ()


def read(own: str) -> Guests:
    """Read the current report, which is empty while the cluster is not running."""
    found, copies = look.definitions(), look.copies()
    try:
        claimed = claims(Cib().texts())
        managed = look.managed() if claimed else frozenset()
    except (CommandFailed, CommandTimeout):
        return Guests()
    defined = dict.fromkeys(look.counting(found, managed), "")
    everyone = frozenset(claim.node for claim in claimed.values())
    return compose(DefinitionsState(own, everyone, everyone, defined, copies, claimed))


def compose(state: DefinitionsState) -> Guests:
    """Build the report from a member's state."""

    def titles(keys: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(map(title, keys))

    return Guests(
        known=len(state.claims),
        stale=titles(plan.stale(state)),
        elsewhere=titles(plan.conflicts(state)),
        missing=titles(plan.missing(state)),
    )


def lines(found: Guests) -> list[str]:
    """Format the report, one line per problem."""
    said = [f"{each}: the copy here is stale, so it does not start here" for each in found.stale]
    said += [f"{each}: defined here, and belongs to another member" for each in found.elsewhere]
    said += [f"{each}: belongs to this node and is not defined here" for each in found.missing]
    return said
