"""The operations on API tokens. In a cluster, they act on all members."""

from __future__ import annotations

import time
import uuid
from contextlib import suppress
from pathlib import Path

from pydantic import Field

from agent.access.known_accounts import spell_user
from agent.api.authentication import accounts, records
from agent.api.authentication.model import (
    RESTORED,
    TOKENS,
    ListedToken,
    RoleName,
    StoredToken,
    Token,
    TokenName,
    find_record,
    hash_text,
)
from agent.backup.disaster_recovery import read_saved_records
from agent.cluster import view
from agent.cluster.names import local_node_name
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import warn
from agent.runtime.dispatch import router

# Each token enlarges the CIB, which Pacemaker copies at every change.
MAX_TOKENS = 500
YEAR_10000 = 253402300800


class TokenRequest(Request):
    """The account and the name of a token."""

    user: str = Field(min_length=1, max_length=255)
    name: TokenName


class CreateTokenRequest(TokenRequest):
    """A new token. `expires` is in seconds since 1970, or 0 for a token that never expires."""

    role: RoleName
    expires: int = Field(ge=0, lt=YEAR_10000)
    comment: str = Field("", max_length=200)


class RestoreTokensRequest(Request):
    """`folder` has the decrypted settings of a lost cluster or node."""

    folder: Path


class NewToken(LenientModel):
    """A token with its secret, which cannot be shown again."""

    token: Token
    secret: str


# This must never become a task, because a task's result is stored and viewers can read it.
@operation("api.token.create", role=Role.ADMINISTRATOR, changes=True)
def create_api_token(request: CreateTokenRequest) -> NewToken:
    """Create a token for an account, and return when the online members accept it."""
    _check_account(request.user)
    if not request.comment.isprintable():
        raise SlipwayError("the comment must be one line of printable text", code=ErrorCode.INVALID)
    values = request.model_dump() | {"user": spell_user(request.user)}
    token, secret = Token(**values, created=int(time.time())), str(uuid.uuid4())
    if token.is_expired(time.time()):
        raise SlipwayError("the token's expiry is in the past", code=ErrorCode.INVALID)
    _check_not_outliving_caller(token, "create")
    store = records.open_store()
    if len(TOKENS.list_keys(store.texts())) >= MAX_TOKENS:
        raise SlipwayError(
            f"the limit of {MAX_TOKENS} API tokens is reached",
            hint="Revoke unused and expired tokens; see: slipway api token list",
            code=ErrorCode.CONFLICT,
        )
    now = time.time()
    stored = StoredToken(token=token, sha256=hash_text(secret), enabled=now, created=now)
    if not find_record(token.user, token.name).create(store, stored):
        raise SlipwayError(
            f"the API token {token.name} of {token.user} already exists",
            hint=f"Choose another name, or run: slipway api token delete {token.name} "
            f"--user {token.user}",
            code=ErrorCode.CONFLICT,
        )
    _notify_members("may reject the token")
    return NewToken(token=token, secret=secret)


@operation("api.token.list", role=Role.ADMINISTRATOR, changes=False)
def list_api_tokens(_request: Request) -> tuple[ListedToken, ...]:
    """List the tokens of all accounts, including expired and disabled ones."""
    found = (
        ListedToken(**dict(each.token), disabled=records.explain_disabled(each))
        for each in TOKENS.read_all(records.open_store().texts()).values()
    )
    return tuple(sorted(found, key=lambda token: (token.user, token.name)))


@operation("api.token.revoke", role=Role.ADMINISTRATOR, changes=True)
def revoke_api_token(request: TokenRequest) -> None:
    """Delete a token, and return when the online members reject it."""
    store, record = records.open_store(), find_record(spell_user(request.user), request.name)
    if not record.exists(store.texts()):
        raise _unknown_token_error(request)
    record.delete(store)
    _notify_members("may still accept the token")


@operation("api.token.enable", role=Role.ADMINISTRATOR, changes=True)
def enable_api_token(request: TokenRequest) -> None:
    """Make a disabled token's secret work again, and return when the online members accept it."""

    def enable(stored: StoredToken | None) -> StoredToken:
        if stored is None:
            raise _unknown_token_error(request)
        if records.is_of_deleted_account(stored):
            raise SlipwayError(
                f"the API token {request.name} belongs to an account {request.user} that was "
                "deleted, and cannot be enabled",
                hint=f"Create a new token, and run: slipway api token delete {request.name} "
                f"--user {request.user}",
                code=ErrorCode.CONFLICT,
            )
        _check_account(stored.token.user)
        _check_not_outliving_caller(stored.token, "enable")
        sha256 = stored.sha256.removeprefix(RESTORED)
        return stored.model_copy(update={"sha256": sha256, "enabled": time.time()})

    find_record(spell_user(request.user), request.name).update(records.open_store(), enable)
    _notify_members("may reject the token")


@operation("api.token.restore", role=Role.ROOT, changes=True)
def restore_api_tokens(request: RestoreTokensRequest) -> tuple[Token, ...]:
    """Add the saved tokens that have not expired and do not exist, and return them.

    They are disabled, because some may have been revoked after the backup.
    """
    saved, store = TOKENS.read_all(read_saved_records(request.folder)), records.open_store()
    added = [
        each.token
        for each in saved.values()
        if not each.token.is_expired(time.time())
        and find_record(each.token.user, each.token.name).create(store, _mark_restored(each))
    ]
    _notify_members("may reject the tokens")
    return tuple(added)


@operation("api.token.reload", role=Role.ADMINISTRATOR, changes=False)
def reload_api_tokens(_request: Request) -> None:
    """Make this member use the cluster's current tokens at once."""
    records.copy_live_records()


def read_callers_expiry() -> int:
    """Return the time at which the caller's token expires, or 0. Raises SlipwayError or OSError."""
    caller = current_caller()
    if not caller.token:
        return 0
    if stored := records.find_token(caller.name, caller.token):
        return stored.token.expires
    raise SlipwayError(f"the API token {caller.token} was revoked", code=ErrorCode.FORBIDDEN)


def _mark_restored(stored: StoredToken) -> StoredToken:
    sha256 = RESTORED + stored.sha256.removeprefix(RESTORED)
    return StoredToken(token=stored.token, sha256=sha256, created=stored.created)


def _check_account(user: str) -> None:
    if reason := accounts.find_obstacle(user, with_password=False):
        raise SlipwayError(f"{user} cannot have a token: {reason}", code=ErrorCode.INVALID)


def _check_not_outliving_caller(token: Token, action: str) -> None:
    if (latest := read_callers_expiry()) and not 0 < token.expires <= latest:
        raise SlipwayError(
            f"a token cannot {action} a token that expires later than it does",
            hint=f"Log in with a password, or run: slipway api token {action}",
            code=ErrorCode.FORBIDDEN,
        )


def _unknown_token_error(request: TokenRequest) -> SlipwayError:
    return SlipwayError(
        f"the API token {request.name} of {request.user} does not exist",
        hint="See: slipway api token list",
        code=ErrorCode.NOT_FOUND,
    )


def _notify_members(consequence: str) -> None:
    """The change is committed, so a failure here must not hide it, or a new secret."""
    if not records.is_member():
        return
    late = ["the other members"]
    with suppress(SlipwayError, OSError):
        members = view.read_members(local_node_name())
        calls = router.call_in_parallel(reload_api_tokens, Request(), members.online)
        late = [x for x in sorted(members.members) if x not in calls or calls[x].exception()]
    if late:
        warn(f"{', '.join(late)} did not confirm the change, and {consequence} until it arrives")
