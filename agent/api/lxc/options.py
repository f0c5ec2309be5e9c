"""The options of a container, and the translation of those that are neither NICs nor disks."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Annotated, Any

from pydantic import Field

from agent.api.errors import ApiError, invalid
from agent.api.guest_config import (
    Config,
    MetadataOptions,
    blaming,
    choose_spelling,
    format_metadata,
    parse_integer,
    parse_metadata,
)
from agent.api.notices import NoEffect
from agent.api.parameters import Flag, Numbered, split_words
from agent.api.properties import (
    OptionTexts,
    format_properties,
    parse_flag_property,
    parse_properties,
)
from agent.core.errors import ContainerError
from agent.core.sizes import parse_size
from agent.guest_model.lxc.config import DEFAULT_WEIGHT
from agent.guest_model.lxc.model import MAX_NICS, MIN_MEMORY_BYTES, check_name, parse_cores
from agent.guest_model.spellings import get_label
from agent.guests.container.model import ContainerDetails, DnsRequest, RunningSettings

DEFAULT_MEMORY_MIB = 512
MAX_MOUNT_POINTS = 256
OS_TYPES = (
    *("alpine", "archlinux", "centos", "debian", "devuan", "fedora", "gentoo", "nixos"),
    *("opensuse", "ubuntu", "unmanaged"),
)
# The options that change nothing in Slipway, with the values that they may have.
NEUTRAL_VALUES = {
    "arch": ("amd64",),
    "cmode": ("tty", "console"),
    "console": ("1",),
    "hookscript": (),
    "ostype": OS_TYPES,
    "tty": ("2",),
    "unprivileged": ("1",),
}
NUMERIC_KEYS = ("console", "tty")
# The normal weight of cgroup v1, which the bpg provider sends by default.
OLD_DEFAULT_WEIGHT = "1024"
# Whether each feature is on; None accepts both. The keyring always exists, and fuse is a grant.
FEATURES = {"nesting": None, "keyctl": None, "fuse": None, "mknod": False, "force_rw_sys": False}
ONLY_CONSOLE = "the console is always /dev/console"
CPU_KEYS = ("cores", "cpulimit")
DNS_FIELDS = {"nameserver": "nameservers", "searchdomain": "search_domains"}


class ContainerOptions(MetadataOptions):
    """The keys of a container's configuration."""

    hostname: str | None = Field(None, description="The container's name, which has no dots.")
    memory: int | None = Field(None, ge=16, description="The RAM limit in MiB; 512 by default.")
    swap: int | None = Field(None, ge=0, description="The swap limit in MiB; 0 by default.")
    cores: int | None = Field(None, ge=1, description="The CPU time quota in whole cores.")
    cpulimit: str | None = Field(None, description="A lower quota, such as 0.5; 0 means none.")
    onboot: Flag | None = Field(None, description="Start the container when its node boots.")
    template: Flag | None = Field(None, description="Make the container a template.")
    nameserver: str | None = Field(None, description="DNS servers, separated by blanks.")
    searchdomain: str | None = Field(None, description="DNS search domains.")
    rootfs: str | None = Field(None, description="The root disk: STORAGE:GIBIBYTES.")
    mp: Annotated[dict[int, str], Numbered(MAX_MOUNT_POINTS)] = Field(
        {}, description="A volume as STORAGE:GIBIBYTES, or a directory of the node; and mp=PATH."
    )
    dev: Annotated[dict[int, str], Numbered(32)] = Field(
        {}, description="A device of the node: path, uid, gid and mode."
    )
    net: Annotated[dict[int, str], Numbered(MAX_NICS)] = Field(
        {}, description="A NIC: name, bridge, ip, gw, ip6, gw6, hwaddr, tag, rate and mtu."
    )
    features: Annotated[
        str | None, NoEffect("keyctl is always available", ("1",), key="keyctl")
    ] = Field(None, description="fuse, and nesting, which is on by default; keyctl is always on.")
    ostype: str | None = Field(None, description="With unmanaged, no network files are written.")
    unprivileged: Flag | None = Field(None, description="Only 1.")
    arch: str | None = Field(None, description="Only amd64.")
    cmode: Annotated[str | None, NoEffect(ONLY_CONSOLE, ("console",))] = Field(
        None, description="Only tty or console."
    )
    console: Flag | None = Field(None, description="Only 1.")
    cpuunits: int | None = Field(
        None, ge=1, le=10_000, description="The CPU weight; 100 and 1024 are normal."
    )
    hookscript: str | None = Field(None, description="Only an empty value.")
    tty: Annotated[int | None, NoEffect(ONLY_CONSOLE)] = Field(None, description="Only 2.")


def parse_hostname(text: str) -> str:
    """Return the container's name. Raises ApiError."""
    with suppress(ContainerError):
        return check_name(text)
    raise invalid("hostname", "use up to 63 of a-z, 0-9 and -, without dots")


