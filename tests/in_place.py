"""Runs a program that finds files in their places, on a machine that stays as it is."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import Argument, ProcessResult, run

# The tree lies over the machine's own files. What is written goes with the namespace, but for /tmp.
SCRIPT = """
set -eu
tree=$1
shift
mount -t tmpfs tmpfs /mnt
mkdir /mnt/written /mnt/work /mnt/root
{
    echo "overlay /mnt/root overlay lowerdir=$tree:/,upperdir=/mnt/written,workdir=/mnt/work"
    for folder in dev proc sys tmp; do echo "/$folder /mnt/root/$folder none rbind"; done
} >/mnt/fstab
mount --all --fstab /mnt/fstab
exec chroot /mnt/root "$@"
"""


def run_in_place(tree: Path, *argv: Argument, network: bool = False) -> ProcessResult:
    """Run the program with the tree's files at their paths below /; it may fail. What it leaves
    running ends with it.

    network: it sees this machine's, and not one of its own with nothing in it.
    """
    own = ["unshare", "--mount", "--pid", "--fork", "--kill-child"]
    own += () if network else ("--net",)
    return run([*own, "--", "sh", "-c", SCRIPT, "sh", tree, *argv], check=False, timeout=600)
