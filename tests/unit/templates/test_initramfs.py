"""Scripts of the initrd, in this machine's shell; what they ask is answered as the tools do."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES

SCRIPT = TEMPLATES / "initramfs/etc/initramfs-tools/scripts/local-premount/slipway-zfs"
ROOT = "ZFS=rpool/ROOT/system"
OTHER = "   pool: tank\n     id: 1\n  state: ONLINE\n config:\n\n\ttank  ONLINE\n"
OURS = "   pool: rpool\n     id: 2\n  state: {0}\n config:\n\n\trpool  {0}\n"
TOOLS = """slept=0
modprobe() { :; }
sleep() { slept=$((slept + $1)); }
zpool() {
    while IFS= read -r line; do echo "$line"; done <"look$((slept < last ? slept : last))"
}"""


def seconds_waited(folder: Path, root: str, *found: str) -> int:
    """How long the script sleeps, while each look at the disks finds another state. The last
    stays.
    """
    for number, state in enumerate(found):
        text = OTHER + (OURS.format(state) if state else "")
        (folder / f"look{number}").write_text(text)
    line = f"{TOOLS}\ntrap 'echo $slept' EXIT\nlast={len(found) - 1}\n. {SCRIPT}"
    return int(run(["sh", "-c", line], env={"ROOT": root}, cwd=folder).stdout)


@pytest.mark.parametrize(
    ("found", "seconds"),
    [
        (["ONLINE"], 0),
        ([*[""] * 12, "ONLINE"], 12),
        ([*["UNAVAIL"] * 70, "ONLINE"], 70),
        ([*["DEGRADED"] * 5, "ONLINE"], 5),
        (["DEGRADED"], 20),
        ([*[""] * 30, "DEGRADED"], 30),
        ([""], 180),
    ],
    ids=["all", "late", "parts late", "a mirror's half late", "a half gone", "late half", "none"],
)
def test_the_pool_of_the_root_is_waited_for(found: list[str], seconds: int, tmp_path: Path) -> None:
    assert seconds_waited(tmp_path, ROOT, *found) == seconds


def test_other_roots_do_not_wait(tmp_path: Path) -> None:
    assert seconds_waited(tmp_path, "/dev/mapper/slipway-root", "") == 0
