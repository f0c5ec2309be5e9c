"""The top-level model of the answer file, used for validation, defaults and documentation."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import Field, model_validator
from pydantic.json_schema import GenerateJsonSchema

from agent.access.model import AccessConfig
from agent.access.sign_in.model import SignIn
from agent.api.model import ApiSettings
from agent.backup.repository.section import SECTION as BACKUP_REPOSITORIES
from agent.backup.section import SECTION as BACKUP_JOBS
from agent.bmc.model import NodeBmcs
from agent.core.table import conflict_error, omission_error, to_kebab_case
from agent.guest_model.mappings import Mappings
from agent.guests.templates.section import SECTION as TEMPLATE_SOURCES
from agent.ha.placement.rules import PlacementConfig
from agent.ha.transfers.model import TransfersConfig
from agent.network.firewall.model import FirewallConfig
from agent.network.guest_networks.model import GuestNetworks
from agent.network.node.tables.network import AnyNetworkTable
from agent.storage.entries import STORAGE_TABLES
from installer.answers.alerts import Alerts
from installer.answers.cluster import Cluster, Stack
from installer.answers.disks import DiskSetup
from installer.answers.hooks import FirstBoot, PostInstallationWebhook, Webhook
from installer.answers.sections import SectionData, SectionTable, section_field
from installer.answers.storages import AnyStorageTable
from installer.answers.system import Global, System, User
from installer.answers.table import AnswerTable
from installer.answers.templates import Templates


class Answer(AnswerTable):
    """An answer file: all settings of an unattended installation."""

    global_: Global = Field(description="FQDN, locale and root account")
    network: AnyNetworkTable = Field(description="Network configuration")
    disk_setup: DiskSetup = Field(description="Disks to install on, and their layout")
    first_boot: FirstBoot | None = Field(
        None, description="A program that the node runs once, at its first boot"
    )
    post_installation_webhook: PostInstallationWebhook | None = Field(
        None, description="Proxmox-compatible webhook that reports a successful installation"
    )
    webhook: Webhook | None = Field(
        None, description="Webhook that reports the start, success or failure of the installation"
    )
    wipe: Literal["none", "selected", "unfinished"] = Field(
        "none",
        description="Whether existing data on the selected disks may be erased. `none` accepts "
        "only empty disks and those with an interrupted run of this installation, however the "
        "disks are named; `unfinished` is another name for it. **Warning:** `selected` erases "
        "all selected disks without confirmation",
    )
    rename_old_storage: bool = Field(
        False,
        description="Rename a volume group or ZFS pool on unselected disks if the new storage "
        "needs its name. Its data is not changed",
    )
    alerts: Alerts | None = Field(None, description="Notifications by e-mail or webhook")
    system: System = Field(
        System(),
        description="Time servers, proxy, mirrors, kernel parameters and other system settings",
    )
    users: tuple[User, ...] = Field((), description="User accounts in addition to root")
    sign_in: SignIn = Field(
        SignIn(),
        description="Login through LDAP or Active Directory, and two-factor authentication",
    )
    cluster: Cluster = Field(Cluster(), description="Cluster membership")
    stack: Stack = Field(Stack(), description="The stack that the installation medium must have")
    templates: Templates = Field(
        Templates(), description="Container templates to download at the first boot"
    )
    storage: tuple[AnyStorageTable, ...] = Field(
        (), description="Additional storage, such as NFS, iSCSI or Ceph RBD"
    )
    storages: Annotated[SectionData, SectionTable(STORAGE_TABLES)] = section_field(
        "[Storages](storage.md) of the whole cluster, by name"
    )
    guest_networks: Annotated[SectionData, SectionTable(GuestNetworks)] = section_field(
        "[Guest networks](network.md) of the whole cluster, by name"
    )
    firewall: Annotated[SectionData, SectionTable(FirewallConfig)] = section_field(
        "The [firewall](firewall.md) of nodes and guests"
    )
    transfers: Annotated[SectionData, SectionTable(TransfersConfig)] = section_field(
        "The network and bandwidth limit for [migration and replication](ha.md)"
    )
    template_sources: Annotated[SectionData, SectionTable(TEMPLATE_SOURCES.type)] = section_field(
        "[Template sources](images.md#templates) of the whole cluster, by name"
    )
    backup_jobs: Annotated[SectionData, SectionTable(BACKUP_JOBS.type)] = section_field(
        "[Backup schedules](backup.md), by name"
    )
    backup_repositories: Annotated[SectionData, SectionTable(BACKUP_REPOSITORIES.type)] = (
        section_field("Existing [backup repositories](backup.md), by name")
    )
    access: Annotated[SectionData, SectionTable(AccessConfig)] = section_field(
        "[Pools and grants](permissions.md)"
    )
    api: Annotated[SectionData, SectionTable(ApiSettings)] = section_field(
        "Whether all nodes serve the [REST API](api.md#enable-the-api)"
    )
    bmc: Annotated[SectionData, SectionTable(NodeBmcs)] = section_field(
        "The [BMCs](bmc.md#fence-through-the-bmcs) that fence the nodes, by node name"
    )
    mappings: Annotated[SectionData, SectionTable(Mappings)] = section_field(
        "The [mappings](devices.md#mappings) of devices and directories, by name"
    )
    placement: Annotated[SectionData, SectionTable(PlacementConfig)] = section_field(
        "The [placement rules](placement.md#rules), and automatic balancing"
    )
    schema_version: Literal[1] = Field(1, description="Version of the answer file format")

    @property
    def sections(self) -> dict[str, dict[str, Any]]:
        """The given sections of the cluster's configuration, by their names."""
        given = {to_kebab_case(name): getattr(self, name) for name in SECTION_FIELDS}
        return {name: data for name, data in given.items() if data}

    @model_validator(mode="after")
    def _check_names(self) -> Answer:
        for what, names in {
            "users": [user.name for user in self.users],
            "storage": [storage.name for storage in self.storage],
        }.items():
            if len(set(names)) != len(names):
                raise conflict_error(f"two {what} tables have the same name")
        return self

    @model_validator(mode="after")
    def _check_remote_login(self) -> Answer:
        directory = self.sign_in.directory
        if not (
            self.system.root_password_login is not False
            or self.global_.root_ssh_keys
            or any("sudo" in user.groups for user in self.users)
            or (directory and directory.administrators)
        ):
            raise omission_error(
                "with root-password-login = false no administrator could log in remotely: add "
                "root-ssh-keys, or a user in the group sudo"
            )
        return self


SECTION_FIELDS = tuple(
    name
    for name, field in Answer.model_fields.items()
    if any(isinstance(each, SectionTable) for each in field.metadata)
)


def answer_json_schema() -> dict[str, Any]:
    """The JSON Schema of the answer file, for editors and other programs."""
    return {
        "$schema": GenerateJsonSchema.schema_dialect,
        **Answer.model_json_schema(by_alias=True, mode="validation"),
        "title": "Slipway answer file",
    }
