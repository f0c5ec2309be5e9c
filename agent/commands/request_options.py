"""Derives a command's options from the fields of its request, and the request from the options.

The options of a nested model are added beside those of the request. If two fields have an option of
the same name, that of the request counts.
"""

from __future__ import annotations

import argparse
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from pydantic import BaseModel
from pydantic.fields import FieldInfo

from agent.commands.guest_options import read_password, read_ssh_keys, resolve_image, split_list
from agent.commands.input_files import read_password_file, read_text_file
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_terminal import is_dry_run
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, RequestT
from agent.core.request_fields import Option, find_declaration
from agent.core.sizes import parse_size

_READERS: dict[str, Callable[[str], object]] = {
    "image": resolve_image,
    "password": read_password,
    "secret": read_password_file,
    "text": read_text_file,
}
# parse_size rounds down to a sector, and 0 would remove a setting.
_parse_size: Callable[[str], object] = partial(parse_size, smallest=512)


@dataclass(frozen=True)
class FieldOption:
    """An option, with the path of its field in the request."""

    path: tuple[str, ...]
    model: type[BaseModel]
    field: FieldInfo
    option: Option

    @property
    def name(self) -> str:
        return self.option.name or self.path[-1].replace("_", "-")

    @property
    def dest(self) -> str:
        return self.option.dest or self.name.replace("-", "_")

    @property
    def is_size(self) -> bool:
        return self.option.unit == "SIZE" and self.item is int

    @property
    def collection(self) -> type | None:
        origin = get_origin(_unwrap(self.field.annotation))
        return origin if origin in (tuple, dict) else None

    @property
    def item(self) -> Any:
        """The field's type, or that of a collection's values."""
        own = _unwrap(self.field.annotation)
        return _unwrap(get_args(own)[self.collection is dict]) if self.collection else own

    @property
    def group(self) -> str:
        """The heading of the first base class that declares the field."""
        classes = (vars(each) for each in reversed(self.model.__mro__))
        first = next(x for x in classes if self.path[-1] in x.get("__annotations__", ()))
        return str(first.get("OPTION_GROUP", ""))


def _unwrap(annotation: Any) -> Any:
    """Return a type without its constraints and without None."""
    origin, members = get_origin(annotation), get_args(annotation)
    if origin in (Union, UnionType):
        return _unwrap([each for each in members if each is not NoneType][-1])
    return _unwrap(members[0]) if origin is Annotated else annotation


def _list_nested(model: type[BaseModel]) -> Iterator[tuple[str, type[BaseModel]]]:
    for name, field in model.model_fields.items():
        if isinstance(field.annotation, type) and issubclass(field.annotation, BaseModel):
            yield name, field.annotation


def _list_arguments(model: type[BaseModel]) -> Collection[FieldOption]:
    found: dict[str, FieldOption] = {}
    for prefix, each in (((), model), *(((name,), x) for name, x in _list_nested(model))):
        for name, field in each.model_fields.items():
            if option := find_declaration(field, Option):
                argument = FieldOption((*prefix, name), each, field, option)
                found.setdefault(argument.name, argument)
    return found.values()


def add_request_options(
    parser: argparse._ActionsContainer, model: type[BaseModel], *, exclusive: Collection[str] = ()
) -> None:
    """Add the options that a model's fields declare. `exclusive` names incompatible ones."""
    groups = {each.title: each for each in parser._action_groups}
    choice = parser.add_mutually_exclusive_group() if exclusive else parser
    for argument in _list_arguments(model):
        if argument.group and argument.group not in groups:
            groups[argument.group] = parser.add_argument_group(argument.group)
        place = choice if argument.name in exclusive else groups.get(argument.group, parser)
        parse = argument.option.parse
        action = place.add_argument(
            f"--{argument.name}",
            dest=argument.dest,
            required=argument.field.is_required(),
            help=_describe(argument),
            **_choose_parsing(argument) | ({"type": parse} if parse else {}),
        )
        vars(action)["declaration"] = argument
        if words := _list_choices(argument):
            vars(action)["completer"] = lambda words=words, **_: words


