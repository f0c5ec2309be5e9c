"""A VM's cloud-init settings, and the files of its NoCloud seed. Pure.

The settings are a record in the definition, so every node can write the seed when it starts the VM.
"""

from __future__ import annotations

import hashlib
import json
import re
from ipaddress import ip_address, ip_interface
from typing import Any

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.definitions.guest_model.cd_drives import with_seed_drive
from agent.definitions.guest_model.metadata import read_record, with_record
from agent.definitions.guest_model.nics import list_nics
from agent.definitions.guest_model.spellings import read_label
from agent.definitions.guest_model.vm import Vm

RECORD = "cloud-init"
MAX_RECORD_BYTES = 16 * 1024
# Some images lack these programs. A guest without a route to its package mirror starts anyway.
_INSTALL_SERVICES = """\
ensure() {
  command -v "$1" >/dev/null && return
  if command -v apt-get >/dev/null; then
    apt-get -q update && DEBIAN_FRONTEND=noninteractive apt-get -qy install "$2"
  else
    dnf -qy install "$2"
  fi && systemctl start "$3"
}
ensure sshd openssh-server sshd || true
ensure qemu-ga qemu-guest-agent qemu-guest-agent || true
"""


class NicAddresses(LenientModel):
    """The IP configuration of a NIC. An address is "dhcp", "dhcp6", "slaac" or ADDRESS/PREFIX."""

    addresses: tuple[str, ...] = ()
    gateways: tuple[str, ...] = ()


class CloudInit(LenientModel):
    """What cloud-init configures in a VM.

    Attributes:
        user: Replaces the name of the image's default user.
        networks: The configured NICs, by name.
        user_data: The user's own file. It has priority over the other settings.
        upgrade: Upgrade the guest's packages at its first boot.
    """

    # This field keeps the record from being empty, which would delete it.
    enabled: bool = False
    user: str = ""
    password_hash: str = ""
    ssh_keys: tuple[str, ...] = ()
    networks: dict[str, NicAddresses] = {}
    nameservers: tuple[str, ...] = ()
    search_domains: tuple[str, ...] = ()
    user_data: str = ""
    upgrade: bool = False


def read_cloud_init(vm: Vm) -> CloudInit | None:
    """Return the VM's settings; None if it does not use cloud-init. Raises SlipwayError."""
    return read_record(vm, RECORD, CloudInit)


def with_cloud_init(vm: Vm, settings: CloudInit | None) -> Vm:
    """Store the settings and add the seed's drive, or remove both. The VM needs a UUID."""
    if settings is None:
        if read_cloud_init(vm) is None:
            return vm
        return with_seed_drive(with_record(vm, RECORD, None), present=False)
    if len(json.dumps(settings.model_dump())) > MAX_RECORD_BYTES:
        raise SlipwayError(
            f"the cloud-init settings exceed {MAX_RECORD_BYTES // 1024} KiB",
            hint="Let the user-data load its content from a server with #include.",
            code=ErrorCode.INVALID,
        )
    record = settings.model_copy(update={"enabled": True})
    return with_seed_drive(with_record(vm, RECORD, record), present=True)


def render_seed(vm: Vm, settings: CloudInit) -> dict[str, str]:
    """Return the seed's files by name. JSON is valid YAML."""
    config = f"#cloud-config\n{_dump(_make_config(vm, settings))}"
    files = {"user-data": settings.user_data or config, "network-config": _network(vm, settings)}
    if settings.user_data:
        files["vendor-data"] = config
    # cloud-init applies most settings only to a new instance, so a change makes it one.
    digest = hashlib.sha256(json.dumps([vm.uuid, files]).encode()).hexdigest()
    hostname = re.sub(r"[^A-Za-z0-9.-]+", "-", read_label(vm, vm.name)).strip(".-")[:63] or "vm"
    return files | {"meta-data": _dump({"instance-id": digest[:32], "local-hostname": hostname})}


def _dump(values: dict[str, Any]) -> str:
    return json.dumps(values, indent=1, ensure_ascii=False) + "\n"


def _make_config(vm: Vm, settings: CloudInit) -> dict[str, Any]:
    config: dict[str, Any] = {"manage_etc_hosts": "localhost"}
    if settings.user:
        config["user"] = {"name": settings.user}
    if settings.user == "root":
        config["disable_root"] = False
    if settings.password_hash:
        config |= {"password": settings.password_hash, "chpasswd": {"expire": False}}
    if settings.ssh_keys:
        config["ssh_authorized_keys"] = list(settings.ssh_keys)
    if settings.upgrade:
        config["package_upgrade"] = True
    if not settings.user_data:
        # Each new instance would get new SSH host keys, but only a clone needs them. The user's own
        # file could replace this command, so cloud-init's default applies then.
        marker = f"/var/lib/cloud/host-keys-of-{vm.uuid}"
        renew = f"test -e {marker} || {{ rm -f /etc/ssh/ssh_host_*key*; touch {marker}; }}"
        config |= {"ssh_deletekeys": False, "bootcmd": [renew], "runcmd": [_INSTALL_SERVICES]}
    return config


def _network(vm: Vm, settings: CloudInit) -> str:
    """Version 1 is the format that all distributions and Cloudbase-Init understand."""
    config: list[dict[str, Any]] = [
        {
            "type": "physical",
            "name": nic.name.replace("net", "eth"),
            "mac_address": nic.mac,
            "subnets": [_subnet(each, network) for each in network.addresses],
        }
        for nic in list_nics(vm)
        if (network := settings.networks.get(nic.name))
    ]
    if settings.nameservers or settings.search_domains:
        dns = {"address": settings.nameservers, "search": settings.search_domains}
        config.append({"type": "nameserver", **dns})
    return _dump({"version": 1, "config": config})


def _subnet(address: str, network: NicAddresses) -> dict[str, str]:
    if kind := {"dhcp": "dhcp4", "dhcp6": "dhcp6", "slaac": "ipv6_slaac"}.get(address):
        return {"type": kind}
    version = ip_interface(address).version
    gateways = {"gateway": x for x in network.gateways if ip_address(x).version == version}
    return {"type": "static" if version == 4 else "static6", "address": address, **gateways}
