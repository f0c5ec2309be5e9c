"""Identifies the caller of a request by its token or its ticket."""

from __future__ import annotations

import hmac
import re
import time
from collections.abc import Mapping
from dataclasses import replace
from urllib.parse import unquote

from agent.api.authentication import records, tickets
from agent.api.authentication.failure_log import log_failure
from agent.api.authentication.lookups import resolve_account
from agent.api.authentication.model import RESTORED, hash_text
from agent.api.authentication.user_ids import format_user_id, parse_user_id
from agent.api.errors import ApiError
from agent.core.caller import Caller, Role

READING_METHODS = ("GET", "HEAD")
# Clients separate the scheme with "=" or a space, and the secret with "=" or ":".
TOKEN_HEADER = re.compile(r"PVEAPIToken[= ]([^!]{1,300})!([\w.-]{1,64})[=:](.*)")
TICKET_HEADER = re.compile(r"PVEAuthCookie[= ](.*)")
# fence_pve appends attributes to its cookie, which a strict parser would reject.
TICKET_COOKIE = re.compile(r'(?:^|;) *PVEAuthCookie="?([^;"]*)')


async def authenticate(method: str, headers: Mapping[str, str], client_address: str) -> Caller:
    """Return the caller, with the rights that the account has now.

    The names in `headers` are in lower case. Raises ApiError, and SlipwayError or OSError if
    this node's records cannot be read.
    """
    authorization = headers.get("authorization", "").strip()
    if authorization.startswith("PVEAPIToken"):
        return await _check_token(authorization, client_address)
    found = TICKET_HEADER.match(authorization) or TICKET_COOKIE.search(headers.get("cookie", ""))
    if not found:
        raise ApiError(401, "no ticket or API token was sent")
    csrf_token = None if method in READING_METHODS else headers.get("csrfpreventiontoken", "")
    return await _check_ticket(unquote(found[1].strip()), csrf_token, client_address)


async def _check_token(header: str, address: str) -> Caller:
    parts = TOKEN_HEADER.fullmatch(header)
    user = parse_user_id(parts[1]) if parts else None
    stored = records.find_token(user, parts[2]) if parts and user else None
    if not (parts and stored):
        log_failure("an unknown token", address, "the token does not exist")
        raise ApiError(401, "invalid API token")
    token = stored.token
    subject = format_user_id(token.user, token.name)
    if not _is_equal(hash_text(parts[3]), stored.sha256.removeprefix(RESTORED)):
        log_failure(subject, address, "the secret is wrong")
        raise ApiError(401, "invalid API token")
    if token.is_expired(time.time()):
        raise _reject(subject, address, "the API token has expired")
    if reason := records.explain_disabled(stored):
        raise _reject(subject, address, f"the API token is disabled because {reason}")
    limit = Role[token.role.upper()]
    caller, obstacle = await resolve_account(token.user, limit, with_password=False)
    if obstacle:
        raise _reject(subject, address, obstacle)
    return replace(caller, token=token.name)


async def _check_ticket(text: str, csrf_token: str | None, address: str) -> Caller:
    ticket = tickets.verify_ticket(text, time.time())
    if ticket is None:
        raise _reject("a ticket", address, "invalid or expired ticket")
    if csrf_token is not None and not _is_equal(csrf_token, ticket.csrf_token):
        raise _reject(ticket.user, address, "the header CSRFPreventionToken is missing or wrong")
    caller, obstacle = await resolve_account(ticket.user, Role.ADMINISTRATOR, with_password=True)
    if obstacle:
        raise _reject(ticket.user, address, obstacle)
    return caller


def _is_equal(one: str, other: str) -> bool:
    return hmac.compare_digest(one.encode(errors="replace"), other.encode(errors="replace"))


def _reject(subject: str, address: str, reason: str) -> ApiError:
    log_failure(subject, address, reason)
    return ApiError(401, reason)
