"""Writes a container's grants into its LXC configuration, and reads them from it. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from pathlib import Path

from agent.guest_model.container import ConfigLine, ContainerConfig
from agent.guest_model.grants import Grant
from agent.guest_model.lxc.model import LXC_DIR

HOOK = "/usr/lib/slipway/lxc-grants-hook"
HOOK_KEYS = ("lxc.hook.pre-start", "lxc.hook.start-host")
# The hook has the AppArmor profile of lxc-start, which permits mounts only below this directory.
STAGING = LXC_DIR / ".grants"


def list_grants(config: ContainerConfig) -> tuple[Grant, ...]:
    """Return the grants in the order in which they are mounted."""
    return tuple(grant for line in config.lines if (grant := line.grant))


def list_places(config: ContainerConfig, name: str) -> list[tuple[Grant, Path]]:
    """Return each grant with the place from which LXC mounts it."""
    return [(grant, _get_place(name, grant)) for grant in list_grants(config)]


def _get_place(name: str, grant: Grant) -> Path:
    """A container that reboots itself mounts its previous entries, so a place keeps its meaning."""
    return STAGING / name / hashlib.sha256(f"{grant.kind} {grant.target}".encode()).hexdigest()[:16]


def with_grants(config: ContainerConfig, name: str, grants: Sequence[Grant]) -> ContainerConfig:
    """Replace the grants of the container `name`."""
    if not grants and not any(map(is_grant_line, config.lines)):
        return config
    config = config.without_lines(line.number for line in config.lines if is_grant_line(line))
    # A directory must be mounted before those inside it.
    ordered = sorted(dict.fromkeys(grants), key=lambda grant: grant.target)
    lines = [_format_entry(each, _get_place(name, each)) for each in ordered]
    lines += [f"{key} = {HOOK}" for key in HOOK_KEYS if grants]
    return ContainerConfig("\n".join([config.text.rstrip("\n"), *lines]) + "\n")


def is_grant_line(line: ConfigLine) -> bool:
    """Return whether `with_grants` has written a line."""
    return line.grant is not None or (line.key in HOOK_KEYS and line.value == HOOK)


def _format_entry(grant: Grant, place: Path) -> str:
    is_directory = grant.kind == "bind" or grant.is_usb or grant.source.endswith("/")
    text = str(grant).replace(" ", "\\040")
    # The hook fails if a source is missing. Only a grant that has been removed has no place.
    options = f"bind,optional,create={'dir' if is_directory else 'file'}"
    return f"lxc.mount.entry = {place} {grant.target[1:]} slipway-{grant.kind}={text} {options} 0 0"
