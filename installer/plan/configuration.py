"""Plan the file from which the node imports the configuration's sections at its first boot."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

import tomlkit
from pydantic import SecretStr

from agent.configuration.parsing import MAX_FILE_BYTES
from agent.configuration.paths import INITIAL_FILE
from agent.configuration.values import map_secrets
from agent.core.errors import SlipwayError
from installer.answers.schema import Answer
from installer.plan.model import WriteSecret

SECRET_NAME = "configuration"


def check_sections(answer: Answer, pools: Collection[str]) -> None:
    """Raise SlipwayError for sections that the node would reject. `pools` are its local pools."""
    used = {*pools, *(storage.name for storage in answer.storage)}
    for key in answer.sections.get("storages", ()):
        if key.partition("@")[0] in used:
            raise SlipwayError(
                "a local pool or a [[storage]] table already has this name",
                where=f"answer file, storages.{key}",
                hint="Choose another name.",
            )
    targets = {*used, *answer.sections.get("backup-repositories", ())}
    targets.update(key.partition("@")[0] for key in answer.sections.get("storages", ()))
    # A node that joins a cluster may use the cluster's targets.
    jobs = {} if answer.cluster.mode == "join" else answer.sections.get("backup-jobs", {})
    for name, job in jobs.items():
        if job["to"] not in targets and not job["to"].startswith("/"):
            raise SlipwayError(
                f"there is no storage or backup repository {job['to']}",
                where=f"answer file, backup-jobs.{name}.to",
                hint=f"Use an absolute path, or one of: {', '.join(sorted(targets))}",
            )
    if len(_format_sections(answer).encode()) > MAX_FILE_BYTES:
        raise SlipwayError(
            f"these tables are larger than {MAX_FILE_BYTES >> 10} KiB together",
            where=f"answer file, {', '.join(answer.sections)}",
            hint="Remove entries, and add them after the installation.",
        )


def serialize_sections(answer: Answer) -> Mapping[str, SecretStr]:
    """Return the file's content, under the name that the WriteSecret action uses."""
    return {SECRET_NAME: SecretStr(_format_sections(answer))} if answer.sections else {}


def plan_configuration_file(answer: Answer) -> Iterator[WriteSecret]:
    """Yield the action that writes the file, if the answer file has any section."""
    if answer.sections:
        yield WriteSecret(path=str(INITIAL_FILE), secret=SECRET_NAME)


def _format_sections(answer: Answer) -> str:
    return tomlkit.dumps(map_secrets(answer.sections, lambda secret: secret.get_secret_value()))
