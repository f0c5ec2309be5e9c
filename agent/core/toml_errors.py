"""Explains an error in a TOML file that a user has written."""

from __future__ import annotations

import re
import unicodedata

from pydantic import ValidationError
from pydantic_core import ErrorDetails

# Unicode categories of the spaces, dashes, quotes and zero-width characters that word processors
# and chat programs substitute for ASCII.
LOOKALIKE_CATEGORIES = ("Zs", "Pd", "Pi", "Pf", "Ps", "Cf")
MAX_SHOWN_PROBLEMS = 5
ASCII_PUNCTUATION = " -([{"


def explain_syntax(text: str, line: int) -> str:
    """Point out a Markdown fence, a comment or a lookalike character on an invalid line."""
    content = text.split("\n")[line - 1]
    if content.lstrip().startswith("```"):
        return '; "```" is a Markdown code fence: remove these lines'
    if content.lstrip().startswith(("//", "/*")):
        return "; the format has no such comments: remove this one"
    odd = next(
        (
            x
            for x in content
            if unicodedata.category(x) in LOOKALIKE_CATEGORIES and x not in ASCII_PUNCTUATION
        ),
        "",
    )
    return f"; there is a {unicodedata.name(odd, 'strange character')} on this line" if odd else ""


def explain_invalid_file(error: ValueError) -> str:
    """Describe an error of `parse_toml` or of a model in one line."""
    if not isinstance(error, ValidationError):
        return str(error)
    problems = []
    for each in error.errors()[:MAX_SHOWN_PROBLEMS]:
        key = "".join(f"[{x}]" if isinstance(x, int) else f".{x}" for x in each["loc"])[1:]
        problems.append(": ".join(filter(None, (key, explain_problem(each)))))
    return "; ".join(problems)


def explain_problem(problem: ErrorDetails) -> str:
    """Describe one of a model's errors, without quoting the value."""
    if problem["type"] == "union_tag_not_found":
        return f"the key {problem['ctx']['discriminator']} is missing"
    message, value = problem["msg"].removeprefix("Value error, "), problem["input"]
    wants_number = problem["type"] == "int_type" or re.fullmatch(r"Input should be \d+", message)
    is_quoted = wants_number and isinstance(value, str) and value.isdecimal()
    return f"{message}; write it without quotes" if is_quoted else message
