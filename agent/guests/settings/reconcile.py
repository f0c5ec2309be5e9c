"""Moves the settings of guests that another tool has renamed, and attaches those that are owed."""

from __future__ import annotations

import logging
import time
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import ExitStack
from pathlib import Path

from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, SlipwayError
from agent.guests.settings import attachment, kept, known
from agent.node.guest_lock import GuestBusy, lock_guest
from agent.ownership.changes import select_keys_of_files
from agent.ownership.identity import GuestId, identify, parse_identity, read_own_definitions
from agent.ownership.keys import hash_definition
from agent.ownership.names import is_on_this_node
from agent.ownership.query import HA_MARKER_DIR, read_local_definition

MAX_RETRY_SECONDS = 7 * 86400

log = logging.getLogger(__name__)


def reconcile_identities() -> list[str]:
    """Return what it waits for. Raises SlipwayError if a guest lacks one of its settings."""
    return _reconcile(known.read_known(), read_own_definitions(), known.Known())


def update_identities(changed: Collection[Path]) -> list[str]:
    """Like `reconcile_identities`, after a change of these files of libvirt."""
    keys, before = select_keys_of_files(changed), known.read_known()
    # An HA-managed guest is known by its copy.
    if keys is None or any((HA_MARKER_DIR / key).exists() for key in keys):
        return reconcile_identities()
    found = {key: text for key in keys if (text := read_local_definition(key)) is not None}
    identities = {key: parse_identity(key, text) for key, text in found.items()}
    if identities == {key: before[key][1] for key in keys & before.keys()}:
        return []
    return _reconcile(before, found, {key: before[key] for key in before.keys() - keys})


def _reconcile(
    before: known.Known, definitions: Mapping[str, str], unchanged: known.Known
) -> list[str]:
    now, keys = dict(unchanged), defaultdict(list)
    for key, text in definitions.items():
        digest, seen = hash_definition(text), before.get(key, ("", ""))
        now[key] = seen if seen[0] == digest else (digest, parse_identity(key, text))
    for key, (_, identity) in now.items():
        keys[identity].append(key)
    guests = {x: GuestId(found[0], x) for x, found in keys.items() if x and len(found) == 1}
    renamed = {
        GuestId(key, identity): guests[identity]
        for key, (_, identity) in before.items()
        if identity in guests and guests[identity].key != key
    }
    try:
        for old, new in renamed.items():
            # The name's settings are another guest's, so these stay until the clash has ended.
            if old.key not in now and attachment.has_twin(new):
                now[old.key] = now.pop(new.key)
            else:
                _keep_settings(old, new)
        known.update_known(lambda _old: now)
        owed = [
            guests[x.identity] for x in kept.list_kept(ClusterSnapshot()) if x.identity in guests
        ]
    except CommandFailed:
        return ["Pacemaker to run"]
    except GuestBusy as busy:
        return [busy.message]
    if errors := [error for guest in owed for error in _settle(guest)]:
        raise SlipwayError("; ".join(errors))
    return []


def _keep_settings(old: GuestId, new: GuestId) -> None:
    with ExitStack() as locks:
        for name in sorted((old.name, new.name)):
            locks.enter_context(lock_guest(name, "reconcile", timeout=0))
        cluster = ClusterSnapshot()
        if old.key in known.read_known() and not kept.read_kept(new, cluster):
            log.info("%s was renamed to %s", old.name, new.name)
            settings = attachment.read_settings(old, cluster)
            kept.save(new, kept.make_record(new, settings, old.key), cluster)


def _settle(guest: GuestId) -> Iterator[str]:
    record, cluster = None, ClusterSnapshot()
    try:
        with lock_guest(guest.name, "reconcile", timeout=0):
            is_same = is_on_this_node(guest.kind, guest.name) and identify(guest.key) == guest
            if is_same and (record := kept.read_kept(guest, cluster)):
                attachment.settle(guest, record, cluster)
    except GuestBusy:
        return
    except SlipwayError as error:
        if record and time.time() - record.time > MAX_RETRY_SECONDS:
            kept.forget(guest, cluster)
        yield error.message
