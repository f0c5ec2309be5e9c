"""The routes that manage API tokens."""

from __future__ import annotations

from typing import Any

from pydantic import Field

from agent.access.known_accounts import spell_user
from agent.api.authentication import operations
from agent.api.authentication.model import ListedToken, RoleName, Token, TokenName
from agent.api.authentication.user_ids import REALM, format_user_id, parse_user_id
from agent.api.errors import ApiError, invalid
from agent.api.parameters import Flag, Parameters
from agent.api.routing import route
from agent.core.caller import Role
from agent.core.operation import Request
from agent.runtime.dispatch import router

TOKEN_PATH = "/access/users/{userid}/token/{tokenid}"


class UserParameters(Parameters):
    """An account."""

    userid: str = Field(max_length=255, description="USER@pam.")

    @property
    def user(self) -> str:
        """The account's name. Raises ApiError."""
        if user := parse_user_id(self.userid):
            return spell_user(user)
        raise invalid("userid", f"the only realm is {REALM}; use USER@{REALM}")


class TokenParameters(UserParameters):
    """A token of an account."""

    tokenid: TokenName = Field(description="The token's name.")


class NewTokenParameters(TokenParameters):
    """A new token."""

    comment: str = Field("", max_length=200, description="The token's purpose.")
    expire: int | None = Field(
        None,
        ge=0,
        lt=operations.YEAR_10000,
        description="Seconds since 1970, or 0 for never; default: that of the caller's own token.",
    )
    privsep: Flag | None = Field(
        None, description="With 0, the token has all rights of its user; otherwise `role` applies."
    )
    role: RoleName | None = Field(None, description="The token's highest role; default: viewer.")


def describe_token(token: Token) -> dict[str, Any]:
    """Return a token's properties. Only one with all rights of its user has `privsep` 0."""
    comment = {"comment": token.comment} if token.comment else {}
    privsep = int(token.role != "administrator")
    state = (
        {"disabled": token.disabled} if isinstance(token, ListedToken) and token.disabled else {}
    )
    return {"expire": token.expires, "privsep": privsep, "role": token.role, **comment, **state}


@route("GET", "/access/users/{userid}/token", Role.ADMINISTRATOR)
def list_tokens(params: UserParameters) -> list[dict[str, Any]]:
    """List a user's tokens, without their secrets."""
    user, tokens = params.user, router.call(operations.list_api_tokens, Request())
    return [{"tokenid": each.name, **describe_token(each)} for each in tokens if each.user == user]


@route("GET", TOKEN_PATH, Role.ADMINISTRATOR)
def read_token(params: TokenParameters) -> dict[str, Any]:
    """Return a token's role and expiry."""
    wanted = params.user, params.tokenid
    for each in router.call(operations.list_api_tokens, Request()):
        if (each.user, each.name) == wanted:
            return describe_token(each)
    raise ApiError(500, f"no such token: '{params.tokenid}' of '{params.userid}' does not exist")


@route("POST", TOKEN_PATH, Role.ADMINISTRATOR)
def create_token(params: NewTokenParameters) -> dict[str, Any]:
    """Create a token. Its secret is returned once, in `value`."""
    role = params.role or ("administrator" if params.privsep is False else "viewer")
    if params.privsep == (role == "administrator"):
        raise invalid("privsep", "it is 0 for the role administrator, and 1 for the other roles")
    request = operations.CreateTokenRequest(
        user=params.user,
        name=params.tokenid,
        role=role,
        expires=operations.read_callers_expiry() if params.expire is None else params.expire,
        comment=params.comment,
    )
    made = router.call(operations.create_api_token, request)
    token_id = format_user_id(made.token.user, made.token.name)
    return {"full-tokenid": token_id, "info": describe_token(made.token), "value": made.secret}


@route("POST", f"{TOKEN_PATH}/enable", Role.ADMINISTRATOR)
def enable_token(params: TokenParameters) -> None:
    """Enable a disabled token. Proxmox VE lacks this route."""
    request = operations.TokenRequest(user=params.user, name=params.tokenid)
    router.call(operations.enable_api_token, request)


@route("DELETE", TOKEN_PATH, Role.ADMINISTRATOR)
def revoke_token(params: TokenParameters) -> None:
    """Revoke a token on all members."""
    request = operations.TokenRequest(user=params.user, name=params.tokenid)
    router.call(operations.revoke_api_token, request)
