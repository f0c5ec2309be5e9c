"""Guests leave space for the system."""

from __future__ import annotations

from pathlib import Path

from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.storage import system_space
from tests.unit.agent.own_node import btrfs, install, own_folders, stand_in

KEEP_SPACE = TEMPLATES / "package/usr/lib/slipway/keep-space"


def test_the_system_has_a_reservation_once(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        assert system_space.system_dataset() == ""
        install("zfs")
        stand_in("findmnt", 'for last; do :; done; [ "$last" = / ] && echo zfs rpool/ROOT/slipway')
        system = system_space.system_dataset()
        assert system == "rpool/ROOT/slipway"
        folder = Path("/etc/zfs/node1", system)
        folder.mkdir(parents=True)
        assert not system_space.has_reservation(system)
        system_space.reserve_space(system)
        assert system_space.has_reservation(system)
        # Half of what is left.
        assert (folder / ".reservation").read_text() == "2000\n"


def test_on_btrfs_the_system_gets_what_was_kept_when_guests_took_the_rest(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        state = Path("/var/lib/slipway")
        state.mkdir(exist_ok=True)
        run([KEEP_SPACE])
        assert not [*state.iterdir()]
        with btrfs(state, 12 << 30):
            run([KEEP_SPACE])
            assert (state / "reserve").stat().st_size == 4 << 30
            run([KEEP_SPACE])
            assert (state / "reserve").exists()
            left = run(["df", "--block-size=1M", "--output=avail", state]).stdout.split()[-1]
            run(["fallocate", "--length", f"{int(left) - 100}M", state / "guests"])
            run([KEEP_SPACE])
            assert not (state / "reserve").exists()
            run(["fallocate", "--length", "3G", state / "system"])
            # There is not enough for another one.
            run([KEEP_SPACE])
            assert not (state / "reserve").exists()


def test_a_large_pool_gives_four_gibibytes(tmp_path: Path) -> None:
    """Without -H zfs prints a heading."""
    with own_folders(tmp_path):
        stand_in(
            "zfs",
            f'case "$1 $2" in "list -H") echo 5 {2**40} ;; "get -H") echo none ;; '
            '*) echo "$@" | tee /etc/told ;; esac',
        )
        assert not system_space.has_reservation("rpool/ROOT")
        system_space.reserve_space("rpool/ROOT")
        assert Path("/etc/told").read_text() == f"set reservation={5 + (4 << 30)} rpool/ROOT\n"
