"""Base classes for data that is read from or written to files."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict


class Model(BaseModel):
    """An immutable record that rejects unknown keys.

    Each model's validator is built on first use, because a command imports many and uses few.
    """

    model_config = ConfigDict(frozen=True, extra="forbid", defer_build=True)


class LenientModel(Model):
    """A record that ignores unknown keys, for data that another release may have written."""

    model_config = ConfigDict(extra="ignore")
