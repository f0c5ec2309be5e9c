"""Moves a guest's firewall to its new name."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from agent.configuration import change_section, read_section
from agent.core.errors import SlipwayError
from agent.core.progress import warn
from agent.firewall import plan
from agent.firewall.section import SECTION


@contextmanager
def carrying_rules(old: str, new: str, *, skip: bool = False) -> Iterator[None]:
    """Give both names the guest's firewall while the block renames it. Raises SlipwayError.

    After a failure, both names keep it, so the guest is filtered whichever name it has.
    """
    if skip or old not in read_section(SECTION).guest:
        yield
        return
    summary = f"rename the guest {old} to {new} in the firewall"
    change_section(SECTION, lambda config: plan.copy_guest(config, old, new), summary=summary)
    yield
    try:
        change_section(SECTION, lambda config: plan.remove(config, "guest", old), summary=summary)
    except SlipwayError as error:
        warn(f"the firewall still has rules for the old name {old}: {error.message}")
