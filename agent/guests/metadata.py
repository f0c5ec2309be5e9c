"""Requests that change the metadata of a guest of either kind, and the checks that use it."""

from __future__ import annotations

import re
from typing import Annotated, ClassVar

from pydantic import AfterValidator, Field

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import ChangeRequest
from agent.core.request_fields import OPEN, Open, Option, Restriction
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import (
    Definition,
    GuestMetadata,
    read_metadata,
    with_metadata,
)
from agent.guest_model.spellings import with_spellings
from agent.guest_model.vm import Vm

MAX_TAGS = 32
TAG = r"[A-Za-z0-9_][A-Za-z0-9_+.-]{0,63}"
MAX_DESCRIPTION_CHARACTERS = 4096
MAX_SPELLING_CHARACTERS = 16384
# XML cannot hold these characters, and a terminal would interpret some of them.
_CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff\ufffe\uffff]")


def _check_tags(tags: tuple[str, ...]) -> tuple[str, ...]:
    for tag in tags:
        if not re.fullmatch(TAG, tag):
            raise ValueError(f"invalid tag {tag[:64]!r}: use up to 64 letters, digits and _ + . -")
    return tuple(sorted(set(tags)))


def _check_description(text: str) -> str:
    text = text.replace("\r\n", "\n")
    if _CONTROL.search(text):
        raise ValueError("a description cannot contain control characters")
    return text


Tags = Annotated[tuple[str, ...], Field(max_length=MAX_TAGS), AfterValidator(_check_tags)]
Description = Annotated[
    str, Field(max_length=MAX_DESCRIPTION_CHARACTERS), AfterValidator(_check_description)
]
SpellingChanges = Annotated[
    dict[
        Annotated[str, Field(pattern=r"^[a-z][a-z0-9_-]{0,31}$")],
        Annotated[str, Field(max_length=MAX_SPELLING_CHARACTERS)] | None,
    ],
    Field(max_length=256),
]


class MetadataRequest(ChangeRequest):
    """New values for the fields of GuestMetadata. None leaves a field unchanged.

    Attributes:
        spellings: See agent.guest_model.spellings.with_spellings.
    """

    OPTION_GROUP: ClassVar[str] = "metadata"

    tags: Annotated[
        Tags | None,
        OPEN,
        Option("replace the tags; an empty value removes them", "TAG,...", empty=("",)),
    ] = None
    description: Annotated[Description | None, OPEN, Option("notes about the guest", "TEXT")] = None
    # The order and the delay hold up the other guests when the node boots.
    start_order: Annotated[
        Annotated[int, Field(ge=0, le=9999)] | None,
        Restriction("a start order"),
        Option("guests with lower numbers start earlier at boot; 0 starts last", "NUMBER"),
    ] = None
    start_delay: Annotated[
        Annotated[int, Field(ge=0, le=3600)] | None,
        Restriction("a start delay"),
        Option("time between its start and that of the guests with the next number", "SECONDS"),
    ] = None
    shutdown_timeout: Annotated[
        Annotated[int, Field(ge=0, le=86400)] | None,
        OPEN,
        Option("time to shut down with its node, up to the node's limit; 0 for that", "SECONDS"),
    ] = None
    protected: Annotated[
        bool | None, OPEN, Option("prevent the deletion of the guest and its disks")
    ] = None
    backup_optional: Annotated[
        bool | None, OPEN, Option("raise no alert if the guest is in no backup job")
    ] = None
    spellings: Open[SpellingChanges] = {}

    def apply_metadata(self, definition: Definition) -> Definition:
        """Return the definition with the requested metadata."""
        fields = MetadataRequest.model_fields.keys() & GuestMetadata.model_fields.keys()
        values = self.model_dump(include=fields, exclude_none=True)
        definition = with_spellings(definition, self.spellings)
        return with_metadata(definition, read_metadata(definition).model_copy(update=values))


def check_unprotected(name: str, definition: Vm | ContainerConfig) -> None:
    """Raise SlipwayError if the guest and its disks are protected against deletion."""
    if read_metadata(definition).protected:
        kind = "vm" if isinstance(definition, Vm) else "container"
        raise SlipwayError(
            f"the guest {name} is protected against deletion",
            hint=f"To remove the protection, run: slipway {kind} set {name} --no-protected",
            code=ErrorCode.CONFLICT,
        )
