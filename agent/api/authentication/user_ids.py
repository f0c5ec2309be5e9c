"""The protocol's names for users and tokens: USER@pam and USER@pam!TOKEN."""

from __future__ import annotations

# Local accounts and those of the directory both log in through PAM.
REALM = "pam"


def format_user_id(user: str, token: str = "") -> str:
    """Return the ID of an account, or of one of its tokens."""
    return f"{user}@{REALM}!{token}" if token else f"{user}@{REALM}"


def parse_user_id(user_id: str) -> str | None:
    """Return the account's name, or None for another realm. The realm may be omitted."""
    user, separator, realm = user_id.rpartition("@")
    if not separator:
        return user_id
    return user if realm == REALM else None
