"""SMART attributes of ATA disks.

Manufacturers use the same number for different things. The name, which smartctl takes from its
drive database, says what an attribute means on this model.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

SmartAttribute = Mapping[str, Any]

REALLOCATED, REPORTED, PENDING = 5, 187, 197
# Numbers 5, 187 and 197 count permanent damage, except under these names.
HARMLESS_NAMES = re.compile(r"Retried_.*|Unknown_.*|Not_In_Use|.*Pending.*|ECC_Error_Count")
PENDING_SECTORS = re.compile(r".*Pending_Sector.*")
# Their normalized value falls from 100 as an SSD wears, even where the name says "Used".
LIFE_LEFT_NAMES = re.compile(
    r"SSD_Life_?Left.*|Lifetime_Left|.*Life(time)?_Remain.*|Remaining_Life.*"
    r"|Percent_Lifetime_Used|Perc_Rated_Life_Used"
)
# smartctl also gives these names to attributes of SSDs that it does not know.
DEFAULT_NAMES = ("Wear_Leveling_Count", "Media_Wearout_Indicator")
# Some controllers have the remaining percentage in the raw value of these.
RAW_PERCENT_NAMES = ("Remaining_Lifetime_Perc", "SSD_Life_Left")


def count_bad_sectors(table: Sequence[SmartAttribute]) -> int:
    """The sectors or blocks that were retired, or whose data was lost."""
    rows = (row for row in table if row["id"] in (REALLOCATED, REPORTED, PENDING))
    return sum(_raw_count(row) for row in rows if not HARMLESS_NAMES.fullmatch(row.get("name", "")))


def count_pending(table: Sequence[SmartAttribute]) -> int:
    """The sectors that cannot be read at present."""
    rows = (row for row in table if row["id"] == PENDING)
    return sum(_raw_count(row) for row in rows if PENDING_SECTORS.fullmatch(row.get("name", "")))


def estimate_wear(table: Sequence[SmartAttribute]) -> int | None:
    """The percentage of an SSD's endurance that is used; None when no attribute has it."""
    remaining = [
        _percent_left(row) for row in table if LIFE_LEFT_NAMES.fullmatch(row.get("name", ""))
    ]
    # A value of 0 here is an attribute without a normalized value. Number 230 counts upwards.
    remaining = [value for value in remaining if value <= 100] or [
        row["value"]
        for row in table
        if row.get("name") in DEFAULT_NAMES and row["id"] != 230 and 0 < row["value"] <= 100
    ]
    return 100 - min(remaining) if remaining else None


def _percent_left(row: SmartAttribute) -> int:
    value, raw = int(row["value"]), _raw_count(row)
    # Those controllers set no flags, and leave the normalized value at 100 or count it upwards.
    unflagged = row.get("flags", {}).get("value") == 0
    if (
        row["name"] in RAW_PERCENT_NAMES
        and unflagged
        and 0 < raw <= 100
        and value in (100, 100 - raw)
    ):
        return raw
    return value


def _raw_count(row: SmartAttribute) -> int:
    """The first number that smartctl prints. The rest of the 48 bits is the manufacturer's."""
    printed = re.match(r"\d+\b", row["raw"].get("string", ""))
    count = int(printed[0]) if printed else int(row["raw"]["value"])
    return count & (0xFFFF if row["id"] == REPORTED else 0xFFFFFFFF)
