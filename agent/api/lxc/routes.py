"""The routes that create, clone and delete containers."""

from __future__ import annotations

from functools import partial
from http import HTTPStatus
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, SecretStr

from agent.access.model import PoolName
from agent.api.backups import restore_steps
from agent.api.errors import ApiError, invalid
from agent.api.firewall.nics import plan_filtering
from agent.api.guest_config import blaming, collect_texts, report_start_at_boot
from agent.api.guests import GuestRef
from agent.api.labels import plan_label, start_creation
from agent.api.lifecycle.guest import (
    DeletionOptions,
    Off,
    read_activity,
    require_purge,
    start_guest_task,
)
from agent.api.lxc import disks, nics
from agent.api.lxc.changes import plan_exclusions, select_keys
from agent.api.lxc.config_routes import CONTAINER, ContainerParameters, read_details
from agent.api.lxc.grants import is_bind, parse_grants
from agent.api.lxc.ineffective import report_ineffective
from agent.api.lxc.options import ContainerOptions, parse_hostname, parse_settings
from agent.api.notices import report_no_effect
from agent.api.parameters import Flag, NodeParameters, Vmid
from agent.api.properties import OptionTexts, parse_properties
from agent.api.routing import route
from agent.api.steps import Step
from agent.api.tasks import start_task
from agent.api.volume_ids import STORAGE_NAME, resolve_disk_storage, to_template_name
from agent.core.caller import Role
from agent.core.field_types import NodeName
from agent.guest_model.lxc.query import LOCAL_STORAGE
from agent.guests.container import model, operations
from agent.guests.container.migration.departure import MigrateRequest
from agent.guests.container.migration.operations import migrate_to_node
from agent.guests.metadata import Description
from agent.guests.networking import SshKeys
from agent.runtime.dispatch.router import call

DEFAULT_DISK_GIB = "4"
StorageName = Annotated[str, Field(pattern=f"^({STORAGE_NAME})?$")]


def _split_keys(text: object) -> list[str]:
    lines = (line.strip() for line in str(text).splitlines())
    return [line for line in lines if line and not line.startswith("#")]


class CreateParameters(NodeParameters, ContainerOptions):
    """A new container."""

    vmid: Vmid
    ostemplate: str = Field(description="The volume ID of a template, or with restore a backup.")
    storage: StorageName = Field("", description="The storage for disks that name none.")
    password: SecretStr = Field(SecretStr(""), description="The password of root.")
    ssh_public_keys: Annotated[SshKeys, BeforeValidator(_split_keys)] = Field(
        (), alias="ssh-public-keys", description="The keys of root, one on each line."
    )
    pool: Literal[""] | PoolName = Field("", description="The pool that the container joins.")
    start: Flag = Field(False, description="Start the container afterwards.")
    restore: Flag = Field(False, description="Restore the backup that ostemplate names.")
    force: Flag = Field(False, description="A restore replaces the stopped container VMID.")
    unique: Flag = Field(False, description="A restored container gets new MAC addresses.")
    bwlimit: Off = False
    ignore_unpack_errors: Off = Field(False, alias="ignore-unpack-errors")


class CloneParameters(ContainerParameters):
    """A new clone."""

    newid: Vmid
    hostname: str = Field("", description="The clone's name; by default, ct-NEWID.")
    description: Description | None = None
    full: Flag | None = Field(None, description="Copy all data. 0 makes a linked clone.")
    storage: StorageName = Field("", description="The storage for the disks of a full clone.")
    target: NodeName | None = Field(None, description="The node to which the clone then moves.")
    pool: Literal[""] | PoolName = Field("", description="The pool that the clone joins.")
    bwlimit: Off = False


class DeleteParameters(ContainerParameters, DeletionOptions):
    """A container to delete."""

    force: Flag = Field(False, description="Kill the container if it runs.")


@route("POST", "/nodes/{node}/lxc", Role.ADMINISTRATOR)
def create_container(params: CreateParameters) -> str:
    """Create a container from a template or a backup. A failed creation leaves nothing behind."""
    texts = {key: text for key, text in collect_texts(params, ContainerOptions).items() if text}
    if params.template and params.start:
        raise invalid("start", "a template cannot start")
    report_start_at_boot(texts, is_template=bool(params.template), is_ha_managed=False)
    if params.restore:
        return _start_creation(params, "vzrestore", *_plan_restore(params, texts))
    label = parse_hostname(params.hostname or f"ct-{params.vmid}")

    def start(name: str) -> str:
        steps = [_plan_creation(params, name, texts), *plan_label("container", name, label)]
        steps += (*plan_exclusions(name, texts, ()), *plan_filtering(name, texts, params.pool))
        report_ineffective(texts)
        return _start_creation(params, "vzcreate", name, steps)

    return start_creation(label, params.vmid, start)


def _start_creation(params: CreateParameters, kind: str, name: str, steps: list[Step]) -> str:
    if params.template:
        steps.append((operations.convert_to_template, model.TemplateRequest(name=name)))
    return start_task(kind, params.vmid, params.node, steps)


