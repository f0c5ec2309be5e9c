"""The operations with which members synchronize their second factors."""

from __future__ import annotations

from contextlib import suppress

from agent.access.sign_in.second_factors import files
from agent.access.sign_in.second_factors.model import (
    Account,
    AccountName,
    Fingerprints,
    find_record,
    is_intact,
    take_fingerprints,
)
from agent.access.sign_in.second_factors.sync import synchronize
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.guard import NoQuorumError
from agent.cluster.store.backend import RecordStore
from agent.configuration import store
from agent.configuration.store import list_member_names
from agent.core.caller import Role, acting_as
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Request, operation
from agent.runtime.dispatch import router
from agent.runtime.dispatch.member_calls import THIS_MEMBER, require_member


class SecretRequest(Request):
    """An account, and the fingerprint of the secret that a member lacks."""

    user: AccountName
    secret: str


@operation("second-factor.list", role=Role.ADMINISTRATOR, changes=False)
def list_fingerprints(_request: Request) -> dict[str, Fingerprints]:
    """Identify this node's second factors by account."""
    return {user: take_fingerprints(text) for user, text in files.read_secrets().items()}


@operation("second-factor.read", role=Role.ADMINISTRATOR, changes=False)
def send_secret(request: SecretRequest) -> str:
    """Return an account's file to another member."""
    require_member()
    text = files.read_secrets().get(request.user, "")
    if not is_intact(text) or take_fingerprints(text).secret != request.secret:
        raise SlipwayError("this node does not have that secret", code=ErrorCode.NOT_FOUND)
    return text


@operation("second-factor.sync", role=Role.ADMINISTRATOR, changes=True)
def synchronize_secrets(_request: Request) -> None:
    """Fetch new secrets, delete removed ones, and exchange which recovery codes were used."""
    cluster, node = store.find_cluster(), local_node_name()
    if cluster is None:
        return
    with files.lock_secrets():
        if not cluster.has_quorum():
            # The records may be outdated, and could bring back a secret that was removed.
            files.remember_used_codes(files.read_secrets())
            raise NoQuorumError
        errors = synchronize(cluster.store, node, fetch_secret)
        if not list_other_members():
            # A node that has created a cluster passes its second factors on to those that join.
            texts = cluster.store.texts()
            for user, text in files.read_secrets().items():
                if is_intact(text) and not find_record(user).exists(texts):
                    publish_secret(cluster.store, user)
    for error in errors.values():
        raise error


def list_other_members() -> list[str]:
    """Return the names of the other members, whether or not they are online."""
    return [name for name in list_member_names() if name != local_node_name()]


def fetch_secret(user: str, secret: str) -> str:
    """Return an account's file from any member that has this secret. Raises TransientError."""
    for node in list_other_members():
        with suppress(SlipwayError), acting_as(THIS_MEMBER):
            return router.call(send_secret, SecretRequest(user=user, secret=secret), node)
    raise TransientError(
        f"no member that responds has the second factor of {user}",
        hint=f"Start the other members, or run: slipway sign-in replace {user}",
    )


def retire_shared_secret(records: RecordStore, user: str) -> None:
    """Leave a deleted account's secret only to the members that still have the account.

    Without it, they would accept the password alone. Raises SlipwayError or OSError.
    """
    record, node = find_record(user), local_node_name()
    with files.lock_secrets():
        account = record.read(records.texts())
        if account is None or account.shared is None:
            return
        record.update(records, lambda x: (x or account).model_copy(update={"deleted_on": node}))
        # It may have been fetched again. Another secret is that of a new account.
        own = files.read_secrets().get(user)
        if own is not None and take_fingerprints(own).secret == account.shared.secret:
            (files.locate_folder() / user).unlink()


def publish_secret(records: RecordStore, user: str) -> None:
    """Make this node's secret the cluster's. Raises SlipwayError if the cluster has another."""
    text = files.read_secrets()[user]
    if not is_intact(text):
        hint = f"Run: slipway sign-in replace {user}"
        raise SlipwayError(f"the second factor of {user} on this node is damaged", hint=hint)
    own = take_fingerprints(text)

    def publish(current: Account | None) -> Account:
        if current and current.shared and current.shared.secret != own.secret:
            raise SlipwayError(
                f"the cluster already has another second factor for {user}",
                hint=f"To replace both, run: slipway sign-in replace {user}",
                code=ErrorCode.CONFLICT,
            )
        shared = own.without_used(current.shared if current else None)
        removal = current.removal if current else None
        return Account(user=user, node=local_node_name(), shared=shared, removal=removal)

    find_record(user).update(records, publish)
