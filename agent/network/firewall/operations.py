"""The operations that show and change the firewall, and those of its hooks and units."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from functools import partial
from typing import Annotated, Any, Literal

from pydantic import Field

from agent.access.section import SECTION as ACCESS
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.corosync_conf import list_node_names
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import (
    Change,
    change_section,
    confirm_section,
    paths,
    read_deadline,
    read_section,
)
from agent.core.caller import Role
from agent.core.cli_options import split_unless_empty
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Request, Secret, operation
from agent.core.progress import report_note, warn
from agent.core.request_fields import Option
from agent.guest_model.vm import Vm
from agent.network.baseline.enforcement import update_ports
from agent.network.baseline.query import list_starting_container_ports, list_vm_ports
from agent.network.firewall import enforcement, plan, query
from agent.network.firewall.incoming_policy import list_closed_by_rule, list_newly_dropping
from agent.network.firewall.model import (
    Addresses,
    Comment,
    FirewallConfig,
    GuestName,
    Networks,
    NicNames,
    Policy,
    Rule,
)
from agent.network.firewall.section import SECTION

ADMINISTRATOR = Role.ADMINISTRATOR


class FirewallStatus(LenientModel):
    """The settings, and the seconds until they are reverted; 0 if they are confirmed."""

    settings: FirewallConfig
    confirm_within: int = 0


class EntryRequest(ChangeRequest):
    """Names the cluster, or one node, guest, group or address set."""

    level: plan.Level = "cluster"
    name: str = ""


class RemoveRequest(EntryRequest):
    """Names an entry to remove."""

    level: Literal["node", "guest", "pool", "group", "address_set"]


class RulesRequest(EntryRequest):
    """Names a list of rules."""

    level: Literal["cluster", "node", "guest", "pool", "group"] = "cluster"


class AddRuleRequest(RulesRequest):
    """A new rule, and its number; by default it becomes the last one."""

    rule: Rule
    position: Annotated[int, Field(ge=1)] | None = None


class RemoveRuleRequest(RulesRequest):
    """The number of a rule, counted from 1. With `expected`, it must still be that rule."""

    number: int
    expected: Rule | None = None


class ReplaceRuleRequest(RemoveRuleRequest, AddRuleRequest):
    """A rule and its replacement, which by default keeps its number."""


class ReplaceRequest(EntryRequest):
    """New values for the fields of an entry, such as all of its rules; None removes the entry.

    Attributes:
        digest: The entry's state from which the values were derived; see `plan.digest_entry`.
    """

    values: dict[str, Any] | None
    digest: str


class SetRequest(ChangeRequest):
    """New settings for all nodes. None leaves one unchanged."""

    enabled: bool | None = None
    policy: Annotated[Policy | None, Option("action if no rule matches", parse=str.lower)] = None
    management: Annotated[
        Addresses | None,
        Option(
            "addresses, networks and @SETS that may use SSH, the web UI and the API",
            "ADDRESS",
            parse=split_unless_empty,
        ),
    ] = None


class SetNodeRequest(ChangeRequest):
    """A node's own policy; None stands for the cluster's."""

    name: str
    policy: Policy | None


class SetGuestRequest(ChangeRequest):
    """New values for the fields of GuestFirewall. None leaves one unchanged."""

    name: GuestName
    enabled: Annotated[bool | None, Option("filter this guest")] = None
    policy_in: Annotated[
        Policy | None,
        Option(
            "action for other incoming traffic; by default, drop once a rule accepts some",
            parse=str.lower,
        ),
    ] = None
    policy_out: Annotated[
        Policy | None, Option("action for outgoing traffic that no rule matches", parse=str.lower)
    ] = None
    mac_filter: Annotated[
        bool | None, Option("drop frames from other MAC addresses than its own")
    ] = None
    addresses: Annotated[
        Addresses | None,
        Option(
            "its only source addresses, networks and @SETS, or '' for all",
            "ADDRESS",
            parse=split_unless_empty,
        ),
    ] = None
    router: Annotated[bool | None, Option("let it send DHCP replies and router advertisements")] = (
        None
    )
    dhcp: Annotated[bool | None, Option("let its DHCP client pass without rules")] = None
    unfiltered_nics: Annotated[
        NicNames | None,
        Option("the NICs that are not filtered, or '' for none", "NIC", parse=split_unless_empty),
    ] = None
    stateful: Annotated[
        bool | None, Option("track its connections, so that replies need no rules")
    ] = None


class SetAddressesRequest(ChangeRequest):
    """All addresses of an address set."""

    name: str
    addresses: Networks
    comment: Comment | None = None


class FilterVmRequest(Request):
    """The running definition of a VM. `arriving`: it migrates to this node."""

    xml: Secret
    arriving: bool = False


class FilterContainerRequest(Request):
    """A container, and its first process."""

    name: GuestName
    pid: Annotated[int, Field(ge=1)]


@operation("firewall.show", role=Role.VIEWER, changes=False)
def read_firewall(_request: Request) -> FirewallStatus:
    """Return the firewall's settings."""
    deadline = read_deadline(SECTION)
    seconds = max(math.ceil(deadline - time.time()), 1) if deadline else 0
    return FirewallStatus(settings=read_section(SECTION), confirm_within=seconds)