def parse_settings(texts: OptionTexts, before: Config) -> dict[str, Any]:
    """Return the request's fields for a change of the configuration `before`. Raises ApiError."""
    _check_neutral(texts)
    fields = parse_metadata(texts)
    spelled = [key for key in (*NEUTRAL_VALUES, "features", "cpuunits") if key in texts]
    fields["spellings"] |= {key: texts[key] or None for key in spelled}
    if "memory" in texts:
        fields["memory"] = _parse_limit("memory", texts["memory"] or str(DEFAULT_MEMORY_MIB))
    if "swap" in texts:
        fields["swap"] = _parse_limit("swap", texts["swap"] or "0")
    if "cpuunits" in texts:
        fields["cpu_weight"] = _parse_weight(texts["cpuunits"])
    fields |= _parse_nesting(texts.get("features", ""), before)
    if "onboot" in texts:
        fields["start_at_boot"] = texts["onboot"] == "1"
    if texts.keys() & CPU_KEYS:
        cpu = {key: texts.get(key, str(before.get(key, ""))) for key in CPU_KEYS}
        fields["cores"] = str(_compute_quota(cpu) or "all")
        fields["spellings"] |= {key: text or None for key, text in cpu.items()}
    for key, field in DNS_FIELDS.items():
        if key in texts:
            with blaming(key):
                fields[field] = getattr(
                    DnsRequest.model_validate({field: split_words(texts[key])}), field
                )
    return fields


def _check_neutral(texts: OptionTexts) -> None:
    if texts.get("unprivileged") == "0":
        raise invalid("unprivileged", "all containers are unprivileged; set unprivileged=1")
    for key, values in NEUTRAL_VALUES.items():
        if texts.get(key) and texts[key] not in values:
            raise invalid(key, f"Slipway supports only: {', '.join(values) or 'an empty value'}")
    features = parse_properties("features", texts.get("features", ""), allowed=FEATURES)
    for key in features:
        is_on = parse_flag_property("features", features, key, False)
        if FEATURES[key] not in (None, is_on):
            raise invalid("features", f"Slipway supports only {key}={int(not is_on)}")


def _parse_nesting(text: str, before: Config) -> dict[str, bool]:
    """Clients repeat nesting=1, and a member with the previous release rejects the field."""
    features = parse_properties("features", text)
    old = parse_properties("features", str(before.get("features", "")))
    new, now = (parse_flag_property("features", each, "nesting", True) for each in (features, old))
    return {"nesting": new} if "nesting" in features and (new != now or not before) else {}


def _parse_limit(key: str, mebibytes: str) -> str:
    with blaming(key):
        parse_size(f"{mebibytes}M", MIN_MEMORY_BYTES if key == "memory" else 0)
    return f"{mebibytes}M"


def _parse_weight(text: str) -> int:
    return DEFAULT_WEIGHT if text in ("", OLD_DEFAULT_WEIGHT) else parse_integer(text)


def _compute_quota(texts: OptionTexts) -> float:
    """Return the lower of the two limits, or 0 without any."""
    limits = []
    for key in CPU_KEYS:
        if not re.fullmatch(r"0*\.?0*", text := texts.get(key, "")):
            with blaming(key):
                limits.append(parse_cores(text))
    return min(limits, default=0)


def format_settings(details: ContainerDetails, settings: RunningSettings) -> Config:
    """Return the keys that are neither NICs nor disks, with the limits of `settings`."""
    spellings = details.spellings
    config: Config = {
        "arch": "amd64",
        "hostname": get_label(spellings, details.name),
        "unprivileged": 1,
    }
    config |= format_metadata(details.metadata, spellings)
    config["onboot"] = int(details.start_at_boot)
    for key in spellings.keys() & {*NEUTRAL_VALUES, "features"} - {"unprivileged"}:
        with suppress(ValueError):
            config[key] = parse_integer(spellings[key]) if key in NUMERIC_KEYS else spellings[key]
    if features := _format_features(str(config.get("features", "")), settings.nesting):
        config["features"] = features
    weight = "" if settings.cpu_weight == DEFAULT_WEIGHT else str(settings.cpu_weight)
    if weight := choose_spelling(spellings.get("cpuunits"), weight, _parse_weight):
        config["cpuunits"] = int(weight)
    if settings.memory_bytes:
        config["memory"] = settings.memory_bytes >> 20
    if settings.swap_bytes is not None:
        config["swap"] = settings.swap_bytes >> 20
    for key, field in DNS_FIELDS.items():
        if words := getattr(details.dns, field):
            config[key] = " ".join(words)
    return config | _format_cpu(settings.cores, spellings)


def _format_features(spelled: str, nesting: bool) -> str:
    """Keep a client's spelling, unless nesting has been changed in another way."""
    with suppress(ApiError):
        features = dict(parse_properties("features", spelled))
        if parse_flag_property("features", features, "nesting", True) != nesting:
            return format_properties(features | {"nesting": str(int(nesting))})
    return spelled


def _format_cpu(quota: float, spellings: Mapping[str, str]) -> Config:
    """Clients expect `cpulimit` as a string."""
    spelled = {key: spellings[key] for key in CPU_KEYS if key in spellings}
    with suppress(ApiError, ValueError):
        if round(_compute_quota(spelled), 4) == round(quota, 4):
            return {key: int(text) if key == "cores" else text for key, text in spelled.items()}
    if quota == int(quota):
        return {"cores": int(quota)} if quota else {}
    return {"cpulimit": f"{quota:g}"}
