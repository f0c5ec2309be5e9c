"""Turns the cloud-init fields of requests into a VM's settings."""

from __future__ import annotations

import re
from ipaddress import ip_address, ip_interface
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.definitions.guest_model.cloud_init import (
    CloudInit,
    NicAddresses,
    read_cloud_init,
    with_cloud_init,
)
from agent.definitions.guest_model.nics import list_nics
from agent.definitions.guest_model.vm import Vm
from agent.guests.vm.model import AddressChange, CloudInitChange
from agent.guests.vm.user_data import check_user_data

AUTOMATIC = ("dhcp", "dhcp6", "slaac")
DHCP = NicAddresses(addresses=("dhcp",))
# OpenSSL silently cuts longer passwords.
MAX_PASSWORD_BYTES = 256
PASSWORD_HASH = r"\$(1|2[aby]|5|6|y)(\$[./=A-Za-z0-9]{1,128}){2,4}"


def prepare_values(change: CloudInitChange, before: CloudInit | None = None) -> dict[str, Any]:
    """Return the changed fields of CloudInit, except for `networks`. Raises SlipwayError."""
    others = {"password", "password_hash", "user_data", "networks"}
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
    if change.user_data is not None:
        text = values["user_data"] = change.user_data.get_secret_value()
        if text:
            check_user_data(text)
        if text.lstrip().startswith("#!"):
            values["user_data"] = text.lstrip()
    if change.enabled is False and len(values) > 1:
        raise _invalid("cloud-init cannot be both removed and configured")
    return values


def with_values(vm: Vm, values: dict[str, Any]) -> Vm:
    """Apply the result of `prepare_values`. In a VM without cloud-init, the first NIC gets DHCP."""
    if not values:
        return vm
    if values.get("enabled") is False:
        return with_cloud_init(vm, None)
    new = CloudInit(networks={nic.name: DHCP for nic in list_nics(vm)[:1]})
    return with_cloud_init(vm, (read_cloud_init(vm) or new).model_copy(update=values))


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
    return with_cloud_init(vm, config.model_copy(update={"networks": networks}))


def _merge_addresses(before: NicAddresses, settings: AddressChange) -> NicAddresses:
    """A previous gateway stays for as long as an address reaches it."""
    addresses = before.addresses if settings.addresses is None else settings.addresses
    try:
        static = [ip_interface(each) for each in addresses if each not in AUTOMATIC]
        asked = [ip_address(each) for each in settings.gateways or ()]
    except ValueError as error:
        raise _invalid(f"invalid IP address: {error}") from None
    if any(("/" not in each or "%" in each) and each not in AUTOMATIC for each in addresses):
        raise _invalid("write an IP address with its prefix length, such as 192.0.2.10/24")
    gateways = asked if settings.gateways is not None else list(map(ip_address, before.gateways))
    reached = [
        gateway
        for gateway in gateways
        if any(
            own.version == gateway.version
            and gateway != own.ip
            and (gateway in own.network or gateway.is_link_local)
            for own in static
        )
    ]
    for gateway in set(asked) - set(reached):
        raise _invalid(
            f"the gateway {gateway} is not in the subnet of a static address", "gateways"
        )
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
