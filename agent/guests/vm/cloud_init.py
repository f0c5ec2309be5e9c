"""Turns the cloud-init fields of requests into a VM's settings."""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_interface
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.gateways import can_reach_gateway, is_on_subnet
from agent.core.process import run
from agent.guest_model.cloud_init import (
    AUTOMATIC,
    OWN_FILES,
    CloudInit,
    NicAddresses,
    read_cloud_init,
    with_cloud_init,
)
from agent.guest_model.lxc.query import list_name_servers
from agent.guest_model.nics import list_nics
from agent.guest_model.vm import Vm
from agent.guests.images.snippets import read_snippet
from agent.guests.vm.model import AddressChange, CloudInitChange
from agent.guests.vm.user_data import check_user_data, check_yaml

DHCP = NicAddresses(addresses=("dhcp",))
# OpenSSL silently cuts longer passwords.
MAX_PASSWORD_BYTES = 256
PASSWORD_HASH = r"\$(1|2[aby]|5|6|y)(\$[./=A-Za-z0-9]{1,128}){2,4}"


def prepare_values(change: CloudInitChange, before: CloudInit | None = None) -> dict[str, Any]:
    """Return the changed fields of CloudInit, except for `networks`. Raises SlipwayError."""
    others = {"password", "password_hash", "user_data", "networks", "snippets"}
    values = change.model_dump(exclude_none=True, exclude=others)
    if change.networks:
        values.setdefault("enabled", True)
    if change.password is not None:
        previous = before.password_hash if before else ""
        values["password_hash"] = _hash_password(change.password.get_secret_value(), previous)
    if change.password_hash is not None:
        values["password_hash"] = change.password_hash.get_secret_value().strip()
        if not re.fullmatch(PASSWORD_HASH, values["password_hash"]):
            raise _invalid("the password's hash does not have the form of /etc/shadow")
    values |= _read_own_files(change, before or CloudInit())
    if change.enabled is False and len(values) > 1:
        raise _invalid("cloud-init cannot be both removed and configured")
    return values


def _read_own_files(change: CloudInitChange, before: CloudInit) -> dict[str, Any]:
    """A snippet is copied, so that the VM starts on nodes that lack its storage."""
    snippets, texts = dict(before.snippets), {}
    if change.snippets is not None:
        texts = dict.fromkeys(snippets, "")
        texts |= {part: read_snippet(name) for part, name in change.snippets.items()}
        snippets = dict(change.snippets)
    if change.user_data is not None:
        if "user" in (change.snippets or {}):
            raise _invalid("the user-data is either a file or a snippet", "user_data")
        texts["user"] = change.user_data.get_secret_value()
        snippets.pop("user", None)
    for part, text in texts.items():
        if text and part in ("user", "vendor"):
            check_user_data(text, f"the {part}-data")
            texts[part] = text.lstrip() if text.lstrip().startswith("#!") else text
        elif text:
            check_yaml(text, f"the snippet {snippets[part]}")
    files: dict[str, Any] = {OWN_FILES[part]: text for part, text in texts.items()}
    return files | {"snippets": snippets} if files else {}


def with_values(vm: Vm, values: dict[str, Any]) -> Vm:
    """Apply the result of `prepare_values`. In a VM without cloud-init, the first NIC gets DHCP."""
    if not values:
        return vm
    if values.get("enabled") is False:
        return with_cloud_init(vm, None)
    first = {nic.name: DHCP for nic in list_nics(vm)[:1]}
    before = read_cloud_init(vm) or CloudInit(networks=first, renews_machine_id=True)
    return _store(vm, before, values)


def with_node_name_servers(settings: CloudInit) -> CloudInit:
    """Give this node's DNS servers to a guest that would have none."""
    needs = settings.is_static and not settings.nameservers and "dhcp" not in settings.addresses
    servers = tuple(each for each in list_name_servers() if "%" not in each) if needs else ()
    return settings.model_copy(update={"node_nameservers": servers})


def _store(vm: Vm, before: CloudInit, values: dict[str, Any]) -> Vm:
    """Any difference makes cloud-init run again, so only a real change renews the servers."""
    after = before.model_copy(update=values)
    return with_cloud_init(vm, after if after == before else with_node_name_servers(after))


def with_addresses(vm: Vm, nic: str, settings: AddressChange | None) -> Vm:
    """Change a NIC's IP configuration, or with None remove it. Raises SlipwayError."""
    config = read_cloud_init(vm)
    if settings is None and config is None:
        return vm
    if settings and settings.addresses is None and settings.gateways is None:
        return vm
    if config is None:
        raise SlipwayError(
            f"the VM {vm.name} does not use cloud-init, so its IP addresses are set in the guest",
            hint=f"If the guest has cloud-init, run: slipway vm set {vm.name} --cloud-init",
            code=ErrorCode.CONFLICT,
        )
    networks = dict(config.networks)
    before = networks.pop(nic, NicAddresses())
    if settings and (after := _merge_addresses(before, settings)).addresses:
        networks[nic] = after
    return _store(vm, config, {"networks": networks})


def _merge_addresses(before: NicAddresses, settings: AddressChange) -> NicAddresses:
    """A previous gateway stays, unless the addresses have left its subnet."""
    addresses = before.addresses if settings.addresses is None else settings.addresses
    try:
        static = [ip_interface(each) for each in addresses if each not in AUTOMATIC]
        asked = [ip_address(each) for each in settings.gateways or ()]
    except ValueError as error:
        raise _invalid(f"invalid IP address: {error}") from None
    if any(("/" not in each or "%" in each) and each not in AUTOMATIC for each in addresses):
        raise _invalid("write an IP address with its prefix length, such as 192.0.2.10/24")
    for gateway in (each for each in asked if not can_reach_gateway(each, static)):
        reason = f"the gateway {gateway} needs another static IPv{gateway.version} address"
        raise _invalid(reason, "gateways")
    reached = asked
    if settings.gateways is None:
        old = [ip_interface(each) for each in before.addresses if each not in AUTOMATIC]
        previous = (x for x in map(ip_address, before.gateways) if can_reach_gateway(x, static))
        reached = [
            each for each in previous if is_on_subnet(each, static) or not is_on_subnet(each, old)
        ]
    if len({each.version for each in reached}) < len(reached):
        raise _invalid("give at most one gateway each for IPv4 and IPv6", "gateways")
    automatic = [each for each in addresses if each in AUTOMATIC]
    every = dict.fromkeys((*automatic, *map(str, static)))
    return NicAddresses(addresses=tuple(every), gateways=tuple(map(str, reached)))


def _hash_password(password: str, previous: str) -> str:
    """The same password keeps its hash, because a new one would make cloud-init run again."""
    if not password.isprintable() or len(password.encode()) > MAX_PASSWORD_BYTES:
        raise _invalid(f"a password is one line of at most {MAX_PASSWORD_BYTES} bytes")
    argv = ("openssl", "passwd", "-6", "-stdin")
    if password and (salt := re.fullmatch(r"\$6\$([./\w]+)\$[./\w]+", previous)):
        if run((*argv, "-salt", salt[1]), input=f"{password}\n").stdout.strip() == previous:
            return previous
    return password and run(argv, input=f"{password}\n").stdout.strip()


def _invalid(message: str, field: str = "") -> SlipwayError:
    return SlipwayError(message, code=ErrorCode.INVALID, field=field)
