"""List the members in /etc/hosts, so that nodes resolve each other without DNS."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from agent.cluster.network.tunnel import tunnel_hostname
from agent.core.files import write_atomically

PATH = Path("/etc/hosts")
BEGIN = "# Members of the cluster, kept by slipway"
END = "# End of the cluster's members"


def replace_member_block(text: str, members: Mapping[str, Sequence[str]], own: str) -> str:
    """Return the file's text with a block for the other members; other lines are unchanged.

    Each name resolves to the member's address on the first link, so all its traffic takes one path.
    Each member also gets an alias for connections through the tunnel. This node (`own`) has its
    line already. Without other members, the block is removed.
    """
    kept = "".join(f"{line}\n" for line in _outside(text.splitlines()))
    lines = [
        f"{addresses[0]} {name}\n127.0.0.1 {tunnel_hostname(name)}"
        for name, addresses in sorted(members.items())
        if name != own and addresses
    ]
    region = "\n".join([BEGIN, *lines, END]) + "\n" if lines else ""
    return kept + region


def update_hosts_file(members: Mapping[str, Sequence[str]], own: str, path: Path = PATH) -> bool:
    """Write the members to the file, and return whether it changed. Raises OSError."""
    before = path.read_text() if path.exists() else ""
    after = replace_member_block(before, members, own)
    if after != before:
        write_atomically(path, after)
    return after != before


def _outside(lines: Sequence[str]) -> Iterator[str]:
    inside = False
    for line in lines:
        if line == BEGIN:
            inside = True
        elif inside and line == END:
            inside = False
        elif not inside:
            yield line
