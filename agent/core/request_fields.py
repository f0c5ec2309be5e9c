"""What a request's field declares besides its type: who may set it, and its option.

Both are metadata of `Annotated`. The permission check, the command line, its completion, its
reference and the web UI's equivalent commands are derived from them.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Annotated, Any, Literal, TypeVar

from pydantic.fields import FieldInfo

T = TypeVar("T")


@dataclass(frozen=True)
class Restriction:
    """The values of a field that need the role on the whole cluster, and their description.

    Without one, a caller who has the role only on a pool or a guest must keep the default value.
    """

    what: str
    is_refused: Callable[[Any], bool] = bool


# No value of the field reaches a file or a device of the node, or another guest's volume.
OPEN = Restriction("", lambda _value: False)
Open = Annotated[T, OPEN]


@dataclass(frozen=True)
class Option:
    """The option that sets a field. The field's type decides how its value is parsed.

    The class variable OPTION_GROUP of a model is the heading for the options that it declares.

    Attributes:
        unit: The value's placeholder. A number with the unit SIZE is written like 512M or 4G. Text
            whose unit ends in ",..." is a list with commas.
        name: The option's name without dashes, if it is not that of the field.
        empty: The words that stand for 0, or for an empty text or list.
        read: What the value names, if the command must read or resolve it.
        parse: Converts the value, if the field's type does not say how.
        dest: Its attribute in the parsed options, if that is not its name.
    """

    help: str
    unit: str = ""
    name: str = ""
    empty: tuple[str, ...] = ()
    read: Literal["", "image", "password", "secret", "ssh-keys", "text"] = ""
    parse: Callable[[str], object] | None = None
    dest: str = ""


NONE = ("none",)


def find_declaration(field: FieldInfo, kind: type[T]) -> T | None:
    """Return a field's Restriction or Option."""
    return next((each for each in field.metadata if isinstance(each, kind)), None)
