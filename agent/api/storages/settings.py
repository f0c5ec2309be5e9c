"""Converts between the options of a storage and Slipway's storage types. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pydantic import ValidationError

from agent.api.errors import invalid
from agent.api.parameters import REASONS, split_words
from agent.storage.model import Storage, parse_storage

# Slipway's field for each option, by the types that the API can add.
OPTIONS: dict[str, tuple[str, dict[str, str]]] = {
    "dir": ("directory", {"path": "path"}),
    "nfs": ("nfs", {"server": "server", "export": "export", "options": "version"}),
    "cifs": ("smb", {name: name for name in ("server", "share", "username", "domain")}),
    "lvm": ("lvm", {"vgname": "volume_group"}),
    "lvmthin": ("lvm-thin", {"vgname": "volume_group", "thinpool": "thin_pool"}),
    "zfspool": ("zfs", {"pool": "dataset"}),
    "iscsi": ("iscsi", {"portal": "portal", "target": "target"}),
    "rbd": ("rbd", {"monhost": "monitors", "pool": "pool", "username": "username"}),
}


def parse_options(api_type: str, options: Mapping[str, str]) -> Storage:
    """Return the storage of this type. Raises ApiError."""
    if api_type not in OPTIONS:
        raise invalid("type", f"use one of {', '.join(OPTIONS)}, or run: slipway storage create")
    kind, fields = OPTIONS[api_type]
    values: dict[str, object] = {"kind": kind}
    for option, text in options.items():
        if option not in fields:
            raise invalid(option, f"{REASONS['extra_forbidden']} for the type {api_type}")
        values |= _parse_option(option, fields[option], text)
    try:
        return parse_storage(values)
    except ValidationError as error:
        first, names = error.errors()[0], {field: option for option, field in fields.items()}
        name = next((names[str(x)] for x in first["loc"] if x in names), "type")
        raise invalid(name, REASONS.get(first["type"], first["msg"])) from None


def _parse_option(option: str, field: str, text: str) -> dict[str, object]:
    if option == "options":
        if not (version := re.fullmatch(r"(?:nfs)?vers=([0-9.]+)", text)):
            raise invalid(option, "the only supported mount option is vers")
        return {field: version[1]}
    if option == "portal" and (address := re.fullmatch(r"(?:\[(.*)\]|([^:]*)):([0-9]+)", text)):
        return {field: address[1] or address[2], "port": address[3]}
    return {field: split_words(text) if option == "monhost" else text}


def format_options(storage: Storage) -> dict[str, str]:
    """Return the options of a storage."""
    values = storage.model_dump(mode="json", exclude_none=True)
    fields = next((x for kind, x in OPTIONS.values() if kind == storage.kind), {})
    options = {option: values[field] for option, field in fields.items() if field in values}
    if "options" in options:
        options["options"] = f"vers={options['options']}"
    if "monhost" in options:
        options["monhost"] = ",".join(options["monhost"])
    if storage.kind == "iscsi" and storage.port != type(storage).model_fields["port"].default:
        host = f"[{storage.portal}]" if ":" in storage.portal else storage.portal
        options["portal"] = f"{host}:{storage.port}"
    return options
