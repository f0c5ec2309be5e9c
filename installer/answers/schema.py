"""The top-level model of the answer file, used for validation, defaults and documentation."""

from __future__ import annotations

from typing import Any, Literal

from pydantic import Field, model_validator
from pydantic.json_schema import GenerateJsonSchema

from installer.answers.alerts import Alerts
from installer.answers.cluster import Cluster, Stack
from installer.answers.disks import DiskSetup
from installer.answers.hooks import FirstBoot, PostInstallationWebhook, Webhook
from installer.answers.network import Network
from installer.answers.sign_in import SignIn
from installer.answers.storages import AnyStorage
from installer.answers.system import Global, System, User
from installer.answers.table import Table, conflict
from installer.answers.templates import Templates


class Answer(Table):
    """An answer file: all settings of an unattended installation."""

    global_: Global = Field(description="Who the node is, and how root logs in")
    network: Network = Field(description="The node's network")
    disk_setup: DiskSetup = Field(description="Which disks carry the node, and how")
    first_boot: FirstBoot | None = Field(
        None, description="A program that the node runs once, at its first boot"
    )
    post_installation_webhook: PostInstallationWebhook | None = Field(
        None, description="A POST that reports a finished installation"
    )
    webhook: Webhook | None = Field(
        None, description="POSTs when the installation starts, has succeeded, or has failed"
    )
    wipe: Literal["none", "selected", "unfinished"] = Field(
        "none",
        description="Whether data on the selected disks may be destroyed. `none` refuses a disk "
        "that carries any, unless it is named by its identity; `unfinished` refuses that too, and "
        "takes only empty disks and those on which this installation was begun and not ended",
    )
    rename_old_storage: bool = Field(
        False,
        description="Whether a volume group or ZFS pool on disks that are left alone gets another "
        "name when it has one that the new storage needs. Nothing else on them changes",
    )
    alerts: Alerts | None = Field(None, description="Who is told when something is wrong, and how")
    system: System = Field(System(), description="How the node is set up")
    users: tuple[User, ...] = Field((), description="Accounts beside root")
    sign_in: SignIn = Field(SignIn(), description="A directory of people, and a second factor")
    cluster: Cluster = Field(Cluster(), description="What the node does about a cluster")
    stack: Stack = Field(Stack(), description="The software of the node")
    templates: Templates = Field(Templates(), description="Templates fetched at the first boot")
    storage: tuple[AnyStorage, ...] = Field((), description="Storage beside the node's own disks")
    schema_version: Literal[1] = Field(1, description="The version of the file's format")

    @model_validator(mode="after")
    def _check_names(self) -> Answer:
        for what, names in {
            "users": [user.name for user in self.users],
            "storage": [storage.name for storage in self.storage],
        }.items():
            if len(set(names)) != len(names):
                raise conflict(f"two {what} tables have the same name")
        return self

    @model_validator(mode="after")
    def _check_remote_login(self) -> Answer:
        directory = self.sign_in.directory
        if not (
            self.system.root_password_login
            or self.global_.root_ssh_keys
            or any("sudo" in user.groups for user in self.users)
            or (directory and directory.administrators)
        ):
            raise conflict(
                "with root-password-login = false no administrator could log in remotely: add "
                "root-ssh-keys, or a user in the group sudo"
            )
        return self


def json_schema() -> dict[str, Any]:
    """The JSON Schema of the answer file, for editors and other programs."""
    return {
        "$schema": GenerateJsonSchema.schema_dialect,
        **Answer.model_json_schema(by_alias=True, mode="validation"),
        "title": "Slipway answer file",
    }
