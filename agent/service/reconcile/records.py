"""Turns changes of the CIB into hints, and makes sure that Pacemaker saves the CIB."""

from __future__ import annotations

import json
import time
from collections.abc import Collection
from pathlib import Path
from xml.etree import ElementTree

from agent.cluster.pacemaker import cib
from agent.cluster.pacemaker.guard import RING_PROPERTY
from agent.cluster.store.digests import get_digests_path, select_digests
from agent.cluster.store.registry import SAVE_REQUEST, Watcher
from agent.core.errors import CommandFailed, TransientError
from agent.core.files import check_free_space, write_if_changed
from agent.core.process import run
from agent.core.wait import poll_until
from agent.ownership.changes import make_ha_digests
from agent.ownership.query import parse_ha_guests

SAVING_SECONDS = 5


def reconcile_records() -> list[str]:
    """Update each watcher's digests. Raises TransientError while the saved CIB is behind."""
    try:
        live = cib.parse_version(cib.read_root())
        saved = cib.read_saved(cib.SAVED)
        is_behind = saved is None or cib.parse_version(saved) < live
        root = cib.read_configuration() if saved is None or is_behind else saved
    except CommandFailed:
        return ["Pacemaker to run"]
    _save_digests(root)
    if is_behind and not _wait_until_saved(live):
        _resume_saving()
        if not _wait_until_saved(live):
            raise TransientError(f"Pacemaker has not saved the CIB in {cib.SAVED}")
    if root.find(f"configuration/crm_config/*/nvpair[@name='{cib.TOMBSTONE}']") is not None:
        cib.purge_tombstones()
    return []


def update_records(_changed: Collection[Path]) -> list[str]:
    """Update the digests from the file that Pacemaker has just saved, without querying it."""
    if (saved := cib.read_saved(cib.SAVED)) is None:
        return reconcile_records()
    _save_digests(saved)
    return []


def _wait_until_saved(version: tuple[int, int]) -> bool:
    def is_saved() -> bool:
        saved = cib.read_saved(cib.SAVED)
        return saved is not None and cib.parse_version(saved) >= version

    return poll_until(bool, is_saved, SAVING_SECONDS)


def _resume_saving() -> None:
    """After a failed write, Pacemaker saves again only after SIGPIPE, and then the next change.

    Raises TransientError while the disk would refuse that, so that no change is made in vain.
    """
    try:
        check_free_space(cib.SAVED.parent)
    except OSError as error:
        reason = f"Pacemaker has not saved the CIB in {cib.SAVED}: {error.strerror}"
        raise TransientError(reason) from None
    run(["pkill", "--signal", "PIPE", "--exact", "pacemaker-based"], check=False)
    SAVE_REQUEST.write(cib.Cib(), int(time.time()))


def _save_digests(root: ElementTree.Element) -> None:
    # The properties are not checked, so that a later release's records still cause hints.
    pairs = cib.parse_nvpairs(root, "configuration/crm_config/cluster_property_set")
    texts = {name.removeprefix(cib.PREFIX): text for name, text in pairs.items()}
    # Another membership may have another CIB, and other members that are online.
    of_guests = make_ha_digests(parse_ha_guests(root)) | {"ring": pairs.get(RING_PROPERTY, "")}
    for watcher in Watcher:
        digests = select_digests(watcher, texts) | (of_guests if watcher is Watcher.GUESTS else {})
        write_if_changed(get_digests_path(watcher), json.dumps(digests, sort_keys=True))
