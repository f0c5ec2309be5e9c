"""The operations on the second factors of accounts. In a cluster, they act on all members."""

from __future__ import annotations

import pwd
import uuid
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from pydantic import Field

from agent.access.known_accounts import is_known, spell_user
from agent.access.sign_in import coverage
from agent.access.sign_in.second_factors import files
from agent.access.sign_in.second_factors import operations as members
from agent.access.sign_in.second_factors.model import (
    ACCOUNTS,
    Account,
    AccountName,
    Fingerprints,
    Removal,
    drop_used_codes,
    find_record,
    is_account_file,
    is_intact,
    take_fingerprints,
)
from agent.access.sign_in.second_factors.sync import synchronize
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.configuration import store
from agent.core.caller import Role, acting_as
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import warn
from agent.node import config, second_factor
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER


class AccountRequest(Request):
    """The name of a local or directory account."""

    user: AccountName


class RestoreRequest(Request):
    """A directory with a file for each account, as in a backup of the settings, and some accounts.

    A backup cannot know which secrets were deleted after it, so no account is implied.
    """

    folder: Path
    users: tuple[AccountName, ...] = Field(min_length=1)


class NewSecondFactor(LenientModel):
    """A TOTP secret as a URI and as a QR code for a terminal, and its recovery codes."""

    uri: str
    qr_code: str
    codes: tuple[str, ...]


class SecondFactor(LenientModel):
    """An account's secret on one node, and the number of its unused recovery codes."""

    user: str
    node: str
    shared: bool
    recovery_codes: int


class SecondFactorList(LenientModel):
    """The second factors of all members, and the reason for each member that is missing."""

    second_factors: tuple[SecondFactor, ...]
    errors: dict[str, str] = {}


# This must never become a task, because a task's result is stored and viewers can read it.
@operation("sign-in.enrol", role=Role.ADMINISTRATOR, changes=True)
@coverage.reporting_lost_logins()
def enrol_account(request: AccountRequest) -> NewSecondFactor:
    """Create a TOTP secret for all members, or for this node alone if that is not possible."""
    user, node = spell_user(request.user), local_node_name()
    with files.lock_secrets():
        cluster = _catch_up()
        account = find_record(user).read(cluster.store.texts()) if cluster else None
        if cluster and account and account.deleted_on and _is_gone_from_members(account):
            account = Account(user=user, node=node, removal=account.removal)
            find_record(user).write(cluster.store, account)
        shared, before = account.shared if account else None, files.read_secrets().get(user)
        # Running the command on each node gives each its own secret.
        is_others = bool(account and shared and (account.node != node or account.deleted_on))
        is_copy = shared and before and take_fingerprints(before).secret == shared.secret
        if (shared or before is not None) and not (is_others and (is_copy or before is None)):
            raise SlipwayError(
                f"{user} has a second factor",
                hint=f"To get a new one, run: slipway sign-in replace {user}",
                code=ErrorCode.CONFLICT,
            )
        secret = _write_new_secret(user, before, is_shared=bool(cluster and not shared))
        # The secret is in force now, so nothing may keep it from being shown.
        is_published = cluster and not shared and _try_to_publish(cluster, user)
    if is_published:
        _notify_members()
    elif shared:
        warn(f"{user} now has a separate second factor on {node}; other members keep theirs")
    elif store.find_cluster():
        warn(f"only {node} has this second factor; with quorum, run: slipway sign-in share {user}")
    return secret


# Like an enrolment, this must never become a task.
@operation("sign-in.replace", role=Role.ADMINISTRATOR, changes=True)
@coverage.reporting_lost_logins()
def replace_account(request: AccountRequest) -> NewSecondFactor:
    """Replace an account's secrets on all members. Each keeps its own until it has the new one."""
    user, node = spell_user(request.user), local_node_name()
    with files.lock_secrets():
        cluster = _catch_up()
        secrets = files.read_secrets()
        if user not in secrets and not _may_be_enrolled_elsewhere(user):
            raise _not_enrolled_error(user, "any member")
        files.remember_used_codes(secrets)
        secret = _write_new_secret(user, secrets.get(user), is_shared=bool(cluster))
        is_published = cluster and _try_to_supersede(cluster, user)
    if is_published:
        _notify_members()
    elif store.find_cluster():
        warn(f"only the secret on {node} was replaced; repeat the command with quorum")
    return secret


