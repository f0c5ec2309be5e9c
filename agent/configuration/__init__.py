"""The settings that all members share: their sections, history and secrets.

A feature declares its `Section` in a module `section.py`, reads it with `read_section`, and changes
it in an operation with `change_section`. A standalone node keeps the same records in files.
"""

from agent.configuration.changes import change_section, confirm_section
from agent.configuration.model import Change, FeatureRecords, NodeFiles, Section
from agent.configuration.store import read_deadline, read_local_section, read_section

__all__ = [
    "Change",
    "FeatureRecords",
    "NodeFiles",
    "Section",
    "change_section",
    "confirm_section",
    "read_deadline",
    "read_local_section",
    "read_section",
]
