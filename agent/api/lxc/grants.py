"""Translates between a container's grants and the keys devN, mpN with a path, and features."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

from agent.api.guest_config import blaming, number_devices, parse_integer
from agent.api.parameters import parse_flag
from agent.api.properties import OptionTexts, format_properties, parse_properties
from agent.guest_model.grants import parse_grant
from agent.guests.container.model import GrantsRequest, RunningSettings

FUSE = "/dev/fuse"
# A directory of the node is in no backup and no replica, whatever these say.
_BIND_OFF_KEYS, _BIND_FREE_KEYS = ("acl", "quota"), ("backup", "replicate", "shared")


def is_bind(key: str, text: str) -> bool:
    """Return whether a key is a mount point whose volume is a directory of the node."""
    return bool(re.fullmatch("mp[0-9]+", key) and re.search("(^|,)(volume=)?/", text))


def _parse_bind(text: str) -> str:
    allowed = ("mp", "ro", *_BIND_OFF_KEYS, *_BIND_FREE_KEYS)
    values = parse_properties("mp", text, implied="volume", allowed=allowed)
    for name in (name for name in _BIND_OFF_KEYS if parse_flag(values.get(name, "0"))):
        raise ValueError(f"Slipway supports only {name}=0")
    source, path = values.get("volume", ""), values.get("mp", "")
    if ":" in source + path or not source.startswith("/"):
        raise ValueError("name a directory of the node, and its path as mp")
    return str(
        replace(
            parse_grant("bind", f"{source}:{path}"), read_only=parse_flag(values.get("ro", "0"))
        )
    )


def _show_bind(text: str) -> str:
    grant = parse_grant("bind", text)
    values = {"volume": grant.source, "mp": grant.path, "ro": grant.read_only or None}
    return format_properties(values, implied="volume")


def _parse_device(text: str) -> str:
    allowed = ("uid", "gid", "mode", "deny-write")
    values = parse_properties("dev", text, implied="path", allowed=allowed)
    if parse_flag(values.get("deny-write", "0")):
        raise ValueError("Slipway supports only deny-write=0")
    if not (path := values.get("path", "")).startswith("/dev/"):
        raise ValueError("path: name a device in /dev")
    user, group = (parse_integer(values.get(name, "0")) for name in ("uid", "gid"))
    options = f":user={user}:group={group}:mode={values.get('mode', '0660')}"
    return str(parse_grant("device", path.rstrip("/") + options))


def _show_device(text: str) -> str:
    grant = parse_grant("device", text)
    mode = f"{grant.permissions:04o}"
    values = {"path": grant.source, "uid": grant.user, "gid": grant.group, "mode": mode}
    return format_properties(values, implied="path")


def _has_fuse(features: str) -> bool:
    return parse_flag(parse_properties("features", features).get("fuse", "0"))


def _list_devices(settings: RunningSettings) -> list[str]:
    """A client names a directory of devices without its slash."""
    grants = (parse_grant("device", text) for text in settings.devices)
    return [str(replace(each, source=each.source.rstrip("/"))) for each in grants]


def format_grants(
    settings: RunningSettings, spellings: Mapping[str, str], disk_keys: Collection[str]
) -> dict[str, str]:
    """Return the keys of the directories, and of the devices in /dev except that of `fuse=1`."""
    devices = [each for each in _list_devices(settings) if each.startswith("/") and each != FUSE]
    binds = number_devices("mp", settings.binds, spellings, _parse_bind, _show_bind, disk_keys)
    return binds | number_devices("dev", devices, spellings, _parse_device, _show_device)


def parse_grants(
    texts: OptionTexts, settings: RunningSettings | None = None, before: OptionTexts = {}
) -> dict[str, Any]:
    """Return the changed fields of GrantsRequest. `before` is from `format_grants`.

    Raises ApiError.
    """
    old = {"binds": list(settings.binds), "devices": _list_devices(settings)} if settings else {}
    new = {field: list(old.get(field, ())) for field in ("binds", "devices")}
    for key, text in texts.items():
        if key == "features":
            others = [each for each in new["devices"] if each != FUSE]
            new["devices"] = others + [FUSE] * _has_fuse(text)
        elif re.fullmatch("(mp|dev)[0-9]+", key):
            field, parse, show = _KINDS[key.rstrip("0123456789")]
            if key in before:
                shown = (each for each in new[field] if show(each) == before[key])
                new[field].remove(next(shown, "") or parse(before[key]))
            if text and (field == "devices" or is_bind(key, text)):
                with blaming(key):
                    new[field] += getattr(
                        GrantsRequest.model_validate({field: [parse(text)]}), field
                    )
    return {x: each for x, each in new.items() if sorted(each) != sorted(old.get(x, ()))}


_KINDS = {"mp": ("binds", _parse_bind, _show_bind), "dev": ("devices", _parse_device, _show_device)}
