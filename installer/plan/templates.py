"""Planning [templates]: the sources go into node.toml, their credentials into a secret file."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping

from pydantic import SecretStr

from agent.core.urls import split_credentials
from agent.node import config, template_logins
from installer.answers.templates import Templates
from installer.plan.model import WriteSecret

SECRET_NAME = "template logins"


def plan_templates(templates: Templates, proxy: str) -> config.TemplateConfig:
    """Return the [templates] table of node.toml, which holds no credentials."""
    table = templates.model_dump(exclude_none=True)
    for source in table["sources"]:
        source["url"], _ = split_credentials(source["url"])
    return config.TemplateConfig.model_validate(table | {"proxy": proxy})


def build_template_secrets(templates: Templates) -> Mapping[str, SecretStr]:
    """Return the text of the credentials file, by the name that its WriteSecret action uses."""
    split = (split_credentials(source.url) for source in templates.sources)
    logins = {url: credentials for url, credentials in split if credentials}
    return {SECRET_NAME: SecretStr(json.dumps(logins))} if logins else {}


def plan_template_secret_files(templates: Templates) -> Iterator[WriteSecret]:
    """Return the action that writes the credentials file, if a source has credentials."""
    for name in build_template_secrets(templates):
        yield WriteSecret(path=str(template_logins.PATH), secret=name)
