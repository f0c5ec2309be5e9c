"""The cloud-init settings of a VM on Proxmox VE, whose seed is not in a backup. Pure."""

from __future__ import annotations

from contextlib import suppress
from ipaddress import ip_address, ip_interface
from urllib.parse import unquote

from agent.guest_model.cloud_init import CloudInit, NicAddresses
from agent.importing.model import ForeignVm
from agent.importing.settings import Settings, keep_printable, split_lines

# The automatic configurations for each option.
AUTOMATIC = {"ip": {"dhcp": "dhcp"}, "ip6": {"dhcp": "dhcp6", "auto": "slaac"}}
PASSWORD_HASH = r"\$[0-9a-z]{1,2}\$[!-~]{1,200}"


def read_cloud_init(settings: Settings, vm: ForeignVm) -> CloudInit:
    """Return the settings for a new seed. The VM's NICs must have been read."""
    vm.warnings.append(
        "cloud-init sees a new instance at the first start: it applies its settings again, and "
        "creates new SSH host keys."
    )
    networks = {
        nic.name: _read_addresses(settings.take_options(nic.name.replace("net", "ipconfig")))
        for nic in vm.nics
    }
    keys = split_lines(keep_printable(unquote(settings.take("sshkeys"))))
    return CloudInit(
        user=settings.take_match("ciuser", r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,31}"),
        password_hash=settings.take_match("cipassword", PASSWORD_HASH),
        ssh_keys=tuple(key for key in keys if not key.startswith("#")),
        networks={name: network for name, network in networks.items() if network.addresses},
        nameservers=tuple(settings.take_match("nameserver", "[0-9A-Fa-f.: ]+").split()),
        search_domains=tuple(settings.take_match("searchdomain", "[A-Za-z0-9_. -]+").split()),
    )


def _read_addresses(options: Settings) -> NicAddresses:
    addresses, gateways = [], []
    for key, automatic in AUTOMATIC.items():
        with suppress(ValueError):
            text = options.values.get(key, "")
            addresses.append(automatic.get(text) or str(ip_interface(text)))
            options.take(key)
        with suppress(ValueError):
            gateways.append(str(ip_address(options.values.get(key.replace("ip", "gw"), ""))))
            options.take(key.replace("ip", "gw"))
    return NicAddresses(addresses=tuple(addresses), gateways=tuple(gateways))
