"""The tables of 0.3.0 that classified the fields of requests, from the fields' declarations."""

from __future__ import annotations

from collections.abc import Iterator

from pydantic import BaseModel

from agent.core.model import Model
from agent.core.operation import load_operations
from agent.core.request_fields import OPEN, Restriction, find_declaration


def find_declaring_class(model: type[BaseModel], field: str) -> str:
    """Return the tables' name for the class that declares a model's field."""
    found = next(x for x in model.__mro__ if field in vars(x).get("__annotations__", ()))
    return f"{found.__module__.removeprefix('agent.')}.{found.__name__}"


def _list_models(base: type[Model]) -> Iterator[type[Model]]:
    for model in base.__subclasses__():
        yield model
        yield from _list_models(model)


def _collect() -> dict[str, dict[str, Restriction]]:
    load_operations()
    found: dict[str, dict[str, Restriction]] = {}
    for model in _list_models(Model):
        for name, field in model.model_fields.items():
            if restriction := find_declaration(field, Restriction):
                found.setdefault(find_declaring_class(model, name), {})[name] = restriction
    return found


_FIELDS = _collect()
OPEN_FIELDS = {
    owner: " ".join(names)
    for owner, fields in _FIELDS.items()
    if (names := [name for name in fields if fields[name] is OPEN])
}
RESTRICTED_FIELDS = {
    owner: restricted
    for owner, fields in _FIELDS.items()
    if (restricted := {name: x for name, x in fields.items() if x is not OPEN})
}
