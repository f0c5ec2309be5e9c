"""Updates of frequently changing records that bypass the CIB, and so cause no scheduler run.

A volatile update replaces one particular text of a record in the CIB. It is void as soon as that
record changes or is deleted, and if the update is lost, readers get the text in the CIB.

Each writer has one private node attribute: a JSON object that maps record names to the checksum of
the replaced text and the new text. An update is stored on the writer and on one other node, so it
survives the loss of either.
"""

from __future__ import annotations

import json
import logging
import zlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

from pydantic import TypeAdapter, ValidationError

from agent.cluster.pacemaker import attrd
from agent.cluster.pacemaker.query import run_query
from agent.cluster.store.records import Record
from agent.cluster.store.registry import RECORD_TYPES
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock

T = TypeVar("T")
# A member that has not set this attribute yet may read only the CIB.
SUPPORT_ATTRIBUTE = "slipway-reads-updates"
UPDATES_ATTRIBUTE = "slipway-updates-{writer}"
LOCK_PATH = Path("/run/slipway/volatile-records.lock")
# An attribute is one argument of attrd_updater, which Linux limits to 128 KiB.
MAX_ATTRIBUTE_BYTES = 120_000
_UPDATES = TypeAdapter(dict[str, tuple[int, str]])
_PREFIXES = tuple(each.name for each in RECORD_TYPES if each.is_volatile)
log = logging.getLogger(__name__)


def announce_support(own: str) -> None:
    """Announce that this member reads volatile updates. It lasts until Pacemaker stops here."""
    with suppress(SlipwayError):
        attrd.write_private_attribute(SUPPORT_ATTRIBUTE, own, "1")


def apply_updates(texts: Mapping[str, str], writers: Iterable[str]) -> dict[str, str]:
    """Return a snapshot of the records with these nodes' volatile updates applied.

    The result is for reading only: a conditional write needs the original snapshot.
    """
    updated = dict(texts)
    for writer in writers:
        with suppress(SlipwayError):
            copies = attrd.read_private_attribute(UPDATES_ATTRIBUTE.format(writer=writer))
            # The writer's own copy is written first, so it is never the older one.
            for copy in (*copies.values(), copies.get(writer, "")):
                updated |= _parse_valid_updates(copy, texts)
    return updated


def write_update(
    record: Record[T], value: T, texts: Mapping[str, str], own: str, holder: str
) -> bool:
    """Update a record of the snapshot `texts` in the memory of this node and of `holder`.

    Returns False if that is not possible. The caller must then write the record to the store.
    """
    if not record.exists(texts) or not record.name.startswith(_PREFIXES):
        return False
    try:
        online = set(run_query("crm_node", "--partition", seconds=attrd.SECONDS).split())
        if own not in online or online - attrd.read_private_attribute(SUPPORT_ATTRIBUTE).keys():
            return False
        nodes = [node for node in (own, holder) if node in online]
        with file_lock(LOCK_PATH):
            return _store_update(record.name, record.codec.format(value), texts, own, nodes)
    except (SlipwayError, OSError) as error:
        log.debug("the record %s is written to the CIB instead: %s", record.name, error)
        return False


def _store_update(
    name: str, text: str, texts: Mapping[str, str], own: str, nodes: Iterable[str]
) -> bool:
    attribute = UPDATES_ATTRIBUTE.format(writer=own)
    copies = attrd.read_private_attribute(attribute)
    for node in nodes:
        updates = _parse_updates(copies.get(node, ""))
        # `texts` may be older than other updates, so only those of deleted records are dropped.
        updates = {each: update for each, update in updates.items() if each in texts}
        updates[name] = (_compute_checksum(texts[name]), text)
        value = json.dumps(updates, separators=(",", ":"))
        if len(value) > MAX_ATTRIBUTE_BYTES:
            return False
        attrd.write_private_attribute(attribute, node, value)
    return True


def _parse_updates(value: str) -> dict[str, tuple[int, str]]:
    try:
        return _UPDATES.validate_json(value)
    except ValidationError:
        return {}


def _parse_valid_updates(value: str, texts: Mapping[str, str]) -> dict[str, str]:
    return {
        name: text
        for name, (checksum, text) in _parse_updates(value).items()
        if name in texts
        and name.startswith(_PREFIXES)
        and checksum == _compute_checksum(texts[name])
    }


def _compute_checksum(text: str) -> int:
    return zlib.crc32(text.encode())
