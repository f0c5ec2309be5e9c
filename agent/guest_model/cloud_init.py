"""A VM's cloud-init settings, and the files of its NoCloud seed. Pure.

The settings are a record in the definition, so every node can write the seed when it starts the VM.
"""

from __future__ import annotations

import hashlib
import json
import re
from ipaddress import ip_address, ip_interface
from typing import Any, Literal

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.guest_model.cd_drives import with_seed_drive
from agent.guest_model.metadata import read_record, with_record
from agent.guest_model.nics import list_nics
from agent.guest_model.spellings import read_label
from agent.guest_model.vendor_data import render_vendor_data
from agent.guest_model.vm import Vm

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
# systemd derives a missing machine ID from the VM's UUID, so a clean image has this one already.
# The two services have used the previous ID for the journal's directory and for DHCP.
_RENEW_MACHINE_ID = """\
test -e {marker} || {{
  touch {marker}
  if test -s /etc/machine-id && ! grep -qx {id} /etc/machine-id; then
    echo {id} >/etc/machine-id
    test ! -f /var/lib/dbus/machine-id || ln -sf /etc/machine-id /var/lib/dbus/machine-id
    systemctl --no-block try-restart systemd-journald systemd-networkd || true
  fi
}}
"""
AUTOMATIC = {"dhcp": "dhcp4", "dhcp6": "dhcp6", "slaac": "ipv6_slaac"}
SeedPart = Literal["user", "vendor", "network", "meta"]
# The field of CloudInit that has the user's own file for each part of the seed.
OWN_FILES: dict[SeedPart, str] = {
    "user": "user_data",
    "vendor": "vendor_data",
    "network": "network_config",
    "meta": "meta_data",
}


class NicAddresses(LenientModel):
    """The IP configuration of a NIC. An address is "dhcp", "dhcp6", "slaac" or ADDRESS/PREFIX."""

    addresses: tuple[str, ...] = ()
    gateways: tuple[str, ...] = ()


class CloudInit(LenientModel):
    """What cloud-init configures in a VM.

    Attributes:
        user: Replaces the name of the image's default user.
        networks: The configured NICs, by name.
        node_nameservers: The node's servers at the last change, if the VM gets no others.
        user_data, vendor_data, network_config, meta_data: The user's own files. They have priority
            over the other settings.
        snippets: The snippets of which those files are copies, as STORAGE:NAME.
        upgrade: Upgrade the guest's packages at its first boot.
        renews_machine_id: The guest gets a machine ID of its own, and uses its MAC address for
            DHCP. Any other VM, such as an imported one, must keep its ID and its lease.
    """

    # This field keeps the record from being empty, which would delete it.
    enabled: bool = False
    user: str = ""
    password_hash: str = ""
    ssh_keys: tuple[str, ...] = ()
    networks: dict[str, NicAddresses] = {}
    nameservers: tuple[str, ...] = ()
    search_domains: tuple[str, ...] = ()
    node_nameservers: tuple[str, ...] = ()
    user_data: str = ""
    vendor_data: str = ""
    network_config: str = ""
    meta_data: str = ""
    snippets: dict[SeedPart, str] = {}
    upgrade: bool = False
    renews_machine_id: bool = False

    @property
    def addresses(self) -> set[str]:
        """The addresses of all NICs."""
        return {address for each in self.networks.values() for address in each.addresses}

    @property
    def is_static(self) -> bool:
        """Whether a NIC has a static address."""
        return bool(self.addresses - AUTOMATIC.keys())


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


def as_new_instance(copy: Vm) -> Vm:
    """Have cloud-init give the copy of a VM a machine ID of its own."""
    if settings := read_cloud_init(copy):
        return with_record(copy, RECORD, settings.model_copy(update={"renews_machine_id": True}))
    return copy


def render_seed(vm: Vm, settings: CloudInit) -> dict[str, str]:
    """Return the seed's files by name. JSON is valid YAML."""
    config = f"#cloud-config\n{_dump(_make_config(vm, settings))}"
    network = settings.network_config or _render_network_v1(vm, settings)
    files = {"user-data": settings.user_data or config, "network-config": network}
    if settings.user_data or settings.vendor_data:
        files["vendor-data"] = settings.vendor_data or config
    # cloud-init applies most settings only to a new instance, so a change makes it one. An upgrade
    # of Slipway must not, so the same settings must always give this digest.
    digest = hashlib.sha256(json.dumps([vm.uuid, files]).encode()).hexdigest()
    if "vendor-data" in files:
        own = {"is_own": bool(settings.vendor_data), "has_user_data": bool(settings.user_data)}
        files["vendor-data"] = render_vendor_data(vm.uuid, files["vendor-data"], **own)
    # Version 2 cannot express SLAAC for other renderers than netplan.
    has_dns = bool(settings.nameservers or settings.search_domains)
    is_dhcp = not settings.is_static and (has_dns or "slaac" not in settings.addresses)
    if settings.networks and is_dhcp and not settings.network_config:
        files["network-config"] = _render_network_v2(vm, settings)
    hostname = re.sub(r"[^A-Za-z0-9.-]+", "-", read_label(vm, vm.name)).strip(".-")[:63] or "vm"
    meta = _dump({"instance-id": digest[:32], "local-hostname": hostname})
    return files | {"meta-data": settings.meta_data or meta}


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
        # file could replace this command, so a hook in the vendor-data decides then.
        marker = f"/var/lib/cloud/host-keys-of-{vm.uuid}"
        renew = f"test -e {marker} || {{ rm -f /etc/ssh/ssh_host_*key*; touch {marker}; }}"
        config |= {"ssh_deletekeys": False, "bootcmd": [renew], "runcmd": [_INSTALL_SERVICES]}
    if settings.renews_machine_id:
        marker, new = f"/var/lib/cloud/machine-id-of-{vm.uuid}", vm.uuid.replace("-", "")
        config.setdefault("bootcmd", []).append(_RENEW_MACHINE_ID.format(marker=marker, id=new))
    return config


def _render_network_v1(vm: Vm, settings: CloudInit) -> str:
    """Only with version 1 does every renderer reach a gateway outside the subnet."""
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
    if (servers := settings.nameservers or settings.node_nameservers) or settings.search_domains:
        dns = {"address": servers, "search": settings.search_domains}
        config.append({"type": "nameserver", **dns})
    return _dump({"version": 1, "config": config})


def _render_network_v2(vm: Vm, settings: CloudInit) -> str:
    """Only with version 2 does netplan give DNS settings or a client ID to a NIC with DHCP."""
    dns = {"addresses": settings.nameservers, "search": settings.search_domains}
    common: dict[str, Any] = {"dhcp-identifier": "mac"} if settings.renews_machine_id else {}
    if given := {key: values for key, values in dns.items() if values}:
        common["nameservers"] = given
    ethernets = {}
    for nic in list_nics(vm):
        if network := settings.networks.get(nic.name):
            name, kinds = nic.name.replace("net", "eth"), set(network.addresses)
            methods = {"dhcp4": "dhcp" in kinds, "dhcp6": bool(kinds - {"dhcp"})}
            match = {"match": {"macaddress": nic.mac}, "set-name": name}
            ethernets[name] = match | methods | common
    return _dump({"version": 2, "ethernets": ethernets})


def _subnet(address: str, network: NicAddresses) -> dict[str, str]:
    if kind := AUTOMATIC.get(address):
        return {"type": kind}
    version = ip_interface(address).version
    gateways = {"gateway": x for x in network.gateways if ip_address(x).version == version}
    return {"type": "static" if version == 4 else "static6", "address": address, **gateways}