@operation("firewall.set", role=ADMINISTRATOR, changes=True)
def change_firewall(request: SetRequest, cluster: ClusterSnapshot) -> Change:
    """Enable or disable the firewall, or change the settings of all nodes."""
    return _update(request, cluster, "cluster", "")


@operation("firewall.node", role=ADMINISTRATOR, changes=True)
def change_node_firewall(request: SetNodeRequest, cluster: ClusterSnapshot) -> Change:
    """Change a node's policy."""
    return _change(
        request,
        cluster,
        "node",
        request.name,
        lambda old: plan.update(old, "node", request.name, {"policy": request.policy}),
    )


@operation("firewall.guest", role=ADMINISTRATOR, changes=True)
def change_guest_firewall(request: SetGuestRequest, cluster: ClusterSnapshot) -> Change:
    """Give a guest a firewall, or change its settings."""
    return _update(request, cluster, "guest", request.name)


@operation("firewall.pool", role=ADMINISTRATOR, changes=True)
def change_pool_firewall(request: SetGuestRequest, cluster: ClusterSnapshot) -> Change:
    """Give a pool a firewall for its new guests, or change its settings."""
    return _update(request, cluster, "pool", request.name)


@operation("firewall.address-set", role=ADMINISTRATOR, changes=True)
def change_address_set(request: SetAddressesRequest, cluster: ClusterSnapshot) -> Change:
    """Create an address set, or replace its addresses."""
    return _update(request, cluster, "address_set", request.name)


@operation("firewall.remove", role=ADMINISTRATOR, changes=True)
def remove_firewall_entry(request: RemoveRequest, cluster: ClusterSnapshot) -> Change:
    """Remove the firewall of a node or guest, or an unused group or address set."""
    level, name = request.level, request.name
    return _change(
        request, cluster, level, name, lambda old: plan.remove(old, level, name), "remove"
    )


@operation("firewall.rule.add", role=ADMINISTRATOR, changes=True)
def add_firewall_rule(request: AddRuleRequest, cluster: ClusterSnapshot) -> Change:
    """Add a rule."""
    level, name, rule, position = request.level, request.name, request.rule, request.position
    edit = partial(plan.insert_rule, level=level, name=name, rule=rule, position=position)
    return _change(request, cluster, level, name, edit, "add a rule to")


@operation("firewall.rule.remove", role=ADMINISTRATOR, changes=True)
def remove_firewall_rule(request: RemoveRuleRequest, cluster: ClusterSnapshot) -> Change:
    """Remove a rule."""
    level, name = request.level, request.name
    edit = partial(_without_rule, request)
    return _change(request, cluster, level, name, edit, f"remove rule {request.number} of")


@operation("firewall.rule.replace", role=ADMINISTRATOR, changes=True)
def replace_firewall_rule(request: ReplaceRuleRequest, cluster: ClusterSnapshot) -> Change:
    """Change or move a rule in one step, so that no packet passes while it is missing."""
    level, name, position = request.level, request.name, request.position or request.number

    def edit(old: FirewallConfig) -> FirewallConfig:
        return plan.insert_rule(_without_rule(request, old), level, name, request.rule, position)

    return _change(request, cluster, level, name, edit, f"replace rule {request.number} of")


def _without_rule(request: RemoveRuleRequest, config: FirewallConfig) -> FirewallConfig:
    return plan.remove_rule(config, request.level, request.name, request.number, request.expected)


