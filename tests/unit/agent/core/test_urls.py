"""The secrets of a URL are masked wherever it stands in a message."""

import pytest

from agent.core.errors import SlipwayError
from agent.core.progress import listening, report_note, warn
from agent.core.urls import mask_secrets


@pytest.mark.parametrize(
    ("text", "masked"),
    [
        ("https://me:x@example.org/a?sig=x&b=c: 503", "https://***@example.org/a?***: 503"),
        ("see 'HTTP://example.org/a?x', or not", "see 'HTTP://example.org/a?***', or not"),
        ("https://example.org/a?name=b c&sig=x failed", "https://example.org/a?*** failed"),
        ("Is it https://example.org/a? Yes.", "Is it https://example.org/a? Yes."),
    ],
)
def test_errors_notes_and_warnings_are_masked(text, masked):
    heard = []
    with listening(lambda message: heard.append(message.text)):
        report_note(text)
        warn(text)
    assert {mask_secrets(text), SlipwayError(text).message, *heard} == {masked}
