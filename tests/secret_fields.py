"""The secret fields that the models declare, and the spellings in which a secret can appear."""

from __future__ import annotations

import importlib
import pkgutil
import re
from base64 import b64encode, urlsafe_b64encode
from collections.abc import Iterator
from typing import Any, get_args
from urllib.parse import quote, quote_plus

from pydantic import BaseModel, SecretBytes, SecretStr
from pydantic.fields import FieldInfo

from installer.answers.table import MASK_CREDENTIALS

PACKAGES = ("agent", "installer", "image")
# Text with such a name counts as a secret, although nothing declares it as one.
SECRET_NAME = re.compile(
    r"(.*_)?(password(_hash|_hashed)?|passphrase|secret|token|credentials|codes|user_data"
    r"|webhook|heartbeat|(private|recovery|api)_key)"
)


def walk_type(annotation: Any) -> Iterator[Any]:
    yield annotation
    for each in get_args(annotation):
        yield from walk_type(each)


def is_secret(name: str, field: FieldInfo) -> bool:
    parts = [*walk_type(field.annotation), *field.metadata]
    classes = [each for each in parts if isinstance(each, type)]
    return (
        any(issubclass(each, SecretStr | SecretBytes) for each in classes)
        or any(each is MASK_CREDENTIALS for each in parts)
        or not field.repr
        or (str in classes and bool(SECRET_NAME.fullmatch(name)))
    )


def walk_subclasses(model: type[BaseModel]) -> Iterator[type[BaseModel]]:
    for each in model.__subclasses__():
        yield each
        yield from walk_subclasses(each)


def list_secret_fields() -> set[str]:
    """Return the names of the secret fields of all models."""
    for package in map(importlib.import_module, PACKAGES):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            if not module.name.endswith(".__main__"):
                importlib.import_module(module.name)
    return {
        name_field(model, name)
        for model in walk_subclasses(BaseModel)
        if model.__module__.partition(".")[0] in PACKAGES
        for name, field in model.model_fields.items()
        if is_secret(name, field)
    }


def name_field(model: type[BaseModel], name: str) -> str:
    """Return MODULE.CLASS.FIELD, without `agent.`, for the class that declares the field."""
    first = [each for each in model.__mro__ if name in getattr(each, "model_fields", ())][-1]
    return f"{first.__module__}.{first.__name__}.{name}".removeprefix("agent.")


def list_spellings(secret: str) -> set[str]:
    """Return it as it is, as in a URL, in hexadecimal, and in Base64 at each offset."""
    data = secret.encode()
    found = {secret, quote(secret, safe=""), quote_plus(secret), data.hex()}
    for start in range(3):
        groups = data[start : len(data) - (len(data) - start) % 3]
        found |= {encode(groups).decode() for encode in (b64encode, urlsafe_b64encode)}
    return found
