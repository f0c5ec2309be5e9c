"""The ways in which a channel can fail that concern one message only.

Every other error means that the channel is unavailable, and that the message must wait.
"""

from __future__ import annotations

from agent.core.errors import Retry, SlipwayError

# The most characters of a server's reply that are shown.
REPLY_LENGTH = 300


class Rejected(Retry):
    """The server rejects the message for its content or size. A shorter one may be accepted."""


class PartlyDelivered(SlipwayError):
    """Some recipients have the message, so it must not be sent again. The others were rejected."""
