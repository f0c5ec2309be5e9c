"""Parsing planned files with the agent's own readers, before any disk is erased.

A new file that the agent reads gets a line in READERS. Files that other programs read are checked
by those programs in tests/unit/templates.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from fnmatch import fnmatchcase

from pydantic import ValidationError

from agent.cluster import kit
from agent.cluster.trust.token import JoinToken
from agent.core.errors import SlipwayError
from agent.lifecycle.first_boot.webhook import WebhookTarget
from agent.monitoring.alerts import settings
from agent.node import ceph, config, template_logins
from agent.storage import registry

# Maps a path pattern to the answer file key that the file is generated from, and to its parser.
PARSERS_BY_PATH: Mapping[str, tuple[str, Callable[[str], object]]] = {
    str(config.PATH): ("node settings", config.parse),
    str(ceph.PATH): ("disk-setup.data", ceph.parse),
    str(config.JOIN_TOKEN): ("cluster.token", JoinToken.decode),
    str(config.CLUSTER_KIT): ("cluster", kit.parse_ca_and_token_records),
    str(config.FORMING_KIT): ("cluster.kit", kit.ClusterKit.decode),
    str(config.WEBHOOK): ("webhook", WebhookTarget.model_validate_json),
    str(config.ALERTS): ("alerts", settings.parse),
    str(registry.config_path("*")): ("storage", registry.parse_file),
    str(template_logins.PATH): ("templates.sources", template_logins.parse),
}


def check_agent_can_parse(path: str, text: str) -> None:
    """Raise SlipwayError if the agent could not read this text from this path."""
    for pattern, (key, read) in PARSERS_BY_PATH.items():
        if not fnmatchcase(path, pattern):
            continue
        try:
            read(text)
        except SlipwayError as error:
            raise _unreadable(path, key, error.message, error.hint) from None
        except ValidationError as error:
            # Only the field is named, because its value may be a secret.
            field = ".".join(map(str, error.errors()[0]["loc"])) or "the content"
            raise _unreadable(path, key, f"{field} is not valid", None) from None


def _unreadable(path: str, key: str, reason: str, hint: str | None) -> SlipwayError:
    return SlipwayError(
        f"the node could not read {path}: {reason}", where=f"answer file, {key}", hint=hint
    )
