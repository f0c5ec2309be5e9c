"""The operations on the second factors of this node's accounts."""

from __future__ import annotations

from agent.core.caller import Role
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.node import config, second_factor


class AccountRequest(Request):
    """The name of a local or directory account."""

    user: str


class NewSecondFactor(LenientModel):
    """A TOTP secret as a URI and as a QR code for a terminal, and its recovery codes."""

    uri: str
    qr_code: str
    codes: tuple[str, ...]


# This must never become a task, because a task's result is stored and viewers can read it.
@operation("sign-in.enrol", role=Role.ADMINISTRATOR, changes=True)
def enrol_account(request: AccountRequest) -> NewSecondFactor:
    """Create a TOTP secret for an account."""
    secret = second_factor.enrol_user(request.user, config.load().fqdn)
    qr_code = second_factor.render_qr_code(secret.uri)
    return NewSecondFactor(uri=secret.uri, qr_code=qr_code, codes=secret.codes)


@operation("sign-in.remove", role=Role.ADMINISTRATOR, changes=True)
def unenrol_account(request: AccountRequest) -> None:
    """Delete an account's TOTP secret and recovery codes."""
    second_factor.delete_second_factor(request.user)
