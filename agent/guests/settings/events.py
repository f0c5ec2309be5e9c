"""What happens to a guest's settings in each event of its life. The caller holds its locks.

Settings that cannot be attached stay in the guest's record. The reconciler `identities` then keeps
trying, which is an alert.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from agent.access.rights import pool_of
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import current_caller
from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.files import tolerate_full_disk
from agent.core.progress import warn
from agent.guests.placement.new_guests import check_new_guest
from agent.guests.settings import attachment, kept, known
from agent.ownership.identity import GuestId, identify
from agent.ownership.keys import GuestKind, make_guest_key
from agent.ownership.names import is_on_this_node
from agent.ownership.unfinished import forget_own_volumes

RETRYING = "The node keeps trying. See: slipway reconcile status"


@contextmanager
def creating(
    kind: GuestKind,
    name: str,
    pool: str | None,
    cluster: ClusterSnapshot,
    *,
    dry_run: bool = False,
    former: GuestId | None = None,
    settings: attachment.Settings | None = None,
) -> Iterator[None]:
    """Give the guest that the block creates the settings of a new one. Raises SlipwayError.

    former: the deleted guest that the block restores. The new one gets its settings.
    settings: further ones, by the names of their handlers.
    """
    new, record = GuestId(make_guest_key(kind, name)), former and kept.read_kept(former, cluster)
    defaults = attachment.list_pool_settings(pool, cluster)
    own = (record.settings if record else {}) | (settings or {})
    if current_caller().is_delegated:
        attachment.check_new_name(new, own, cluster)
    attachment.warn_of_replaced(new, own, cluster)
    check_new_guest(new.key, cluster, is_restored=former is not None)
    if dry_run:
        yield
        return
    attachment.clear_name(new, cluster)
    known.forget(new.key)
    try:
        yield
    finally:
        forget_own_volumes(new.key)
    guest = identify(new.key)
    with uninterruptible():
        try:
            attachment.settle(guest, kept.make_record(guest, defaults | own), cluster)
            # The guest may be restored into another pool.
            attachment.attach(guest, defaults if own else {}, cluster)
        except SlipwayError as error:
            raise SlipwayError(f"{name} was created, but {error.message}", hint=RETRYING) from error
        finally:
            if former and former.identity != guest.identity:
                kept.forget(former, cluster)


@contextmanager
def renaming(
    guest: GuestId, name: str, cluster: ClusterSnapshot, *, dry_run: bool = False
) -> Iterator[None]:
    """Let a guest keep its settings while the block renames it. Raises SlipwayError."""
    new = GuestId(make_guest_key(guest.kind, name), guest.identity)
    own = attachment.read_own_settings(guest, cluster)
    is_prepared = attachment.check_new_name(new, own, cluster)
    if dry_run:
        yield
        return
    attachment.clear_name(GuestId(new.key), cluster)
    record = kept.make_record(guest, own, guest.key, *([] if is_prepared else [new.key]))
    kept.save(guest, record, cluster)
    known.forget(guest.key, new.key)
    try:
        # The guest is protected under both names, whichever it has after an interruption.
        attachment.attach(new, attachment.select_protections(own), cluster)
        yield
    except BaseException:
        _settle_or_warn(guest if is_on_this_node(guest.kind, guest.name) else new, record, cluster)
        raise
    try:
        with uninterruptible():
            attachment.settle(new, record, cluster)
    except SlipwayError as error:
        raise SlipwayError(f"{guest.name} was renamed, but {error}", hint=RETRYING) from error


@contextmanager
def keeping_settings(guest: GuestId, cluster: ClusterSnapshot) -> Iterator[None]:
    """Give a guest the settings back that the block suspends, even after an interruption."""
    cluster.refresh()
    record = kept.make_record(guest, attachment.read_own_settings(guest, cluster))
    kept.save(guest, record, cluster)
    try:
        yield
    finally:
        _settle_or_warn(guest, record, cluster)


@contextmanager
def deleting(guest: GuestId, cluster: ClusterSnapshot, *, dry_run: bool = False) -> Iterator[None]:
    """Remove the settings of the guest that the block deletes. Its protections are kept."""
    if dry_run:
        yield
        return
    own, pool = attachment.read_own_settings(guest, cluster), pool_of(guest.key)
    record = kept.make_record(guest, own, guest.key)
    risk = f"the settings of {guest.name} are lost if its deletion is interrupted"
    with tolerate_full_disk(risk):
        kept.save(guest, record, cluster)
    try:
        yield
    except BaseException:
        if is_on_this_node(guest.kind, guest.name):
            _settle_or_warn(guest, record.model_copy(update={"keys": ()}), cluster)
        else:
            _retire(guest, own, pool, cluster)
        raise
    finally:
        forget_own_volumes(guest.key)
    _retire(guest, own, pool, cluster)


def _retire(guest: GuestId, own: attachment.Settings, pool: str, cluster: ClusterSnapshot) -> None:
    try:
        with uninterruptible():
            attachment.detach(guest, cluster)
            if not own:
                return
            record = kept.make_record(
                guest, attachment.select_protections(own) if guest.identity else {}
            )
            # These are deleted first, so a pool's users cannot displace the records of others.
            if record.settings == attachment.select_protections(
                attachment.list_pool_settings(pool, cluster)
            ):
                record = record.model_copy(update={"time": 0})
            kept.save(guest, record, cluster)
            kept.delete_oldest(cluster)
    except (SlipwayError, OSError) as error:
        warn(f"some settings still name the deleted guest {guest.name}: {error}")


def _settle_or_warn(guest: GuestId, record: kept.Kept, cluster: ClusterSnapshot) -> None:
    # Undoing a change may have given the guest settings back.
    cluster.refresh()
    try:
        with uninterruptible():
            attachment.settle(guest, record, cluster)
    except (SlipwayError, OSError) as error:
        warn(f"{error}. {RETRYING}")
