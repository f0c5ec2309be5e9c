"""The operations that add, change and remove a container's NICs."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.core.caller import Role
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode
from agent.core.operation import Plan, apply_plan, operation
from agent.guest_model.container import ContainerConfig
from agent.guests.container_lifecycle import networks
from agent.guests.container_lifecycle.definition import (
    Container,
    locate_container,
    lock_container,
    plan_change,
    prepare_offline_change,
)
from agent.guests.container_lifecycle.model import ContainerRequest, NicSettings
from agent.guests.containers import nics, rootfs
from agent.guests.containers.model import MAX_NICS, ContainerError, ContainerNetwork


class AddNicRequest(ContainerRequest, NicSettings):
    """A new NIC."""


class NicRequest(ContainerRequest):
    """Names a NIC, such as net0."""

    nic: Annotated[str, Field(pattern=r"^net[0-9]{1,4}$")]


class SetNicRequest(NicRequest, NicSettings):
    """A NIC's new settings."""


@operation("container.nic.add", role=Role.ADMINISTRATOR, changes=True, locate=locate_container)
def add_nic(request: AddNicRequest) -> Plan:
    """Add a NIC. A running container gets it at its next start."""
    with lock_container(request.name, "nic add", skip=request.dry_run) as container:
        used = nics.parse_nics(container.config)
        names = {nic.name for nic in used.values()}
        free = [n for n in range(MAX_NICS) if n not in used and f"eth{n}" not in names]
        if not free:
            raise ContainerError(f"a container can have at most {MAX_NICS} NICs")
        config = nics.with_nic(container.config, networks.make_nic(request, free[0]))
        return _apply(request, container, config, is_visible_inside=True)


@operation("container.nic.set", role=Role.ADMINISTRATOR, changes=True, locate=locate_container)
def change_nic(request: SetNicRequest) -> Plan:
    """Change a NIC. Bridge, VLAN and rate apply at once, and addresses at the next start."""
    with lock_container(request.name, "nic set", skip=request.dry_run) as container:
        nic = _find_nic(container, request.nic)
        if not nic.bridge:
            raise ContainerError(
                f"{request.nic} is not connected to a bridge, so Slipway cannot change it",
                hint="Edit the container's configuration.",
            )
        config = nics.with_nic(container.config, networks.change_nic(nic, request))
        is_visible = bool(request.addresses or request.gateways)
        return _apply(request, container, config, is_visible_inside=is_visible)


@operation("container.nic.remove", role=Role.ADMINISTRATOR, changes=True, locate=locate_container)
def remove_nic(request: NicRequest) -> Plan:
    """Remove a NIC. A running container keeps it until it stops."""
    with lock_container(request.name, "nic remove", skip=request.dry_run) as container:
        config = nics.without_nic(container.config, _find_nic(container, request.nic).index)
        return _apply(request, container, config, is_visible_inside=True)


def _find_nic(container: Container, word: str) -> ContainerNetwork:
    found = {f"net{index}": nic for index, nic in nics.parse_nics(container.config).items()}
    if word not in found:
        raise ContainerError(
            f"the container {container.name} has no NIC {word}",
            hint=f"its NICs: {', '.join(found) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    return found[word]


def _apply(
    request: ContainerRequest,
    container: Container,
    config: ContainerConfig,
    *,
    is_visible_inside: bool,
) -> Plan:
    inside: list[Command] = []
    if is_visible_inside:
        if not container.seen.is_active:
            container = prepare_offline_change(container, dry_run=request.dry_run)
        bridged = [
            networks.with_name_servers(x) for x in nics.parse_nics(config).values() if x.bridge
        ]
        root = container.disks[0]
        write = rootfs.plan_write_files(rootfs.render_network_files(bridged), root.path)
        inside += (*root.plan_open(), write, *root.plan_close())
    *change, announce = plan_change(container, config)
    return apply_plan((*change, *inside, announce), dry_run=request.dry_run, undo=True)
