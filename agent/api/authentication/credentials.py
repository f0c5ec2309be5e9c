"""Identifies the caller of a request by its token or its ticket."""

from __future__ import annotations

import hmac
import re
import time
from collections.abc import Hashable, Mapping
from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from urllib.parse import unquote

from agent.access.identity import identify_account
from agent.access.rights import read_rights
from agent.api.authentication import accounts, records, tickets
from agent.api.authentication.failure_log import log_failure
from agent.api.authentication.file_cache import identify_version
from agent.api.authentication.model import hash_text
from agent.api.authentication.user_ids import format_user_id, parse_user_id
from agent.api.errors import ApiError
from agent.core.caller import Caller, Role

ACCOUNT_FILES = (Path("/etc/passwd"), Path("/etc/group"))
CACHE_SECONDS = 2.0
READING_METHODS = ("GET", "HEAD")
# Clients separate the scheme with "=" or a space, and the secret with "=" or ":".
TOKEN_HEADER = re.compile(r"PVEAPIToken[= ]([^!]{1,300})!([\w.-]{1,64})[=:](.*)")
TICKET_HEADER = re.compile(r"PVEAuthCookie[= ](.*)")
# fence_pve appends attributes to its cookie, which a strict parser would reject.
TICKET_COOKIE = re.compile(r'(?:^|;) *PVEAuthCookie="?([^;"]*)')


def authenticate(method: str, headers: Mapping[str, str], client_address: str) -> Caller:
    """Return the caller, with the rights that the account has now. Starts no process.

    The names in `headers` are in lower case. Raises ApiError 401, and SlipwayError or OSError if
    this node's records cannot be read.
    """
    authorization = headers.get("authorization", "").strip()
    if authorization.startswith("PVEAPIToken"):
        return _check_token(authorization, client_address)
    found = TICKET_HEADER.match(authorization) or TICKET_COOKIE.search(headers.get("cookie", ""))
    if not found:
        raise ApiError(401, "no ticket or API token was sent")
    csrf_token = None if method in READING_METHODS else headers.get("csrfpreventiontoken", "")
    return _check_ticket(unquote(found[1].strip()), csrf_token, client_address)


def _check_token(header: str, address: str) -> Caller:
    parts = TOKEN_HEADER.fullmatch(header)
    user = parse_user_id(parts[1]) if parts else None
    stored = records.find_token(user, parts[2]) if parts and user else None
    if not (parts and stored):
        log_failure("an unknown token", address, "the token does not exist")
        raise ApiError(401, "invalid API token")
    token = stored.token
    subject = format_user_id(token.user, token.name)
    if not _is_equal(hash_text(parts[3]), stored.sha256):
        log_failure(subject, address, "the secret is wrong")
        raise ApiError(401, "invalid API token")
    if token.is_expired(time.time()):
        raise _reject(subject, address, "the API token has expired")
    caller, obstacle = _resolve_account(token.user, Role[token.role.upper()], token.name, _stamp())
    if obstacle:
        raise _reject(subject, address, obstacle)
    return caller


def _check_ticket(text: str, csrf_token: str | None, address: str) -> Caller:
    ticket = tickets.verify_ticket(text, time.time())
    if ticket is None:
        raise _reject("a ticket", address, "invalid or expired ticket")
    if csrf_token is not None and not _is_equal(csrf_token, ticket.csrf_token):
        raise _reject(ticket.user, address, "the header CSRFPreventionToken is missing or wrong")
    caller, obstacle = _resolve_account(ticket.user, Role.ADMINISTRATOR, "", _stamp())
    if obstacle:
        raise _reject(ticket.user, address, obstacle)
    return caller


@lru_cache(maxsize=256)
def _resolve_account(user: str, limit: Role, token: str, _version: Hashable) -> tuple[Caller, str]:
    """Return the caller, and the reason why the account is blocked, if it is."""
    obstacle = accounts.find_obstacle(user, with_password=not token)
    return replace(identify_account(user, limit), token=token), obstacle


def _stamp() -> Hashable:
    """Changes at once with the grants and the local accounts, and soon for the directory."""
    versions = tuple(map(identify_version, (accounts.SHADOW, *ACCOUNT_FILES)))
    return read_rights(), versions, time.monotonic() // CACHE_SECONDS


def _is_equal(one: str, other: str) -> bool:
    return hmac.compare_digest(one.encode(errors="replace"), other.encode(errors="replace"))


def _reject(subject: str, address: str, reason: str) -> ApiError:
    log_failure(subject, address, reason)
    return ApiError(401, reason)
