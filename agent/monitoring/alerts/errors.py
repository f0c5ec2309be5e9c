"""Delivery errors that concern a single message.

Every other error means that the channel is unavailable, and that the message must wait.
"""

from __future__ import annotations

from agent.core.errors import SlipwayError, TransientError

# Server replies are truncated to this many characters.
MAX_REPLY_LENGTH = 300


class MessageRejectedError(TransientError):
    """The server rejects the message for its content or size. A shorter one may be accepted."""


class PartialDeliveryError(SlipwayError):
    """Some recipients have the message, so it must not be sent again. The others were rejected."""
