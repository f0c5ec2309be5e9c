"""The secrets step: deletes the secrets that the installer left for the first boot."""

from __future__ import annotations

import shutil
from pathlib import Path

from agent.core.errors import FatalError
from agent.lifecycle.first_boot.step import Step
from agent.node.config import SECRETS


class DeleteInstallSecretsStep(Step):
    """Done when no secret from the answer file is left on the node."""

    name = "secrets"

    def __init__(self, needs: tuple[str, ...], folder: Path = SECRETS) -> None:
        """`needs` lists every step that may use a secret."""
        self.needs = needs
        self.folder = folder

    def desired(self) -> object:
        return {"absent": str(self.folder)}

    def observe(self) -> tuple[str, ...]:
        return (f"{self.folder} still exists",) if self.folder.exists() else ()

    def act(self) -> None:
        shutil.rmtree(self.folder)

    def prove(self) -> str:
        if self.folder.exists():
            raise FatalError(f"{self.folder} cannot be deleted", hint="delete it manually")
        return ""
