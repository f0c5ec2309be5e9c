"""Validate an answer file for `validate`, `plan`, `prepare`, `serve` and the engine alike."""

from __future__ import annotations

from datetime import datetime, timedelta

from agent.core.errors import SlipwayError
from installer.answers.cluster import Cluster
from installer.answers.schema import Answer
from installer.plan.answer_warnings import collect_answer_warnings
from installer.plan.join import list_token_expiries
from installer.plan.planner import check_answer

# A token with less time left may expire before the node has been installed and booted.
EXPIRY_WARNING_PERIOD = timedelta(hours=1)
RENEWAL_HINTS = {
    "join": "Create a new token on a member (slipway token create), or a new kit (slipway kit).",
    "create": "Create a new kit (slipway kit), or remove cluster.tokens and create tokens later.",
    "form": "If the cluster exists, create a token on a member (slipway token create --node NAME "
    '--replace), and replace the kit with mode = "join" and that token. Otherwise create a new kit '
    "(slipway kit), and install all nodes with it.",
}


class TokenExpiredError(SlipwayError):
    """The answer's kit, or one of its join tokens, has expired."""


def validate_answer(
    answer: Answer, now: datetime | None = None, *, synchronized: bool = True
) -> tuple[str, ...]:
    """Check everything that is known without the server's inventory, and return the warnings.

    Args:
        now: The time to compare join tokens with. Without it, their expiry is not checked.
        synchronized: Whether `now` comes from a synchronized clock. If not, the clock may be wrong,
            so an expired token is only a warning.

    Raises:
        TokenExpired: A join token has expired.
        SlipwayError: The answer file has any other fault.
    """
    check_answer(answer)
    expiry = _check_expiry(answer.cluster, now, synchronized) if now else ()
    return (*collect_answer_warnings(answer), *expiry)


def _check_expiry(cluster: Cluster, now: datetime, synchronized: bool) -> tuple[str, ...]:
    first = min(list_token_expiries(cluster), key=lambda entry: entry[1], default=None)
    if first is None or first[1] - now >= EXPIRY_WARNING_PERIOD:
        return ()
    token, expiry = first
    when = f"{expiry:%Y-%m-%d %H:%M} UTC"
    if now < expiry:
        return (f"{token} expires at {when}, possibly before the installation has finished",)
    if synchronized:
        raise TokenExpiredError(
            f"{token} expired at {when}",
            where="answer file, cluster",
            hint=RENEWAL_HINTS[cluster.mode],
        )
    return (
        f"{token} expired at {when}, unless this host's clock is wrong (it is not synchronized). "
        f"{RENEWAL_HINTS[cluster.mode]}",
    )
