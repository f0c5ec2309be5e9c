"""The firewall's options for the cluster, its nodes and its guests."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any, Literal

from pydantic import Field

from agent.api.errors import ApiError, invalid
from agent.api.firewall import nics, places
from agent.api.firewall.places import GuestPlace, NodePlace, Place
from agent.api.notices import NoEffect, report_no_effect
from agent.api.parameters import Flag, Words
from agent.api.routing import route
from agent.api.spellings.texts import check_deletable, merge_texts
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.guests.container.model import ContainerQuery
from agent.guests.container.operations import show_container
from agent.guests.vm.model import VmQuery
from agent.guests.vm.operations import read_vm_configuration
from agent.network.firewall.model import FirewallConfig, GuestFirewall
from agent.network.firewall.section import can_have_exceptions
from agent.runtime.dispatch.router import call

Policy = Literal["ACCEPT", "DROP"]
# Slipway's field for each option, and the value that the option has by default.
CLUSTER_FIELDS = {"enable": ("enabled", False), "policy_in": ("policy", "DROP")}
GUEST_FIELDS = {
    "enable": ("enabled", False),
    "policy_in": ("policy_in", "DROP"),
    "policy_out": ("policy_out", "ACCEPT"),
    "macfilter": ("mac_filter", True),
    "radv": ("router", False),
    "dhcp": ("dhcp", True),
}
# The only value that each of these options can have.
CLUSTER_FIXED = {"policy_out": "ACCEPT", "policy_forward": "ACCEPT"}
GUEST_FIXED = {"ipfilter": 0, "log_level_in": "nolog", "log_level_out": "nolog"}
# Clients send both values of these by default, and must read them back.
CLUSTER_RECORDED, GUEST_RECORDED = ("ebtables",), ("ndp",)


class ChangeParameters(Place):
    """The parameters of every change of options."""

    delete: Words = Field((), description="The options that get their default values.")
    digest: str | None = None


class ClusterOptions(ChangeParameters):
    """The options of the cluster's firewall."""

    enable: Flag | None = None
    policy_in: Policy | None = None
    policy_out: str | None = None
    policy_forward: str | None = None
    ebtables: Annotated[Flag | None, NoEffect("each guest's option macfilter decides", ("1",))] = (
        None
    )


class NodeOptions(NodePlace, ChangeParameters):
    """The options of a node's firewall. Each can have only its default value."""

    enable: Flag = True
    ndp: Flag = True
    nftables: Annotated[Flag, NoEffect("the firewall always uses nftables")] = False
    nosmurfs: Annotated[Flag, NoEffect("the firewall has no such filter")] = True
    tcpflags: Flag = False
    log_level_in: str = "nolog"
    log_level_out: str = "nolog"
    log_level_forward: str = "nolog"
    smurf_log_level: str = "nolog"
    tcp_flags_log_level: str = "nolog"
    log_nf_conntrack: Flag = False
    nf_conntrack_allow_invalid: Flag = False
    nf_conntrack_max: Annotated[int, NoEffect("the kernel's own limit applies")] = 262144
    nf_conntrack_tcp_timeout_established: int = 432000
    nf_conntrack_tcp_timeout_syn_recv: int = 60
    protection_synflood: Flag = False
    protection_synflood_burst: int = 1000
    protection_synflood_rate: int = 200


class GuestOptions(GuestPlace, ChangeParameters):
    """The options of a guest's firewall."""

    enable: Flag | None = None
    policy_in: Policy | None = None
    policy_out: Policy | None = None
    macfilter: Flag | None = None
    radv: Flag | None = Field(None, description="It may send router advertisements.")
    dhcp: Flag | None = None
    ndp: Annotated[Flag | None, NoEffect("neighbour discovery always passes", ("1",))] = None
    ipfilter: Flag | None = None
    log_level_in: str | None = None
    log_level_out: str | None = None


@route("GET", f"{places.CLUSTER}/options")
def read_cluster_options(params: Place) -> dict[str, object]:
    """Return the options of the cluster's firewall."""
    config = places.read_config()
    values = _describe(config, CLUSTER_FIELDS, CLUSTER_RECORDED)
    return {"ebtables": 1, **values, **CLUSTER_FIXED, "digest": params.locate().digest(config)}


