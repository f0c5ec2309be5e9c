"""The boot entry that copies the medium to RAM, with the initrd's function and real mounts."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.core.template import TEMPLATES

FUNCTION = TEMPLATES / "initramfs-live/usr/lib/live/boot/9991-slipway-toram.sh"
SCRIPT = """
set -e
. "$1"
mount -t tmpfs medium "$2"
mkdir "$2/live" "$2/layers" "$2/slipway" "$2/repository"
for file in live/node layers/zfs slipway/answer.toml; do head -c 3M /dev/zero >"$2/$file"; done
head -c 20M /dev/zero >"$2/repository/package.deb"
copy_live_to "$2" ram >&2
findmnt --noheadings --output SOURCE "$2"
find "$2" -type f -size 3M -printf '%P\\n' -o -name repository -print | sort
"""


def test_everything_but_the_repository_is_copied(tmp_path: Path) -> None:
    (medium := tmp_path / "medium").mkdir()
    found = run(["unshare", "--mount", "sh", "-c", SCRIPT, "sh", FUNCTION, medium]).stdout
    assert found.split() == ["tmpfs", "layers/zfs", "live/node", "slipway/answer.toml"]