def _write_new_secret(user: str, before: str | None, *, is_shared: bool) -> NewSecondFactor:
    conf = corosync_conf.read_corosync_conf() if is_shared else None
    label = conf.cluster_name if conf else config.load().fqdn
    files.locate_folder().mkdir(mode=0o700, parents=True, exist_ok=True)
    with TemporaryDirectory(prefix=".", dir=files.locate_folder()) as staged:
        secret = second_factor.enrol_user(user, label, Path(staged))
        qr_code = second_factor.render_qr_code(secret.uri)
        files.replace_secret(user, before, Path(staged, user).read_text())
    return NewSecondFactor(uri=secret.uri, qr_code=qr_code, codes=secret.codes)


@operation("sign-in.share", role=Role.ADMINISTRATOR, changes=True)
@coverage.reporting_lost_logins()
def share_account(request: AccountRequest) -> None:
    """Give this node's secret of an account to all members that have none for it."""
    user = spell_user(request.user)
    with files.lock_secrets():
        snapshot = store.read_snapshot(for_change=True)
        _catch_up()
        if user not in files.read_secrets():
            raise _not_enrolled_error(user, "this node")
        if snapshot.cluster:
            members.publish_secret(snapshot.store, user)
    _notify_members()


@operation("sign-in.restore", role=Role.ROOT, changes=True)
@coverage.reporting_lost_logins()
def restore_accounts(request: RestoreRequest) -> tuple[str, ...]:
    """Give all members the saved secrets of accounts that have none, and return those accounts.

    The recovery codes are left out, because any of them may have been used after the backup.
    """
    saved, restored = _read_saved_secrets(request), []
    with files.lock_secrets():
        snapshot = store.read_snapshot(for_change=True)
        _catch_up()
        present = files.read_secrets()
        known = files.remember_used_codes(present).unused
        for user, text in saved.items():
            account = find_record(user).read(snapshot.store.texts()) if snapshot.cluster else None
            secret = take_fingerprints(text).secret
            own = take_fingerprints(present.get(user, text))
            if (account and account.shared) or own.secret != secret:
                warn(f"{user} has a second factor, which is kept")
                continue
            # An interrupted run may have written the file without sharing it.
            if user not in present:
                if user in known and known[user].secret == secret:
                    warn(f"the secret of {user} was deleted; run: slipway sign-in enrol {user}")
                    continue
                no_codes = Fingerprints(secret=secret, codes=())
                files.replace_secret(user, None, drop_used_codes(text, no_codes))
            if snapshot.cluster:
                members.publish_secret(snapshot.store, user)
            restored.append(user)
    _notify_members()
    return tuple(restored)


def _read_saved_secrets(request: RestoreRequest) -> dict[str, str]:
    paths = (x for x in sorted(request.folder.glob("*")) if x.is_file() and is_account_file(x.name))
    texts = {path.name: path.read_text(errors="replace") for path in paths}
    if not any(map(is_intact, texts.values())):
        raise SlipwayError(
            "the directory has no TOTP secrets",
            where=str(request.folder),
            hint="Name the directory second-factor in the decrypted settings.",
            code=ErrorCode.NOT_FOUND,
        )
    if missing := [user for user in request.users if user not in texts]:
        raise SlipwayError(
            f"the backup has no TOTP secret of {', '.join(missing)}",
            hint=f"It has those of {', '.join(texts)}.",
            code=ErrorCode.NOT_FOUND,
            field="users",
        )
    for user in (user for user in request.users if not is_intact(texts[user])):
        warn(f"the saved second factor of {user} is damaged; run: slipway sign-in enrol {user}")
    return {user: texts[user] for user in request.users if is_intact(texts[user])}


