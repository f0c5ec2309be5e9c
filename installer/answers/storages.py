"""The [[storage]] tables: guest storage in addition to the node's own disks.

Each storage type of the agent has a table with the same keys.
"""

from __future__ import annotations

from copy import copy
from typing import Annotated, Any, Literal

from pydantic import Field, GetCoreSchemaHandler, SecretStr, create_model, model_validator
from pydantic_core import CoreSchema, core_schema

from agent.core.field_types import Name
from agent.core.table import conflict_error
from agent.storage.model import EXISTING_KINDS, KINDS, list_storage_fields
from installer.answers.table import AnswerTable


class StorageTable(AnswerTable):
    """The keys that all storage types have in common."""

    name: Name = Field(description="Name of the storage, the same on all nodes")
    type: str

    @property
    def secret(self) -> SecretStr | None:
        """The password or key of the storage."""
        about = KINDS[self.type].SECRET
        return getattr(self, about.key) if about else None

    @model_validator(mode="after")
    def _check_account(self) -> StorageTable:
        if KINDS[self.type].SECRET and (getattr(self, "username", None) is None) != (
            self.secret is None
        ):
            raise conflict_error("username and password must be set together")
        return self


def _create_table_model(type_: str) -> type[StorageTable]:
    """Create the table model for a storage type."""
    kind = KINDS[type_]
    keys: dict[str, Any] = {"type": (Literal[type_], ...)}
    keys |= {
        name: (field.annotation, copy(field)) for name, field in list_storage_fields(type_).items()
    }
    if kind.SECRET:
        always = not keys["username"][1].is_required() and keys["username"][1].default
        secret = Field(... if always else None, description=kind.SECRET.description)
        keys[kind.SECRET.key] = (SecretStr if always else SecretStr | None, secret)
    name = f"{type_.title().replace('-', '')}Storage"
    table_model: type[StorageTable] = create_model(
        name, __base__=StorageTable, __module__=__name__, __doc__=kind.__doc__, **keys
    )
    return table_model


TABLES_BY_TYPE = {type_: _create_table_model(type_) for type_ in EXISTING_KINDS}
# This makes each model importable by its name, such as NfsStorage.
globals().update({table.__name__: table for table in TABLES_BY_TYPE.values()})


class _ByType:
    """Marks a storage that is validated by the table of its type."""

    def __get_pydantic_core_schema__(
        self, source: Any, handler: GetCoreSchemaHandler
    ) -> CoreSchema:
        choices = {type_: handler.generate_schema(table) for type_, table in TABLES_BY_TYPE.items()}
        return core_schema.tagged_union_schema(dict(choices), "type")


AnyStorageTable = Annotated[StorageTable, _ByType()]
