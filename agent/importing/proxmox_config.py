"""The configuration syntax of Proxmox VE, and the settings that its VMs and containers share."""

from __future__ import annotations

import math
import re
from urllib.parse import unquote

from agent.core.sizes import DECIMAL, parse_proxmox_size
from agent.guest_model.port_policy import normalize_trunks
from agent.guests.metadata import MAX_DESCRIPTION_CHARACTERS, MAX_TAGS, TAG
from agent.importing.model import ForeignGuest, Nic, SourceError, parse_mac
from agent.importing.settings import (
    Settings,
    decode_configuration,
    keep_one_line,
    keep_printable,
    split_lines,
)

# vzdump's own comments.
BACKUP_COMMENTS = ("#qmdump#", "#vzdump#")
MAX_RATE_MBIT = 32000
# The state of Proxmox VE's own operations.
BOOKKEEPING = "digest|lock|parent|snaptime|snapstate|meta|vmstatestorage"


def parse_config(data: bytes, guest: ForeignGuest) -> Settings:
    """Return the current settings, and fill in the guest's metadata. Raises SourceError."""
    values, comments, sections = {}, [], []
    for line in split_lines(decode_configuration(data)):
        if line.startswith("["):
            sections.append(keep_one_line(line)[:100])
        elif sections or line.startswith(BACKUP_COMMENTS):
            continue
        elif line.startswith("#"):
            comments.append(line[1:])
        elif match := re.fullmatch(r"([a-z][\w.-]*)\s*[:=](.*)", line, re.ASCII):
            values[match[1]] = match[2].strip()
        else:
            raise SourceError("the configuration has a line that is not of the form KEY: VALUE")
    if not values:
        raise SourceError("the configuration is empty")
    guest.left_out += (f"the section {name}" for name in sections if "special:" not in name)
    # The configuration has no VMID, but the names of the guest's volumes have.
    owners = re.findall(r"[:/](?:vm|subvol)-([1-9][0-9]{2,8})-disk-", " ".join(values.values()))
    guest.number = int(owners[0]) if len(set(owners)) == 1 else 0
    settings = Settings(values)
    settings.ignore(BOOKKEEPING)
    _read_metadata(settings, settings.take("description", "\n".join(comments)), guest)
    return settings


def _read_metadata(settings: Settings, description: str, guest: ForeignGuest) -> None:
    description = keep_printable(unquote(description)).strip()
    if len(description) > MAX_DESCRIPTION_CHARACTERS:
        guest.left_out.append(f"the notes after {MAX_DESCRIPTION_CHARACTERS} characters")
    tags = list(dict.fromkeys(re.findall(r"[^;,\s]+", settings.take("tags"))))
    valid = [tag for tag in tags if re.fullmatch(TAG, tag)][:MAX_TAGS]
    if valid != tags:
        guest.left_out.append(f"{len(tags) - len(valid)} of the tags")
    startup = settings.take_options("startup", "order")
    order = startup.take_match("order", "[0-9]{1,4}")
    guest.start_at_boot = settings.take_flag("onboot")
    guest.metadata = {
        "description": description[:MAX_DESCRIPTION_CHARACTERS],
        "tags": tuple(valid),
        # On Proxmox VE, 0 is first; here it means no order.
        "start_order": max(int(order), 1) if order else 0,
        "start_delay": min(int(startup.take_match("up", "[0-9]{1,4}") or 0), 3600),
        "shutdown_timeout": min(int(startup.take_match("down", "[0-9]{1,5}") or 0), 86400),
        "protected": settings.take_flag("protection"),
    }


def read_nic(name: str, options: Settings, mac: str) -> Nic:
    """Read the options that the NICs of both kinds of guest have. Raises SourceError."""
    mtu = options.take_number("mtu", 0, 1, 65520)
    megabytes = float(options.take_match("rate", DECIMAL) or 0)
    try:
        trunks = normalize_trunks(options.take("trunks").replace(";", ","))
    except ValueError as error:
        raise SourceError(str(error), where=f"{name} trunks") from None
    return Nic(
        name=name,
        trunks=trunks,
        network=options.take("bridge"),
        mac=parse_mac(mac, name),
        vlan=options.take_number("tag", 0, 1, 4094),
        # 1 means the bridge's MTU.
        mtu=0 if mtu == 1 else mtu,
        rate_mbit=min(math.ceil(8 * megabytes), MAX_RATE_MBIT),
        is_connected=not options.take_flag("link_down"),
        is_filtered=options.take_flag("firewall"),
    )


def take_size(options: Settings) -> int:
    """Take a volume's size in bytes; 0 if it has none."""
    return parse_proxmox_size(options.take("size")) or 0