@operation("sign-in.remove", role=Role.ADMINISTRATOR, changes=True)
def unenrol_account(request: AccountRequest) -> None:
    """Delete an account's secrets on all members, or without quorum on this node."""
    node = local_node_name()
    with files.lock_secrets():
        secrets = files.read_secrets()
        # A secret that was enrolled while the directory was down has the name as it was typed.
        user = request.user if request.user in secrets else spell_user(request.user)
        cluster = _catch_up()
        coverage.check_no_lockout(user, coverage.list_nodes() if cluster else [node])
        if cluster is None:
            second_factor.delete_second_factor(user, files.locate_folder())
            with suppress(OSError):
                files.remember_used_codes(secrets)
            if store.find_cluster():
                warn(f"only the file on {node} was deleted; repeat the command with quorum")
            return
        account = find_record(user).read(cluster.store.texts())
        # The command may be repeated on another node.
        is_recorded = account and (account.shared or account.node != node)
        if not (is_recorded or user in secrets or _may_be_enrolled_elsewhere(user)):
            raise _not_enrolled_error(user, "any member")
        removal = Removal(id=uuid.uuid4().hex, members=(node, *members.list_other_members()))
        find_record(user).write(cluster.store, Account(user=user, node=node, removal=removal))
        (files.locate_folder() / user).unlink(missing_ok=True)
        files.remember_removal(user, removal.id)
    _notify_members()


@operation("sign-in.list", role=Role.ADMINISTRATOR, changes=False)
def list_accounts(_request: Request) -> SecondFactorList:
    """List the second factors that each member has."""
    cluster = store.find_cluster()
    accounts = ACCOUNTS.read_all(cluster.store.texts() if cluster else {}).values()
    shared = {(each.user, each.shared.secret) for each in accounts if each.shared}
    found, errors = _query_members()
    rows = (
        SecondFactor(
            user=user, node=node, shared=(user, x.secret) in shared, recovery_codes=len(x.codes)
        )
        for node, secrets in found.items()
        for user, x in secrets.items()
    )
    ordered = sorted(rows, key=lambda row: (row.user, row.node))
    return SecondFactorList(second_factors=tuple(ordered), errors=errors)


def _catch_up() -> store.Cluster | None:
    """Synchronize this node. Returns None if it is standalone or cannot change the cluster."""
    cluster = store.find_cluster()
    with suppress(SlipwayError):
        if cluster and cluster.has_quorum():
            synchronize(cluster.store, local_node_name(), members.fetch_secret)
            return cluster
    return None


def _try_to_publish(cluster: store.Cluster, user: str) -> bool:
    try:
        members.publish_secret(cluster.store, user)
    except (SlipwayError, OSError) as error:
        warn(str(error))
        return False
    return True


def _try_to_supersede(cluster: store.Cluster, user: str) -> bool:
    """One record both removes all earlier secrets and names their successor."""
    try:
        node, shared = local_node_name(), take_fingerprints(files.read_secrets()[user])
        removal = Removal(id=uuid.uuid4().hex, members=tuple(members.list_other_members()))
        account = Account(user=user, node=node, shared=shared, removal=removal)
        find_record(user).write(cluster.store, account)
    except (SlipwayError, OSError) as error:
        warn(str(error))
        return False
    return True


def _notify_members() -> None:
    """Wait until the other members have the change. Offline members catch up later."""
    with acting_as(THIS_MEMBER):
        nodes = members.list_other_members()
        calls = router.call_in_parallel(members.synchronize_secrets, Request(), nodes)
    if late := [node for node, each in calls.items() if each.exception()]:
        warn(f"the change is not confirmed by {', '.join(late)}, which will catch up later")


def _query_members() -> tuple[dict[str, dict[str, Fingerprints]], dict[str, str]]:
    nodes = [local_node_name(), *members.list_other_members()]
    found, errors = {}, {}
    for node, each in router.call_in_parallel(members.list_fingerprints, Request(), nodes).items():
        try:
            found[node] = each.result()
        except SlipwayError as error:
            errors[node] = error.message
    return found, errors


def _is_gone_from_members(account: Account) -> bool:
    found, errors = _query_members()
    secrets = {each[account.user].secret for each in found.values() if account.user in each}
    return not errors and not (account.shared and account.shared.secret in secrets)


def _may_be_enrolled_elsewhere(user: str) -> bool:
    found, errors = _query_members()
    is_found = any(user in each for each in found.values())
    return is_found or bool(errors and is_known(user, pwd.getpwnam))


def _not_enrolled_error(user: str, place: str) -> SlipwayError:
    return SlipwayError(f"{user} has no second factor on {place}", code=ErrorCode.NOT_FOUND)