def _plan_restore(params: CreateParameters, texts: OptionTexts) -> tuple[str, list[Step]]:
    """Return the container's name and the steps. The given settings replace the saved ones."""
    login = {"password": params.password, "ssh-public-keys": params.ssh_public_keys}
    if keys := [*select_keys(texts, r"rootfs|(net|mp|dev)\d+"), *(x for x in login if login[x])]:
        raise invalid(
            keys[0], "a restored container has the disks, devices, NICs and logins of its backup"
        )
    fields = parse_settings(texts, {})
    if "fuse" in parse_properties("features", texts.get("features", "")):
        report_no_effect("fuse of features", "a restored container has the devices of its backup")
    name, steps = restore_steps(
        "container",
        params.vmid,
        params.node,
        params.ostemplate,
        name=parse_hostname(params.hostname) if params.hostname else None,
        storage=params.storage or None,
        pool=params.pool or None,
        force=params.force,
        unique=params.unique,
    )
    if fields != {"spellings": {}}:
        steps.append((operations.change_settings, model.SetRequest(name=name, **fields)))
    if params.start:
        steps.append((operations.boot_container, model.ContainerRequest(name=name)))
    return name, steps


def _plan_creation(params: CreateParameters, name: str, texts: OptionTexts) -> Step:
    with blaming("ostemplate"):
        template = to_template_name(params.ostemplate)
    fields = {"cores": "all"} | parse_settings(texts, {"features": "nesting=1"})
    networks = select_keys(texts, r"net\d+")
    disk_fields, disk_spellings = _parse_new_disks(params, texts)
    spellings = (
        fields.pop("spellings") | networks | select_keys(texts, r"(mp|dev)\d+") | disk_spellings
    )
    request = model.CreateRequest(
        **fields,
        **disk_fields,
        **parse_grants(texts),
        name=name,
        number=params.vmid,
        template=template,
        spellings=spellings,
        no_default_nic=True,
        nics=[
            nics.parse_nic(key, text).model_dump() | {"index": int(key.removeprefix("net"))}
            for key, text in networks.items()
        ],
        password=params.password,
        ssh_keys=params.ssh_public_keys,
        start=params.start,
        pool=params.pool or None,
    )
    return operations.create_from_template, request


def _parse_new_disks(
    params: CreateParameters, texts: OptionTexts
) -> tuple[dict[str, Any], dict[str, str]]:
    """Return the request's fields for the disks, and their spellings."""
    volumes, spellings = [], {}
    for key, text in ({"rootfs": DEFAULT_DISK_GIB} | select_keys(texts, r"rootfs|mp\d+")).items():
        if is_bind(key, text):
            continue
        option = disks.parse_disk(key, text, params.storage or LOCAL_STORAGE)
        if option.volume:
            raise invalid(key, "a new container gets new disks; use STORAGE:GIBIBYTES")
        storage = resolve_disk_storage(key, option.storage, params.node, "rootdir")
        size = disks.format_request_size(option.size)
        volumes.append({"path": option.path, "size": size, "storage": storage})
        spellings[key] = str(option)
    root, *others = volumes
    return {"disk": root["size"], "storage": root["storage"], "volumes": others}, spellings


@route("POST", f"{CONTAINER}/clone", Role.ADMINISTRATOR)
def clone_container(params: CloneParameters) -> str:
    """Clone a container. The clone's NICs get new MAC addresses, and use DHCP."""
    guest, label = params.find_guest(), parse_hostname(params.hostname or f"ct-{params.newid}")
    return start_creation(label, params.newid, partial(_start_clone, params, guest, label))


def _start_clone(params: CloneParameters, guest: GuestRef, label: str, new: str) -> str:
    moves = params.target not in (None, guest.node)
    storage = None
    if params.storage:
        storage = resolve_disk_storage("storage", params.storage, guest.node, "rootdir")
    if params.full is False and storage:
        raise invalid("storage", "only a full clone can have another storage")
    linked = params.full is False and not moves and _can_link(read_details(guest))
    if params.full is False and not linked:
        report_no_effect("full=0", "a linked clone needs a suitable storage, and the same node")
    request = model.CloneRequest(
        name=guest.name,
        new=new,
        number=params.newid,
        linked=linked,
        storage=storage,
        description=params.description,
        pool=params.pool or None,
    )
    steps: list[Step] = [(operations.create_clone, request), *plan_label("container", new, label)]
    if params.storage:
        spellings = disks.spell_copies(read_details(guest), params.storage)
        steps.append((operations.change_settings, model.SetRequest(name=new, spellings=spellings)))
    if moves:
        steps.append((migrate_to_node, MigrateRequest(name=new, node=params.target)))
    return start_guest_task(guest, "clone", *steps)


def _can_link(source: model.ContainerDetails) -> bool:
    """Clients ask for a linked clone of every template, so other storages make a full one."""
    return all(disk.can_link for disk in source.disks if disk.path)


@route("POST", f"{CONTAINER}/template", Role.ADMINISTRATOR)
def convert_to_template(params: ContainerParameters) -> None:
    """Make a stopped container a template, which can be cloned but not started."""
    call(operations.convert_to_template, model.TemplateRequest(name=params.find_guest().name))


@route("DELETE", CONTAINER, Role.ADMINISTRATOR)
def delete_container(params: DeleteParameters) -> str:
    """Delete a container with its disks and snapshots. Its backups are kept."""
    guest = params.find_guest()
    activity = read_activity(guest)
    steps: list[Step] = [(operations.remove_container, model.ContainerRequest(name=guest.name))]
    refusal = f"CT {guest.vmid} cannot be deleted, because"
    if activity.is_active and not params.force:
        # Clients match the end of this text.
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"{refusal} it is running")
    if not params.purge:
        require_purge(guest, is_ha_managed=activity.is_ha_managed)
    if params.force and (activity.is_active or activity.is_ha_managed):
        if read_details(guest).metadata.protected:
            raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"{refusal} it has protection=1")
        stop = model.StopRequest(name=guest.name, force=True)
        steps.insert(0, (operations.shut_down_container, stop))
    return start_guest_task(guest, "destroy", *steps)
