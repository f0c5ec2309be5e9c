"""The boot entry that copies the medium to RAM, with the initrd's function and real mounts."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.template import TEMPLATES

FUNCTION = TEMPLATES / "initramfs-live/usr/lib/live/boot/9991-slipway-toram.sh"
SCRIPT = """
set -e
panic() { exit 1; }
. "$1"
mount -t tmpfs medium "$2"
mkdir "$2/live" "$2/layers" "$2/slipway"
for file in live/node layers/zfs slipway/answer.toml; do head -c 3M /dev/zero >"$2/$file"; done
[ -z "$3" ] || { mkdir "$2/$3" && head -c 20M /dev/zero >"$2/$3/package.deb"; }
copy_live_to "$2" ram >&2
findmnt --noheadings --output SOURCE "$2"
find "$2" -type f -size 3M -printf '%P\\n' -o -name repository -print | sort
"""


@pytest.mark.parametrize("repository", ["repository", ""], ids=["full ISO", "installation ISO"])
def test_everything_but_the_repository_is_copied(tmp_path: Path, repository: str) -> None:
    (medium := tmp_path / "medium").mkdir()
    shell = ["unshare", "--mount", "sh", "-c", SCRIPT, "sh"]
    found = run([*shell, FUNCTION, medium, repository]).stdout
    assert found.split() == ["tmpfs", "layers/zfs", "live/node", "slipway/answer.toml"]
