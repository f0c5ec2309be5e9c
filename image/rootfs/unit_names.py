"""Verify that the units which a stack names exist in the built images."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from difflib import get_close_matches
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.stack import SoftwareStack

UNIT_DIRS = ("etc/systemd/system", "usr/lib/systemd/system", "usr/local/lib/systemd/system")
INSTANCE = re.compile(r"(?<=@).+(?=\.[a-z]+$)")


def check_unit_names(stack: SoftwareStack, images: Sequence[Path], base: Path) -> None:
    """Raise SlipwayError if a role names a unit that no image has.

    With such a name, a node would never become ready, or would run a service that it must not.

    Args:
        images: The squashfs images of a node.
        base: The base tree. It still has the SysV init scripts, which a role may disable.
    """
    units = {name for image in images for name in _list_units(image)}
    scripts = {f"{path.name}.service" for path in base.glob("etc/init.d/*")}
    problems = [
        f"{name} in `{key}` of the role {role.name}{_suggest_name(name, known)}"
        for role in stack.roles
        for key, names, known in (
            ("units", role.units, units),
            ("disabled", role.disabled, units | scripts),
        )
        for name in names
        if name not in known and INSTANCE.sub("", name) not in known
    ]
    if problems:
        raise SlipwayError(
            f"the stack {stack.name} names units that a node would not have: {'; '.join(problems)}",
            hint="Correct the name, or add the unit's package or file; see docs/stacks.md.",
        )


def _list_units(image: Path) -> Iterator[str]:
    for line in run(["unsquashfs", "-ls", "-dest", "", image, *UNIT_DIRS]).stdout.splitlines():
        folder, _, name = line.removeprefix("/").rpartition("/")
        if folder in UNIT_DIRS:
            yield name


def _suggest_name(name: str, known: Collection[str]) -> str:
    similar = get_close_matches(name, known, n=1, cutoff=0.85)
    return f" (did you mean {similar[0]}?)" if similar else ""
