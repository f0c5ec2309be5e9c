"""The requests that add a file to a storage."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, model_validator

from agent.core.model import LenientModel, Model

Algorithm = Literal["md5", "sha1", "sha224", "sha256", "sha384", "sha512"]


class Destination(Model):
    """The place of a new file. A template belongs to the node, and its name has a suffix."""

    storage: str
    kind: Literal["image", "template", "snippet"]
    name: str


class Checksum(Model):
    """The digest that a file must have."""

    algorithm: Algorithm
    digest: str

    @model_validator(mode="after")
    def _check(self) -> Self:
        digits = 2 * hashlib.new(self.algorithm).digest_size
        if not re.fullmatch(f"[0-9a-fA-F]{{{digits}}}", self.digest):
            raise ValueError(f"a digest of {self.algorithm} has {digits} hexadecimal digits")
        return self


class RemoteFile(LenientModel):
    """What a web server says about a file. The values are empty if it does not tell them."""

    name: str
    media_type: str
    size_bytes: int | None


def _check_partial(path: Path) -> Path:
    if not path.is_absolute() or not re.fullmatch(r"\.image\.[0-9a-f]{12}\.new", path.name):
        raise ValueError("it is not the file of an upload")
    return path


# The hidden file that receives the data until it has been verified.
PartialFile = Annotated[Path, AfterValidator(_check_partial)]