@route("PUT", f"{places.CLUSTER}/options", Role.ADMINISTRATOR)
def change_cluster_options(params: ClusterOptions) -> None:
    """Enable or disable the firewall, or change the policy of all nodes."""
    _change(params, CLUSTER_FIELDS, CLUSTER_FIXED, CLUSTER_RECORDED)


@route("GET", f"{places.NODE}/options")
def read_node_options(params: NodePlace) -> dict[str, object]:
    """Return the options of a node's firewall."""
    return {**_list_node_defaults(), "digest": params.locate().digest(places.read_config())}


@route("PUT", f"{places.NODE}/options", Role.ADMINISTRATOR)
def change_node_options(params: NodeOptions) -> None:
    """Accept the default options of a node's firewall, and refuse all others."""
    _change(params, {}, _list_node_defaults(), ())


@route("GET", f"{places.GUEST}/options")
def read_guest_options(params: GuestPlace) -> dict[str, object]:
    """Return the options of a guest's firewall."""
    entry, config = params.locate(), places.read_config()
    guest = entry.find(config) or GuestFirewall(enabled=False)
    values = _describe(guest, GUEST_FIELDS, GUEST_RECORDED)
    return {**values, **GUEST_FIXED, "digest": entry.digest(config)}


@route("PUT", f"{places.GUEST}/options", Role.ADMINISTRATOR)
def change_guest_options(params: GuestOptions) -> None:
    """Enable or disable a guest's firewall, or change its options."""
    entry, config = params.locate(), places.read_config()
    old: GuestFirewall = entry.find(config) or GuestFirewall(enabled=False)
    if params.dhcp is False and not can_have_exceptions(config):
        report_no_effect("dhcp=0", nics.NOT_UPGRADED)
        params = params.model_copy(update={"dhcp": None})
    more = {}
    if params.enable and not old.enabled:
        flags = _read_nic_flags(params, entry.name)
        if flags.keys() - old.unfiltered_nics:
            unfiltered = nics.choose_unfiltered(config, old.unfiltered_nics, flags)
            more = {"unfiltered_nics": unfiltered}
    _change(params, GUEST_FIELDS, GUEST_FIXED, GUEST_RECORDED, **more)


def _read_nic_flags(place: GuestPlace, name: str) -> dict[str, bool]:
    """Return the NICs that a client has given firewall=0. An unreadable guest has none."""
    with suppress(ApiError, SlipwayError):
        if place.guest_type == "qemu":
            spellings = call(read_vm_configuration, VmQuery(name=name)).spellings
        else:
            spellings = call(show_container, ContainerQuery(name=name)).spellings
        return {key: flag for key, flag in nics.read_flags(spellings).items() if not flag}
    return {}


def _list_node_defaults() -> dict[str, object]:
    others = {*NodePlace.model_fields, *ChangeParameters.model_fields}
    fields = NodeOptions.model_fields.items()
    return {name: _format(field.default) for name, field in fields if name not in others}


def _change(
    params: ChangeParameters,
    fields: Mapping[str, tuple[str, object]],
    fixed: Mapping[str, object],
    recorded: tuple[str, ...],
    **values: Any,
) -> None:
    check_deletable(params.delete, *fields, *fixed, *recorded)
    for option, value in fixed.items():
        if getattr(params, option) not in (None, value):
            raise invalid(option, f"only {value} is supported")
    for option, (field, default) in fields.items():
        value = default if option in params.delete else getattr(params, option)
        if value is not None:
            values[field] = value.lower() if isinstance(value, str) else value
    entry, texts = params.locate(), params.model_dump(include=set(recorded))

    def edit(config: FirewallConfig) -> dict[str, Any]:
        if not recorded:
            return values
        old = found.spellings if (found := entry.find(config)) else {}
        return values | {"spellings": merge_texts(old, texts, params.delete)}

    places.change_entry(entry, edit, params.digest)


def _describe(
    settings: FirewallConfig | GuestFirewall,
    fields: Mapping[str, tuple[str, object]],
    recorded: tuple[str, ...],
) -> dict[str, object]:
    values = {option: getattr(settings, field) for option, (field, _) in fields.items()}
    values |= {key: text == "1" for key, text in settings.spellings.items() if key in recorded}
    return {key: x.upper() if isinstance(x, str) else _format(x) for key, x in values.items()}


def _format(value: object) -> object:
    return int(value) if isinstance(value, bool) else value
