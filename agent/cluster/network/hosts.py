"""List the members in /etc/hosts, so that nodes resolve each other without DNS."""

from __future__ import annotations

import logging
import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.network.tunnel import tunnel_hostname
from agent.core.files import write_atomically
from agent.core.lock import file_lock

PATH = Path("/etc/hosts")
LOCK = Path("/run/slipway/hosts.lock")
BEGIN = "# Members of the cluster, kept by slipway"
END = "# End of the cluster's members"

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Block:
    """The comments before and after lines that Slipway owns."""

    begin: str
    end: str


MEMBERS = Block(BEGIN, END)


def replace_member_block(text: str, members: Mapping[str, Sequence[str]], own: str) -> str:
    """Return the file's text with a block for the other members; other lines are unchanged.

    Each name resolves to the member's address on the first link, so all its traffic takes one path.
    Each member also gets an alias for connections through the tunnel. This node (`own`) has its
    line already. Without other members, the block is removed.
    """
    lines = [
        f"{addresses[0]} {name}\n127.0.0.1 {tunnel_hostname(name)}"
        for name, addresses in sorted(members.items())
        if name != own and addresses
    ]
    return replace_block(text, MEMBERS, lines)


def update_hosts_file(members: Mapping[str, Sequence[str]], own: str, path: Path = PATH) -> bool:
    """Write the members to the file, and return whether it changed. Raises OSError."""
    return edit_hosts_file(lambda text: replace_member_block(text, members, own), path)


def edit_hosts_file(edit: Callable[[str], str], path: Path = PATH) -> bool:
    """Change the file's text, and return whether it differs. Raises OSError."""
    with file_lock(LOCK):
        before = os.fsdecode(path.read_bytes()) if path.exists() else ""
        after = edit(before)
        if after != before:
            log.info("updating %s", path)
            write_atomically(path, os.fsencode(after), mode=0o644)
    return after != before


def replace_block(text: str, block: Block, lines: Sequence[str]) -> str:
    """Return the text with these lines in the block. Without lines, the block is removed."""
    region = "\n".join([block.begin, *lines, block.end]) + "\n" if lines else ""
    if region and region in text and text.count(block.begin) == 1:
        return text
    old = text.splitlines()
    if block.begin in old and block.end not in old[old.index(block.begin) :]:
        # The administrator's own lines may follow a block that has lost its end.
        names = {tuple(line.split()[1:]) for line in region.splitlines()}
        start = old.index(block.begin)
        old[start:] = (line for line in old[start:] if tuple(line.split()[1:]) not in names)
        old = [line for line in old if line != block.begin]
    return "".join(f"{line}\n" for line in _outside(old, block)) + region


def _outside(lines: Sequence[str], block: Block) -> Iterator[str]:
    inside = False
    for line in lines:
        if line == block.begin:
            inside = True
        elif inside and line == block.end:
            inside = False
        elif not inside:
            yield line
