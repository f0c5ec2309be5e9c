"""The operation that turns an installed Debian into a node."""

from __future__ import annotations

from ipaddress import IPv4Interface
from pathlib import Path

from pydantic import Field, field_validator

from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.operation import ChangeRequest, Plan, apply_plan, operation
from agent.core.progress import report_note
from agent.lifecycle.adoption.host import read_host
from agent.lifecycle.adoption.plan import list_consequences, plan_adoption, plan_agent_start
from agent.lifecycle.upgrade.releases import disable_release_apt_source
from agent.node import config, stack
from agent.node.storage import Directory, GuestStorage, LvmThin
from agent.storage.images import POOL_PATH

LOCK = Path("/run/slipway/adopt.lock")


class AdoptRequest(ChangeRequest):
    """The node's settings. By default it has the host's name and its default route's interface.

    Attributes:
        nat: The node's address and prefix on the guests' bridge, which then gets NAT and DHCP.
    """

    fqdn: str = ""
    interface: str = Field("", pattern=r"^([A-Za-z0-9][A-Za-z0-9_.-]{0,14})?$")
    storage: GuestStorage = Directory(path=POOL_PATH)
    nat: IPv4Interface | None = None

    @field_validator("storage")
    @classmethod
    def _check_thin_pool(cls, storage: GuestStorage) -> GuestStorage:
        if isinstance(storage, LvmThin) and not (storage.volume_group and storage.thin_pool):
            raise ValueError("a thin pool is named as GROUP/POOL")
        return storage


@operation("adopt", role=Role.ROOT, changes=True)
def adopt_host(request: AdoptRequest) -> Plan:
    """Prepare this host and run the agent. On an adopted node, only run the agent again."""
    with file_lock(LOCK):
        prepared = _confirm_adopted() if config.PATH.exists() else _prepare(request)
        if not request.dry_run:
            # From now on `slipway upgrade` installs releases, while the node is drained.
            disable_release_apt_source()
            report_note("slipway adopt: starting the node's services")
        return prepared + apply_plan(plan_agent_start(), dry_run=request.dry_run)


def _prepare(request: AdoptRequest) -> Plan:
    roles = stack.load(stack.PATH)
    host = read_host(roles, request.interface, request.storage)
    commands = plan_adoption(host, roles, request.storage, request.fqdn, request.nat)
    for text in list_consequences(host, roles, request.nat) if request.dry_run else ():
        report_note(f"note: {text}")
    return apply_plan(commands, dry_run=request.dry_run)


def _confirm_adopted() -> Plan:
    if not config.is_adopted():
        raise SlipwayError(
            "this host is a node already, which Slipway has installed",
            hint="See: slipway status",
            code=ErrorCode.CONFLICT,
        )
    report_note(f"note: This node is adopted already, and keeps its settings in {config.PATH}.")
    return Plan()
