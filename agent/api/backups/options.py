"""The options that a single backup and a backup job have in common."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import BeforeValidator, Field

from agent.api.errors import invalid
from agent.api.notices import NoEffect
from agent.api.parameters import Flag, Parameters, Vmid, split_words
from agent.api.properties import parse_flag_property, parse_properties
from agent.api.storages.catalogue import StorageId
from agent.backup.model import KEEP_ALL

Vmids = Annotated[tuple[Vmid, ...], BeforeValidator(split_words)]


class BackupOptions(Parameters):
    """What is backed up, and where."""

    storage: StorageId | None = None
    vmid: Vmids = ()
    all: Flag | None = None
    compress: Annotated[
        Literal["1", "zstd"] | None, NoEffect("Slipway always compresses", ("1", "zstd"))
    ] = None
    retention: str | None = Field(
        None, alias="prune-backups", description="keep-last=N; by default, all are kept."
    )
    notifications: Literal["auto", "notification-system"] | None = Field(
        None, alias="notification-mode", description="Slipway's alerts report failed jobs."
    )
    bwlimit: Literal["0"] | None = None


def parse_retention(text: str | None) -> int:
    """Return the number of backups that `prune-backups` keeps. Raises ApiError."""
    name = "prune-backups"
    values = parse_properties(name, text or "", allowed=("keep-all", "keep-last"))
    last = values.get("keep-last", "0")
    if not (last.isascii() and last.isdecimal() and len(last) < 9):
        raise invalid(name, "keep-last must be a number below 100000000")
    if int(last) and parse_flag_property(name, values, "keep-all", False):
        raise invalid(name, "keep-all cannot be combined with keep-last")
    return int(last) or KEEP_ALL
