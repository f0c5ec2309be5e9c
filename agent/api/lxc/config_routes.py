"""The routes that read and change a container's settings."""

from __future__ import annotations

import re
from functools import partial
from ipaddress import ip_interface
from typing import Any, Literal

from pydantic import Field

from agent.api.errors import invalid
from agent.api.guest_config import Config, check_digest, collect_texts, list_pending
from agent.api.guests import GuestRef
from agent.api.lifecycle.guest import GuestParameters, start_guest_task
from agent.api.lxc import disks
from agent.api.lxc.changes import plan_changes, plan_claim
from agent.api.lxc.config import format_config
from agent.api.lxc.options import ContainerOptions
from agent.api.parameters import Flag, Words
from agent.api.routing import route
from agent.api.sizes import parse_new_size
from agent.api.unreadable import format_partial_config, read_or_substitute
from agent.core.caller import Role
from agent.guests.container.disks import ResizeRequest, change_disk, resize_disk
from agent.guests.container.interfaces import Interface
from agent.guests.container.model import ContainerDetails, ContainerQuery, SetRequest
from agent.guests.container.operations import change_settings, show_container
from agent.runtime.dispatch.router import call

CONTAINER = "/nodes/{node}/lxc/{vmid}"
DIGEST = Field(None, description="Refuse the change if the configuration has another digest.")


class ContainerParameters(GuestParameters):
    """The parameters of a route below /nodes/{node}/lxc/{vmid}."""

    type: Literal["lxc"] = "lxc"


class ReadParameters(ContainerParameters):
    """The choice of settings."""

    current: Flag = Field(False, description="Omit the changes that wait for a restart.")


class ChangeParameters(ContainerParameters, ContainerOptions):
    """A change of the configuration."""

    delete: Words = Field((), description="The keys to delete. A deleted mpN becomes an unusedN.")
    digest: str | None = DIGEST


class ResizeParameters(ContainerParameters):
    """A disk's new size."""

    disk: str = Field(pattern="^(rootfs|mp[0-9]{1,3})$")
    size: str = Field(description="The size, such as 8G, or with a leading + the growth.")
    digest: str | None = DIGEST


def read_details(guest: GuestRef) -> ContainerDetails:
    """Read a container on its node. Raises SlipwayError."""
    return call(show_container, ContainerQuery(name=guest.name))


@route("GET", f"{CONTAINER}/config")
def read_config(params: ReadParameters) -> Config:
    """Return a container's configuration."""
    guest = params.find_guest()
    return read_or_substitute(
        lambda: format_config(read_details(guest), params.vmid, current=params.current),
        partial(format_partial_config, guest),
    )


@route("GET", f"{CONTAINER}/pending")
def read_pending(params: ContainerParameters) -> list[dict[str, object]]:
    """List a container's settings with the values that wait for a restart."""
    details = read_details(params.find_guest())
    current = format_config(details, params.vmid, current=True)
    return list_pending(current, format_config(details, params.vmid))


@route("PUT", f"{CONTAINER}/config", Role.ADMINISTRATOR)
def change_config(params: ChangeParameters) -> None:
    """Change a container's configuration. All parts are checked before the first is applied."""
    for key in params.delete:
        is_plain = key in ContainerOptions.model_fields.keys() - {"net", "mp", "dev"}
        if not is_plain and not re.fullmatch("(net|mp|dev|unused)[0-9]{1,3}", key):
            raise invalid("delete", f"a container has no option {key[:64]}")
    texts = collect_texts(params, ContainerOptions, params.delete)
    details = read_details(params.find_guest())
    check_digest(params.digest, str(format_config(details, params.vmid)["digest"]))
    steps = plan_changes(details, params.vmid, texts)
    if params.digest and steps:
        steps.insert(0, plan_claim(details))
    if details.ha and not steps:
        # An earlier request may have stored the change, and failed to publish it.
        steps = [(change_settings, SetRequest(name=details.name))]
    for operation, request in steps[1:]:
        # An earlier step may add the volume whose `backup` is set.
        if operation is not change_disk:
            call(operation, request.model_copy(update={"dry_run": True}))
    for operation, request in steps:
        call(operation, request)


@route("PUT", f"{CONTAINER}/resize", Role.ADMINISTRATOR)
def resize_container_disk(params: ResizeParameters) -> str:
    """Enlarge a container's disk and its file system."""
    size, is_growth = parse_new_size("size", params.size)
    if not size:
        raise invalid("size", "it cannot be 0")
    guest = params.find_guest()
    details = read_details(guest)
    check_digest(params.digest, str(format_config(details, params.vmid)["digest"]))
    disk = disks.index_disks(details).get(params.disk)
    if disk is None:
        raise invalid("disk", f"the container has no disk {params.disk}")
    text = "+" * is_growth + disks.format_request_size(size)
    request = ResizeRequest(name=guest.name, disk=disk.id, size=text)
    return start_guest_task(guest, "resize", (resize_disk, request))


@route("GET", f"{CONTAINER}/interfaces")
def list_interfaces(params: ContainerParameters) -> list[dict[str, Any]]:
    """List the network interfaces inside a container. A stopped container has none."""
    guest = params.find_guest()
    found = read_or_substitute(lambda: read_details(guest).interfaces, lambda _reason: ())
    return [_describe_interface(each) for each in found]


def _describe_interface(interface: Interface) -> dict[str, Any]:
    """Older clients read one address of each family, and newer ones the list."""
    row: dict[str, Any] = {"name": interface.name, "ip-addresses": []}
    row["hwaddr"] = row["hardware-address"] = interface.mac
    for address in map(ip_interface, interface.addresses):
        family = "inet" if address.version == 4 else "inet6"
        row.setdefault(family, str(address))
        values = {"ip-address": str(address.ip), "prefix": address.network.prefixlen}
        row["ip-addresses"].append({**values, "ip-address-type": family})
    return row
