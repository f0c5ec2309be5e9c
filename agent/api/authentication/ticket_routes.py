"""The routes of a login."""

from __future__ import annotations

import time
from typing import Annotated, Any

from pydantic import Field, SecretStr

from agent.api.authentication import login, tickets
from agent.api.authentication.user_ids import REALM, format_user_id, parse_user_id
from agent.api.errors import ApiError
from agent.api.notices import EITHER, NoEffect
from agent.api.parameters import Flag, Parameters
from agent.api.routing import client_address, route
from agent.api.workers import run_in_worker
from agent.core.caller import Role

REALM_DETAILS = {"type": "pam", "comment": "Accounts of the node and of its directory"}


class LoginParameters(Parameters):
    """The credentials of a login."""

    username: str = Field(min_length=1, max_length=255, description="USER@pam, or only USER.")
    password: SecretStr = Field(
        max_length=tickets.MAX_CHARACTERS,
        description="The password; a ticket that is to be renewed; or `totp:CODE` for a challenge.",
    )
    realm: str = Field("", max_length=64, description="Only `pam` exists.")
    otp: SecretStr = Field(SecretStr(""), max_length=64, description="A TOTP or recovery code.")
    challenge: SecretStr = Field(
        SecretStr(""), alias="tfa-challenge", description="The `ticket` of an answer with NeedTFA."
    )
    new_format: Annotated[Flag, NoEffect("only one format exists", EITHER)] = Field(
        True, alias="new-format"
    )


class RealmParameters(Parameters):
    """A realm."""

    realm: str = Field(description="Only `pam` exists.")


@route("POST", "/access/ticket", public=True)
async def create_ticket(params: LoginParameters) -> dict[str, Any]:
    """Log in, or renew a ticket. A ticket is valid on all members for two hours."""
    name, address = parse_user_id(params.username), client_address.get()
    if name is None or params.realm not in ("", REALM):
        raise ApiError(401, f"authentication failure: the only realm is {REALM}; use USER@{REALM}")
    login.screen_login(name, params.password.get_secret_value(), address)
    # An attempt that is killed would count as a failure.
    return await run_in_worker(lambda: _log_in(name, params, address), must_finish=True)


def _log_in(name: str, params: LoginParameters, address: str) -> dict[str, Any]:
    outcome = login.log_in(
        name,
        params.password.get_secret_value(),
        address,
        code=params.otp.get_secret_value(),
        challenge=params.challenge.get_secret_value(),
    )
    answer = {"username": format_user_id(outcome.user), "cap": {}}
    if isinstance(outcome, login.Challenge):
        # Clients require a CSRF token here too. It belongs to no ticket.
        unused = tickets.start_session(outcome.user, time.time()).csrf_token
        return {**answer, "ticket": outcome.text, "CSRFPreventionToken": unused, "NeedTFA": 1}
    ticket = tickets.sign_ticket(outcome)
    return {**answer, "ticket": ticket, "CSRFPreventionToken": outcome.csrf_token}


@route("GET", "/access/domains", public=True)
async def list_realms(_params: Parameters) -> list[dict[str, str]]:
    """List the realms for a login form. The only one is `pam`, also for directory users."""
    return [{"realm": REALM, **REALM_DETAILS}]


@route("GET", "/access/domains/{realm}", Role.ANYONE)
async def read_realm(params: RealmParameters) -> dict[str, str]:
    """Return a realm's type."""
    if params.realm != REALM:
        raise ApiError(500, f"domain '{params.realm}' does not exist")
    return REALM_DETAILS
