"""The operations through which members exchange secrets over the cluster's mutual TLS."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.configuration.secrets import files
from agent.core.caller import Role, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request, Secret, operation

SecretId = Annotated[str, Field(pattern=files.ID_PATTERN)]


class ReadSecretsRequest(Request):
    """The IDs of the secrets that a member lacks."""

    ids: tuple[SecretId, ...]


class SaveSecretsRequest(Request):
    """New secrets by ID."""

    values: dict[SecretId, Secret]


@operation("config.secrets.read", role=Role.ADMINISTRATOR, changes=False)
def send_secrets(request: ReadSecretsRequest) -> dict[str, str]:
    """Return those of the secrets that this node has to another member."""
    _require_member()
    return files.read_secrets(request.ids)


@operation("config.secrets.save", role=Role.ADMINISTRATOR, changes=True)
def receive_secrets(request: SaveSecretsRequest) -> None:
    """Save the secrets of a change that another member is about to commit."""
    _require_member()
    files.save_secrets({key: each.get_secret_value() for key, each in request.values.items()})


def _require_member() -> None:
    """A user's call always has a name, also when a member forwards it."""
    caller = current_caller()
    if caller.name or not caller.origin:
        raise SlipwayError(
            "only the members of the cluster may exchange secrets", code=ErrorCode.FORBIDDEN
        )