def _list_choices(argument: FieldOption) -> list[str]:
    values = get_args(argument.item) if get_origin(argument.item) is Literal else ()
    return [*filter(None, values), *(argument.option.empty if "" in values else ())]


def _choose_parsing(argument: FieldOption) -> dict[str, Any]:
    option, item = argument.option, argument.item
    if item is bool and not argument.collection:
        is_flag = argument.field.default is False and issubclass(argument.model, Request)
        return {"action": "store_true" if is_flag else argparse.BooleanOptionalAction}
    if not option.unit:
        return {"choices": _list_choices(argument)}
    parsing: dict[str, Any] = {"metavar": option.unit}
    if argument.collection and (option.read or (argument.collection, item) == (dict, str)):
        # These values may contain commas.
        return parsing | {"action": "append"}
    if argument.collection:
        split = split_list if "" in option.empty else split_commas
        return parsing | {"action": ListOption, "type": split}
    if option.unit.endswith(",..."):
        return parsing | {"action": ListOption}
    return parsing | ({"type": item} if item in (int, float) and option.unit != "SIZE" else {})


def _describe(argument: FieldOption) -> str:
    option, default = argument.option, argument.field.default
    text = option.help
    if option.unit:
        choices = ", ".join(_list_choices(argument))
        text += f": {choices}" if choices else ""
        text += "; repeatable" if argument.collection else ""
        text += "".join(f"; or {word}" for word in option.empty if word not in choices)
    return f"{text}; default: {default}" if type(default) in (int, str) and default else text


def read_values(model: type[BaseModel], options: argparse.Namespace) -> dict[str, Any]:
    """Return the fields whose options are given, with their files read. Raises SlipwayError."""
    values: dict[str, Any] = {name: {} for name, _ in _list_nested(model)}
    for argument in _list_arguments(model):
        if (given := getattr(options, argument.dest, None)) is not None:
            *outer, field = argument.path
            (values[outer[0]] if outer else values)[field] = _convert(argument, given)
    return values


def _convert(argument: FieldOption, given: Any) -> object:
    option, is_size = argument.option, argument.is_size
    convert = _parse_size if is_size else _READERS.get(option.read, lambda value: value)
    if not argument.collection:
        if given in option.empty:
            return 0 if is_size else ""
        return "" if given == "" and option.read and not option.empty else convert(given)
    words = [each for each in given if each not in option.empty]
    if argument.collection is tuple:
        if option.read == "ssh-keys":
            return read_ssh_keys(words)
        return [convert(word) for word in words]
    pairs = {tuple(word.split("=", 1)) for word in words}
    if any(len(pair) < 2 for pair in pairs) or len({pair[0] for pair in pairs}) < len(pairs):
        raise SlipwayError(
            f"write each value as {option.unit}, and give each name only once",
            where=f"--{argument.name}",
            code=ErrorCode.INVALID,
        )
    return {key: value for key, value in sorted(pairs)}


def make_request(model: type[RequestT], values: Mapping[str, Any]) -> RequestT:
    """Validate a request. Raises SlipwayError, which names the option of an invalid field."""
    try:
        return model(**values)
    except SlipwayError as error:
        place = tuple(error.field.split("."))
        names = (x.name for x in _list_arguments(model) if place[: len(x.path)] == x.path)
        error.where = next((f"--{name}" for name in names), error.where)
        raise


def read_request(model: type[RequestT], options: argparse.Namespace, **others: Any) -> RequestT:
    """Return the request of a command. Raises SlipwayError.

    `others` are the fields that have no option, except for NAME, GUEST and --dry-run.
    """
    given = vars(options) | {"dry_run": is_dry_run(options)}
    usual = model.model_fields.keys() & {"name", "guest", "dry_run"}
    named = {name: given[name] for name in usual if given.get(name) is not None}
    return make_request(model, named | read_values(model, options) | others)
