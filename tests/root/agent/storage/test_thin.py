"""How full a thin pool is, which the file system in it does not know."""

from __future__ import annotations

import json
from pathlib import Path

from agent.core.template import TEMPLATES
from agent.storage.thin import (
    PROFILE,
    ThinUsage,
    enable_autoextend,
    has_autoextend,
    parse_pool_usage,
    read_mounted_pool_usage,
)
from tests.unit.agent.own_node import own_folders, stand_in

MAPPED = "/dev/mapper/slipway-"


def volume(name: str, pool: str = "", data: str = "", metadata: str = "") -> dict[str, str]:
    """As lvs tells it: a thin volume has the share that it uses, a pool its metadata as well."""
    return {
        "lv_dm_path": MAPPED + name,
        "lv_name": name,
        "vg_name": "slipway",
        "pool_lv": pool,
        "lv_size": "1000000",
        "data_percent": data,
        "lv_metadata_size": "4000" if metadata else "",
        "metadata_percent": metadata,
    }


VOLUMES = [
    volume("root"),
    volume("data", data="97.50", metadata="25.00"),
    volume("images", pool="data", data="12.00"),
    {**volume("data", data="1.00", metadata="1.00"), "vg_name": "other"},
]


def test_the_pool_counts_and_not_what_lies_in_it() -> None:
    assert parse_pool_usage(VOLUMES, f"{MAPPED}images") == ThinUsage(1000000, 975000, 4000, 1000)


def test_other_file_systems_lie_in_no_pool() -> None:
    assert parse_pool_usage(VOLUMES, f"{MAPPED}root") is None
    assert parse_pool_usage(VOLUMES, "/dev/mapper/crypt") is None


def test_all_pools_are_asked_for_at_once(tmp_path: Path) -> None:
    places = {"/": "root", "/images": "images", "/no\\040space": "images"}
    rows = [f"{MAPPED}{name} {place} ext4 rw 0 0\n" for place, name in places.items()]
    said = json.dumps({"report": [{"lv": VOLUMES}]})
    with own_folders(tmp_path):
        table = Path("/etc/mounted")
        table.write_text("proc /proc proc rw 0 0\n" + "".join(rows))
        stand_in("lvs", f"echo >>/etc/asked\ncat <<'END'\n{said}\nEND")
        usage_of_data = ThinUsage(1000000, 975000, 4000, 1000)
        assert read_mounted_pool_usage(table) == {
            Path("/images"): usage_of_data,
            Path("/no space"): usage_of_data,
        }
        assert Path("/etc/asked").read_text() == "\n"


def test_what_is_used_are_whole_bytes() -> None:
    odd = [volume("data", data="33.33333", metadata="33.33"), volume("images", pool="data")]
    assert parse_pool_usage(odd, f"{MAPPED}images") == ThinUsage(1000000, 333333, 4000, 1333)


def test_a_pool_is_made_to_grow(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        stand_in("lvs", '[ "$*" = "--noheadings --options lv_profile a/b" ] && cat /etc/profile')
        stand_in("lvchange", '[ "$1 $3" = "--metadataprofile a/b" ] && echo "  $2" >/etc/profile')
        assert not has_autoextend("a", "b")
        enable_autoextend("a", "b")
        assert has_autoextend("a", "b")
    assert (TEMPLATES / f"package/etc/lvm/profile/{PROFILE}.profile").exists()
