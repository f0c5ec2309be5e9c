"""The operations that add, change and remove a container's NICs."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from agent.access.scopes import CONTAINER
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.errors import ContainerError, ErrorCode
from agent.core.operation import Plan, apply_plan, operation
from agent.core.request_fields import OPEN
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import nics
from agent.guest_model.lxc.model import ContainerNetwork
from agent.guests.container import networks
from agent.guests.container.definition import (
    Container,
    locate_container,
    lock_container,
    plan_change,
)
from agent.guests.container.model import ContainerRequest, NewNic, NicSettings
from agent.network.baseline.enforcement import update_ports
from agent.network.baseline.query import list_running_container_ports
from agent.network.firewall.bridges import check_filterable


class AddNicRequest(ContainerRequest, NewNic):
    """A new NIC."""


class NicRequest(ContainerRequest):
    """Names a NIC, such as net0."""

    nic: Annotated[str, Field(pattern=r"^net[0-9]{1,4}$"), OPEN]


class SetNicRequest(NicRequest, NicSettings):
    """A NIC's new settings."""


@operation(
    "container.nic.add",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def add_nic(request: AddNicRequest, cluster: ClusterSnapshot) -> Plan:
    """Add a NIC. A running container gets it at its next start."""
    with lock_container(request.name, "nic add", cluster, skip=request.dry_run) as container:
        new = networks.make_nic(request, nics.parse_nics(container.config), request.index)
        check_filterable(container.name, new.bridge)
        config = nics.with_nic(container.config, new)
        return _apply(request, container, config, is_visible_inside=True)


@operation(
    "container.nic.set",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def change_nic(request: SetNicRequest, cluster: ClusterSnapshot) -> Plan:
    """Change a NIC. Its addresses apply at the next start, and most other settings at once."""
    with lock_container(request.name, "nic set", cluster, skip=request.dry_run) as container:
        nic = _find_nic(container, request.nic)
        can_connect = container.config.get_value(f"lxc.net.{nic.index}.type") == "veth"
        if not nic.bridge and not (can_connect and request.bridge):
            raise ContainerError(
                f"{request.nic} is not connected to a bridge, so Slipway cannot change it",
                hint="Add --bridge." if can_connect else "Edit the container's configuration.",
            )
        if request.bridge:
            check_filterable(container.name, request.bridge)
        changed = networks.change_nic(nic, request)
        networks.check_conflicts(changed, nics.parse_nics(container.config))
        config = nics.with_nic(container.config, changed)
        is_visible = bool(request.addresses or request.gateways) or changed.name != nic.name
        return _apply(request, container, config, is_visible_inside=is_visible)


@operation(
    "container.nic.remove",
    role=Role.ADMINISTRATOR,
    changes=True,
    locate=locate_container,
    scope=CONTAINER,
)
def remove_nic(request: NicRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove a NIC. A running container keeps it until it stops."""
    with lock_container(request.name, "nic remove", cluster, skip=request.dry_run) as container:
        config = nics.without_nic(container.config, _find_nic(container, request.nic).index)
        return _apply(request, container, config, is_visible_inside=True)


def _find_nic(container: Container, selector: str) -> ContainerNetwork:
    found = {f"net{index}": nic for index, nic in nics.parse_nics(container.config).items()}
    if selector not in found:
        raise ContainerError(
            f"the container {container.name} has no NIC {selector}",
            hint=f"its NICs: {', '.join(found) or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    return found[selector]


def _apply(
    request: ContainerRequest,
    container: Container,
    config: ContainerConfig,
    *,
    is_visible_inside: bool,
) -> Plan:
    if is_visible_inside:
        plan = networks.plan_change_with_network_files(container, config, dry_run=request.dry_run)
    else:
        plan = plan_change(container, config)
    applied = apply_plan(plan, dry_run=request.dry_run, undo=True)
    if container.seen.is_active and not request.dry_run:
        update_ports(list_running_container_ports(container.name))
    return applied
