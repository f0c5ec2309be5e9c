"""The clock of a joining node, which has only the token to find the cluster's time."""

from __future__ import annotations

import math
import time
from collections.abc import Callable

from agent.cluster.enrolment_client import CLOCK_DIFFERENCE, EnrolmentClient, format_clock_offset
from agent.core.errors import CommandFailed, OperatorRequiredError, TransientError
from agent.node import clock
from agent.node.chrony import Chrony

NEW_TOKEN = "check the clock, or create a new token on a member: slipway token create"


def check_token_not_expired(members: EnrolmentClient, expires: float) -> None:
    """Raise OperatorRequiredError for a token that has expired.

    A clock that is not synchronized cannot prove that. A member's clock decides then, and the
    error is TransientError while no member answers.
    """
    now = time.time()
    if now < expires:
        return
    expired = f"the token has expired at {_format_utc(expires)}; here it is {_format_utc(now)}"
    if not clock.is_clock_trusted():
        try:
            now += members.read_clock_offset().total_seconds()
        except TransientError as error:
            raise TransientError(
                f"{expired}, but this clock is not synchronized, and no member reports the time: "
                f"{error.message}",
                hint=NEW_TOKEN,
            ) from error
    if now >= expires:
        raise OperatorRequiredError(expired, hint=NEW_TOKEN)


def adopt_member_time(
    members: EnrolmentClient,
    say: Callable[[str], None],
    expires: float = math.inf,
    chrony: Chrony = Chrony(),
) -> None:
    """Set this node's clock to a member's if they differ too much to join. Raises TransientError.

    A synchronized clock is never set. expires: of the token; a time after that is not adopted,
    because either the member's clock or the token is useless.
    """
    if clock.is_clock_trusted():
        return
    offset = members.read_clock_offset()
    if abs(offset) <= CLOCK_DIFFERENCE:
        return
    differs = (
        f"the clock of this node is {format_clock_offset(-offset)} compared with the cluster's"
    )
    if time.time() + offset.total_seconds() >= expires:
        raise TransientError(f"{differs}, by which the token has expired", hint=NEW_TOKEN)
    say(f"{differs}; setting it")
    try:
        chrony.step(offset.total_seconds())
    except CommandFailed as error:
        raise TransientError(
            f"{differs}, and chrony cannot set it: {error.output}", hint="systemctl status chrony"
        ) from error


def _format_utc(seconds: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(seconds))
