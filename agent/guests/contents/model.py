"""The items in a storage, and the requests that add a file to one."""

from __future__ import annotations

import hashlib
import re
from pathlib import Path
from typing import Annotated, Literal, Self

from pydantic import AfterValidator, model_validator

from agent.core.model import LenientModel, Model
from agent.guests.backup.labels import BackupLabel

ItemKind = Literal["vm-disk", "container-disk", "iso", "cloud", "template", "backup"]
Algorithm = Literal["md5", "sha1", "sha224", "sha256", "sha384", "sha512"]


class StoredItem(LenientModel):
    """A disk, image, template or backup.

    Attributes:
        name: The name of the volume or file; for a backup, its time.
        size_bytes: The size that a guest sees for a disk, and otherwise that of the files.
        created: The time at which a file was written; 0 for a disk.
        guest: The key of the guest that a disk or backup belongs to.
        guest_now: The key that a backup's guest has now; empty if it no longer exists.
        disk: The name by which a container's operations know its disk.
        label, owner, protected: See agent.guests.backup.
    """

    kind: ItemKind
    name: str
    format: str
    size_bytes: int
    path: str
    created: int = 0
    guest: str = ""
    guest_now: str = ""
    disk: str = ""
    label: BackupLabel = BackupLabel()
    owner: str = ""
    protected: bool = False


class Destination(Model):
    """The place of a new file. A template belongs to the node, and its name has a suffix."""

    storage: str
    kind: Literal["image", "template"]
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
