"""The operations through which members exchange secrets over the cluster's mutual TLS."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.configuration.secrets import files
from agent.core.caller import Role
from agent.core.operation import Request, Secret, operation
from agent.runtime.dispatch.member_calls import require_member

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
    require_member()
    return files.read_secrets(request.ids)


@operation("config.secrets.save", role=Role.ADMINISTRATOR, changes=True)
def receive_secrets(request: SaveSecretsRequest) -> None:
    """Save the secrets of a change that another member is about to commit."""
    require_member()
    files.save_secrets({key: each.get_secret_value() for key, each in request.values.items()})
