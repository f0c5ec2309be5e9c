"""Plan [[storage]]: one definition file per storage, which the agent connects at boot."""

from __future__ import annotations

import base64
from collections.abc import Collection, Iterator, Mapping, Sequence

from pydantic import SecretStr

from agent.core.errors import SlipwayError
from agent.storage import model, registry
from installer.answers.storages import AnyStorageTable
from installer.plan.model import PlannedFile, WriteSecret


def check_storages(storages: Sequence[AnyStorageTable], pools: Collection[str]) -> None:
    """Reject what `slipway storage create` or libvirt would. `pools` are the local pools' names."""
    for storage in storages:
        where = f"answer file, storage {storage.name}"
        if storage.name in pools:
            raise SlipwayError(
                "the node already has a local pool with this name",
                where=where,
                hint="Choose another name.",
            )
        about = model.KINDS[storage.type].SECRET
        if about is None or storage.secret is None:
            continue
        secret = storage.secret.get_secret_value().strip("\r\n")
        if not secret or not secret.isprintable():
            raise SlipwayError(f"{about.key} must be one line of text", where=where)
        if not about.plain and not _is_base64(secret):
            raise SlipwayError(
                f"{about.key} is not valid Base64", where=where, hint="Copy the whole key."
            )


def _is_base64(text: str) -> bool:
    try:
        base64.b64decode(text.strip(), validate=True)
    except ValueError:
        return False
    return True


def plan_storage_files(storages: Sequence[AnyStorageTable]) -> Iterator[PlannedFile]:
    """Yield the storage definition files, which hold no secrets."""
    for storage in storages:
        text = registry.render_storage(to_agent_storage(storage))
        yield PlannedFile(path=str(registry.config_path(storage.name)), content=text, mode="0600")


def collect_storage_secrets(storages: Sequence[AnyStorageTable]) -> Mapping[str, SecretStr]:
    """Passwords and keys, by the names that WriteSecret actions use."""
    return {_secret_name(storage): storage.secret for storage in storages if storage.secret}


def plan_storage_secret_files(storages: Sequence[AnyStorageTable]) -> Iterator[WriteSecret]:
    """The actions that put each secret beside its storage's file."""
    for storage in storages:
        if storage.secret:
            path = str(registry.secret_path(storage.name))
            yield WriteSecret(path=path, secret=_secret_name(storage))


def _secret_name(storage: AnyStorageTable) -> str:
    return f"storage {storage.name}"


def to_agent_storage(storage: AnyStorageTable) -> model.Storage:
    """Convert a [[storage]] table to the agent's model."""
    values = {name: getattr(storage, name) for name in model.list_storage_fields(storage.type)}
    return model.parse_storage({"kind": storage.type, **values})