@operation("firewall.replace", role=ADMINISTRATOR, changes=True)
def replace_firewall_entry(request: ReplaceRequest, cluster: ClusterSnapshot) -> Change:
    """Change an entry unless it has changed meanwhile, and confirm that change at once.

    This is for programs, which cannot log in again to verify their access.
    """
    level, name = request.level, request.name

    def edit(old: FirewallConfig) -> FirewallConfig:
        return plan.replace_entry(old, level, name, request.values, request.digest)

    # Until a change is confirmed, the section would refuse that of a parallel caller.
    with file_lock(paths.RUNTIME / "firewall.lock"):
        change = _change(request, cluster, level, name, edit)
        if change.confirm_within and not request.dry_run and not confirm_section(SECTION):
            raise SlipwayError("the change was reverted before it could be confirmed")
    return change.model_copy(update={"confirm_within": 0})


def _update(
    request: ChangeRequest, cluster: ClusterSnapshot, level: plan.Level, name: str
) -> Change:
    values = request.model_dump(exclude={"dry_run", "name"}, exclude_none=True)
    verb = {True: "enable", False: "disable", None: "change"}[values.get("enabled")]
    return _change(
        request, cluster, level, name, lambda old: plan.update(old, level, name, values), verb
    )


def _change(
    request: ChangeRequest,
    cluster: ClusterSnapshot,
    level: plan.Level,
    name: str,
    edit: Callable[[FirewallConfig], FirewallConfig],
    verb: str = "change",
) -> Change:
    summary = f"{verb} the firewall settings of {plan.describe_entry(level, name)}"
    seen: list[FirewallConfig] = []

    def note_and_edit(old: FirewallConfig) -> FirewallConfig:
        seen.append(old)
        return edit(old)

    change = change_section(
        SECTION, note_and_edit, dry_run=request.dry_run, summary=summary, cluster=cluster
    )
    before = seen[-1]
    config = edit(before) if request.dry_run else read_section(SECTION, cluster)
    _report_dropping(before, config, dry_run=request.dry_run)
    if level == "pool" and name in config.pool and name not in read_section(ACCESS, cluster).pools:
        warn(f"there is no pool {name} yet, so its settings have no effect")
    if not request.dry_run and level in ("node", "guest") and name in getattr(config, level):
        # Settings may precede their node or guest, so a misspelled name is not an error.
        if not (_is_member(name) if level == "node" else query.is_guest(name)):
            warn(f"there is no {level} {name} yet, so its settings have no effect")
        elif not config.enabled:
            warn("the firewall is disabled; to enable it, run: slipway firewall enable")
    return change


def _report_dropping(old: FirewallConfig, new: FirewallConfig, *, dry_run: bool) -> None:
    closed = list(list_closed_by_rule(old, new))
    for level, name in closed:
        warn(
            f"the first accepting rule changes the incoming policy of the {level} {name} to drop; "
            f"to accept other traffic too, run: slipway firewall {level} {name} --policy-in accept"
        )
    names = ", ".join(x for x in list_newly_dropping(old, new) if ("guest", x) not in closed)
    if names and not dry_run:
        report_note(f"Incoming traffic that no rule accepts is now dropped for: {names}")


def _is_member(name: str) -> bool:
    return name in (list_node_names() or (local_node_name(),))


@operation("firewall.confirm", role=ADMINISTRATOR, changes=True)
def confirm_firewall(_request: Request) -> None:
    """Keep the change that would otherwise be reverted."""
    if not confirm_section(SECTION):
        raise SlipwayError(
            "no change of the firewall awaits confirmation",
            hint="If its minute has passed, it was reverted; see: slipway firewall show",
            code=ErrorCode.NOT_FOUND,
        )


@operation("firewall.sync", role=Role.ROOT, changes=True)
def sync_firewall(_request: Request) -> None:
    """Load this node's tables again, for the current members and running guests."""
    for problem in enforcement.sync_tables():
        warn(problem)


@operation("firewall.filter-vm", role=Role.ROOT, changes=True)
def filter_vm(request: FilterVmRequest) -> None:
    """Put a starting VM's rules in force. Raises SlipwayError if the VM must not start."""
    vm, found = Vm(request.xml.get_secret_value()), query.Found()
    update_ports(list_vm_ports(vm))
    if enforcement.is_filtered(vm.name):
        found.add_vm(vm)
        enforcement.filter_starting_guest(found, arriving=request.arriving)


@operation("firewall.filter-container", role=Role.ROOT, changes=True)
def filter_container(request: FilterContainerRequest) -> None:
    """Put a starting container's rules in force. Raises SlipwayError if it must not start."""
    update_ports(list_starting_container_ports(request.name, request.pid))
    if enforcement.is_filtered(request.name):
        found = query.Found()
        found.add_container(request.name, request.pid, has_run=False)
        enforcement.filter_starting_guest(found)
