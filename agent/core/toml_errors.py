"""Explains a syntax error in a TOML file that a user has written."""

from __future__ import annotations

import re
import unicodedata

from agent.core.key_positions import offset_to_line_and_column

# Unicode categories of the spaces, dashes, quotes and zero-width characters that word processors
# and chat programs substitute for ASCII.
LOOKALIKE_CATEGORIES = ("Zs", "Pd", "Pi", "Pf", "Ps", "Cf")
ASCII_PUNCTUATION = " -([{"
TOML_ERROR_POSITION = re.compile(r" \(at (?:line (\d+), column (\d+)|end of document)\)$")


def explain_toml_error(error: ValueError, text: str) -> tuple[tuple[int, int], str]:
    """Return the line and column of an error of tomllib, and a message with its likely cause."""
    found = TOML_ERROR_POSITION.search(str(error))
    place = offset_to_line_and_column(text, len(text))
    if found and found[1]:
        place = int(found[1]), int(found[2])
    reason = TOML_ERROR_POSITION.sub("", str(error))
    return place, f"not valid TOML: {reason}{_syntax_hint(text, place[0])}"


def _syntax_hint(text: str, line: int) -> str:
    """Point out a Markdown fence or a lookalike character on a line with a syntax error."""
    content = text.split("\n")[line - 1]
    if content.lstrip().startswith("```"):
        return '; "```" is a Markdown code fence: remove these lines'
    odd = next(
        (
            x
            for x in content
            if unicodedata.category(x) in LOOKALIKE_CATEGORIES and x not in ASCII_PUNCTUATION
        ),
        "",
    )
    return f"; there is a {unicodedata.name(odd, 'strange character')} on this line" if odd else ""
