"""Bring this node's secret files and the cluster's records into line with each other."""

from __future__ import annotations

import pwd
from collections.abc import Callable
from typing import TypeAlias

from agent.access.known_accounts import is_known
from agent.access.sign_in.second_factors import files
from agent.access.sign_in.second_factors.model import (
    ACCOUNTS,
    Account,
    drop_used_codes,
    find_record,
    is_intact,
    take_fingerprints,
)
from agent.cluster.store.backend import RecordStore
from agent.core.errors import SlipwayError, TransientError

# Returns another member's file of an account, given the secret's fingerprint, or raises.
Fetch: TypeAlias = Callable[[str, str], str]


def synchronize(store: RecordStore, node: str, fetch: Fetch) -> dict[str, SlipwayError]:
    """Synchronize all accounts, and return the error of each one that failed.

    The caller holds the lock. Raises SlipwayError or OSError.
    """
    before = None
    errors: dict[str, SlipwayError] = {}
    while True:
        secrets = files.read_secrets()
        memory = files.remember_used_codes(secrets)
        accounts = ACCOUNTS.read_all(store.texts())
        if before == (secrets, accounts):
            return errors
        # A change during this pass would not start the service again, so the pass is repeated.
        before, errors = (secrets, accounts), {}
        for account in accounts.values():
            try:
                _update_file(account, secrets.get(account.user), memory, node, fetch)
                _report_used_codes(store, account, memory)
            except SlipwayError as error:
                errors[account.user] = error


def _update_file(
    account: Account, text: str | None, memory: files.Memory, node: str, fetch: Fetch
) -> None:
    user, shared, removal = account.user, account.shared, account.removal
    is_removed = removal and node in removal.members and memory.removals.get(user) != removal.id
    own = take_fingerprints(text).secret if text and is_intact(text) else None
    is_shared = shared and own == shared.secret
    if account.deleted_on and (text is None or not is_known(user, pwd.getpwnam)):
        # An account that is created here later must not find the secret.
        if is_shared or is_removed:
            (files.locate_folder() / user).unlink(missing_ok=True)
    elif shared and (is_shared or is_removed or own is None):
        # A removed secret stays until its successor has arrived, because a local account without
        # a file needs no code at all.
        source = text if text and is_shared else fetch(user, shared.secret)
        wanted = drop_used_codes(source, shared.without_used(memory.unused.get(user)))
        if wanted != text:
            files.replace_secret(user, text, wanted)
    elif is_removed:
        (files.locate_folder() / user).unlink(missing_ok=True)
    if removal and is_removed:
        files.remember_removal(user, removal.id)


def _report_used_codes(store: RecordStore, account: Account, memory: files.Memory) -> None:
    unused = memory.unused.get(account.user)

    def drop_used(current: Account | None) -> Account:
        if current is None:
            raise TransientError(f"the cluster's record of {account.user} has disappeared")
        shared = current.shared and current.shared.without_used(unused)
        return current.model_copy(update={"shared": shared})

    if drop_used(account) != account:
        find_record(account.user).update(store, drop_used)
