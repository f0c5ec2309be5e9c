"""What is done once for all servers of forked.py."""

from __future__ import annotations

import image.serve.server  # noqa: F401
import tests.serve.forked  # noqa: F401
from image.__main__ import make_parser
from image.serve.page import session
from installer.answers.load import answer_schema_index

make_parser()
answer_schema_index()
# A password is checked at once, and not in a third of a second.
session.SCRYPT["n"] = 2
