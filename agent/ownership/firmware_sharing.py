"""Decides which bundles of firmware state are sent to the other members.

The CIB holds only each VM's newest version number. A member with an older bundle requests the
newer one, and does not start the VM meanwhile.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence

from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import FIRMWARE_REQUESTS, FIRMWARE_VERSIONS
from agent.core.errors import SlipwayError
from agent.ownership.bundles import BundleVersion, FirmwareBundle, list_bundles
from agent.ownership.firmware_state import FirmwareState
from agent.ownership.firmware_transfer import send_bundles
from agent.ownership.keys import format_guest_key

ANNOUNCED = FIRMWARE_VERSIONS.with_codec(BundleVersion.parse)
# A member that needs more requests the next ones when these have arrived.
MAX_REQUESTS = 100
# `slipway ha add` sends a bundle before HA manages the VM, so bundles are not deleted at once.
UNMANAGED_SECONDS = 24 * 3600


def parse_announced_version(texts: Mapping[str, str], key: str) -> BundleVersion:
    """Return the newest version that the cluster knows of."""
    return ANNOUNCED[key].read(texts) or BundleVersion()


def check_firmware_up_to_date(state: FirmwareState, texts: Mapping[str, str]) -> None:
    """Raise SlipwayError if the cluster knows of newer state than this node has."""
    newest = state.newest()
    if parse_announced_version(texts, state.key) > (newest.version if newest else BundleVersion()):
        raise SlipwayError(
            f"UEFI variables and TPM state of {format_guest_key(state.key)} on {state.own} "
            "are out of date",
            hint="they arrive when a node that has the newest is online. If all such nodes are "
            f"lost, accept the older state: slipway ha remove {state.vm.name}",
        )


def publish_bundle(key: str, own: str, others: Sequence[str], shared: RecordStore) -> None:
    """Send and announce this node's bundle of a VM if it is new. Raises SlipwayError.

    It is announced even if a member has not received it: that one then requests it.
    """
    _publish(_unpublished(list_bundles(key), own, shared.texts()), own, others, shared)


def exchange_bundles(
    own: str, others: Sequence[str], managed: Collection[str], shared: RecordStore
) -> None:
    """Publish this node's new bundles, make and answer requests, and delete old bundles.

    others: the other members that are online. Raises SlipwayError, OSError.
    """
    # In this order: a bundle arrives before its version is announced.
    texts = shared.texts()
    bundles = list_bundles()
    _request(bundles, own, managed, texts, shared)
    _prune(bundles, own, managed, texts, shared)
    bundles = {key: found for key, found in bundles.items() if key in managed}
    _publish(_unpublished(bundles, own, texts), own, others, shared)
    answers = {}
    for node in others:
        requested = FIRMWARE_REQUESTS[node].read(texts) or ()
        answers[node] = [each.path for each in _answers(requested, bundles, own, others, texts)]
    send_bundles(own, answers)


def _unpublished(
    bundles: Mapping[str, Sequence[FirmwareBundle]], own: str, texts: Mapping[str, str]
) -> dict[str, FirmwareBundle]:
    newest = {key: found[-1] for key, found in bundles.items()}
    return {
        key: bundle
        for key, bundle in newest.items()
        if bundle.node == own and bundle.version > parse_announced_version(texts, key)
    }


def _publish(
    new: Mapping[str, FirmwareBundle], own: str, others: Sequence[str], shared: RecordStore
) -> None:
    try:
        send_bundles(own, dict.fromkeys(others, [bundle.path for bundle in new.values()]))
    finally:
        for key, bundle in new.items():
            ANNOUNCED[key].write(shared, bundle.version)


def _request(
    bundles: Mapping[str, Sequence[FirmwareBundle]],
    own: str,
    managed: Collection[str],
    texts: Mapping[str, str],
    shared: RecordStore,
) -> None:
    here = {key: found[-1].version for key, found in bundles.items()}
    behind = [
        key
        for key in sorted(managed)
        if parse_announced_version(texts, key) > here.get(key, BundleVersion())
    ]
    record, wanted = FIRMWARE_REQUESTS[own], tuple(behind[:MAX_REQUESTS])
    if wanted and wanted != record.read(texts):
        record.write(shared, wanted)
    elif not wanted and record.exists(texts):
        record.delete(shared)


def _answers(
    requested: Sequence[str],
    bundles: Mapping[str, Sequence[FirmwareBundle]],
    own: str,
    others: Sequence[str],
    texts: Mapping[str, str],
) -> Iterator[FirmwareBundle]:
    """The author answers. If it is offline or lacks its bundle, every member that has it does."""
    for key in requested:
        if key in bundles and (bundle := bundles[key][-1]).version >= parse_announced_version(
            texts, key
        ):
            lacks = key in (FIRMWARE_REQUESTS[bundle.node].read(texts) or ())
            if bundle.node == own or bundle.node not in others or lacks:
                yield bundle


def _prune(
    bundles: Mapping[str, Sequence[FirmwareBundle]],
    own: str,
    managed: Collection[str],
    texts: Mapping[str, str],
    shared: RecordStore,
) -> None:
    """This node's own bundle of a managed VM stays: it shows that the node has written one."""
    for key, found in bundles.items():
        old = [bundle for bundle in found[:-1] if bundle.node != own]
        if key not in managed and time.time() - found[-1].path.stat().st_mtime > UNMANAGED_SECONDS:
            if parse_announced_version(texts, key) == found[-1].version:
                ANNOUNCED[key].delete_if_unchanged(shared, texts)
            old = list(found)
        for bundle in old:
            bundle.path.unlink(missing_ok=True)
