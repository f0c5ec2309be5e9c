"""Checks user-data, because cloud-init silently discards what it cannot parse."""

from __future__ import annotations

import email
import json
import re

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.toml_errors import explain_syntax
from agent.guest_model.vendor_data import MIME_HEADERS

CLOUD_CONFIG = "#cloud-config"
# cloud-init and Cloudbase-Init ignore user-data that begins otherwise.
HEADERS = (
    *("#cloud-", "#!", "#include", "#part-handler", "## template:", *MIME_HEADERS),
    *("#ps1", "rem cmd", "<powershell>", "<script>"),
)
# YAML takes a no-break space for text, so such a line gets another key or value than it shows.
_HIDDEN_SPACE = re.compile(r"(?m)^ *(?:- *)*(?:\w+:)?[\u00a0\u2007\u202f]")


def check_user_data(text: str, subject: str = "the user-data") -> None:
    """Raise SlipwayError unless a guest would use the text. No error quotes it."""
    if _is_ignition(text):
        return
    start = text.lstrip().lower()
    if not start.startswith(HEADERS):
        cause = "; put it above ---" if start.startswith("---") else explain_syntax(start, 1)
        raise _invalid(
            f"{subject} must begin with a line such as #cloud-config or #!/bin/sh{cause}"
        )
    if re.match(rf"{CLOUD_CONFIG}(?!-)", start):
        check_yaml(text, subject)
    elif start.startswith(MIME_HEADERS):
        parts = (x for x in email.message_from_string(text.lstrip()).walk() if not x.is_multipart())
        for number, part in enumerate(parts, 1):
            content = part.get_payload(decode=True)
            if part.get_content_type() == "text/cloud-config" and isinstance(content, bytes):
                check_yaml(content.decode(errors="replace"), f"part {number} of {subject}")


def _is_ignition(text: str) -> bool:
    """Flatcar and Fedora CoreOS read such a document instead."""
    try:
        values = json.loads(text)
    except (ValueError, RecursionError):
        return False
    return isinstance(values, dict) and "ignition" in values


def check_yaml(text: str, subject: str) -> None:
    """Raise SlipwayError unless the text is a YAML mapping. No error quotes it."""
    # Only the commands that change user-data need this library.
    import yaml

    if found := _HIDDEN_SPACE.search(text):
        line = text.count("\n", 0, found.end()) + 1
        raise _invalid(f"{subject} has a no-break space on line {line}; use a plain space")
    try:
        values = yaml.safe_load(text)
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        mark = getattr(error, "problem_mark", None)
        place = f": see line {mark.line + 1}, column {mark.column + 1}" if mark else ""
        hint = "Indent with spaces, and not with tabs." if re.search(r"(?m)^ *\t", text) else None
        raise _invalid(f"{subject} is not valid YAML{place}", hint) from None
    if not isinstance(values, dict | None):
        raise _invalid(f"{subject} must consist of keys with values, such as: timezone: UTC")


def _invalid(message: str, hint: str | None = None) -> SlipwayError:
    return SlipwayError(message, hint=hint, code=ErrorCode.INVALID)
