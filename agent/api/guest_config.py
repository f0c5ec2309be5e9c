"""The parts of `config` that VMs and containers share.

A change is a mapping from keys to texts, in which "" deletes a key. Each text is recorded as the
key's spelling (agent.guest_model.spellings), and is read back while it still describes
the guest.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from http import HTTPStatus
from itertools import count
from typing import Annotated, Any, TypeVar

from pydantic import BeforeValidator, Field, SecretStr, ValidationError

from agent.api.errors import ApiError, invalid
from agent.api.notices import report_no_effect
from agent.api.parameters import Flag, Parameters, list_numbered_keys, parse_flag, split_words
from agent.api.properties import OptionTexts, format_properties, parse_properties
from agent.core.errors import SlipwayError
from agent.guest_model.metadata import GuestMetadata
from agent.guest_model.port_policy import ANY, normalize_trunks
from agent.guests.metadata import MetadataRequest

Config = dict[str, str | int | float]
DiskT = TypeVar("DiskT")
METADATA_KEYS = ("tags", "description", "protection", "startup")
# Ansible's module for containers repeats the parameter for each tag.
Tags = Annotated[str, BeforeValidator(lambda value: ";".join(split_words(value)))]


class MetadataOptions(Parameters):
    """The options in METADATA_KEYS."""

    tags: Tags | None = Field(None, description="Tags, separated by commas or semicolons.")
    description: str | None = Field(None, description="Notes about the guest.")
    protection: Flag | None = Field(None, description="Prevent the guest's deletion.")
    startup: str | None = Field(
        None, description="The start at boot: order=NUMBER,up=SECONDS,down=SECONDS."
    )


def collect_texts(
    params: Parameters, options: type[Parameters], deleted: Collection[str] = ()
) -> dict[str, str]:
    """Return the change that the fields of the base class `options` request. Raises ApiError."""
    numbered, values = list_numbered_keys(options), dict[str, Any]()
    for name, field in options.model_fields.items():
        key, value = field.alias or name, getattr(params, name)
        values |= {f"{key}{n}": x for n, x in value.items()} if key in numbered else {key: value}
    texts = {key: _format_value(value) for key, value in values.items() if value is not None}
    if both := [key for key in deleted if texts.get(key)]:
        raise invalid("delete", f"{both[0]} cannot be both set and deleted")
    return dict.fromkeys(deleted, "") | texts


def _format_value(value: object) -> str:
    if isinstance(value, SecretStr):
        return value.get_secret_value()
    return str(int(value) if isinstance(value, bool) else value)


@contextmanager
def blaming(key: str) -> Iterator[None]:
    """Report invalid values in the block, also those of a request's model, as a parameter's."""
    try:
        yield
    except ValidationError as error:
        raise invalid(key, error.errors()[0]["msg"].removeprefix("Value error, ")) from None
    except ValueError as error:
        raise invalid(key, str(error)) from None
    except SlipwayError as error:
        raise invalid(key, error.message) from None


def parse_integer(text: str) -> int:
    """Parse a number that is not negative. Raises ValueError, which does not quote the text."""
    if not re.fullmatch("[0-9]{1,15}", text):
        raise ValueError("expected a whole number")
    return int(text)


def choose_spelling(spelled: str | None, actual: str, parse: Callable[[str], object]) -> str:
    """Return the client's text if it means the same as `actual`, the text of the real setting."""
    with suppress(ApiError, ValueError):
        if spelled is not None and parse(spelled) == parse(actual):
            return spelled
    return actual


def parse_metadata(texts: OptionTexts) -> dict[str, Any]:
    """Return the fields of MetadataRequest for a change, with `spellings`. Raises ApiError."""
    fields: dict[str, Any] = {}
    spellings = {}
    for key in (key for key in METADATA_KEYS if key in texts):
        with blaming(key):
            values = _parse_metadata_key(key, texts[key])
            fields |= MetadataRequest(**values).model_dump(include=set(values))
        if key != "description":
            text = ";".join(dict.fromkeys(split_words(texts[key]))) if key == "tags" else texts[key]
            spellings[key] = text or None
    return fields | {"spellings": spellings}


def _parse_metadata_key(key: str, text: str) -> dict[str, object]:
    if key == "tags":
        return {"tags": sorted(set(split_words(text)))}
    if key == "protection":
        return {"protected": parse_flag(text or "0")}
    if key == "description":
        return {"description": text}
    values = parse_properties(key, text, implied="order", allowed=("up", "down"))
    return {
        # For clients, 0 is the first rank; for Slipway it means that the guest has none.
        "start_order": max(parse_integer(values["order"]), 1) if "order" in values else 0,
        "start_delay": parse_integer(values.get("up", "0")),
        "shutdown_timeout": parse_integer(values.get("down", "0")),
    }


def format_metadata(metadata: GuestMetadata, spellings: Mapping[str, str]) -> Config:
    """Return those of METADATA_KEYS that are set, and `template`."""
    startup = {"order": metadata.start_order or None, "up": metadata.start_delay or None}
    startup["down"] = metadata.shutdown_timeout or None
    actual = {
        "tags": ";".join(metadata.tags),
        "description": metadata.description,
        "protection": "1" if metadata.protected else "",
        "startup": format_properties(startup),
    }
    config: Config = {"template": 1} if metadata.template else {}
    for key, text in actual.items():
        if chosen := choose_spelling(spellings.get(key), text, partial(_parse_metadata_key, key)):
            config[key] = int(parse_flag(chosen)) if key == "protection" else chosen
    return config


def assign_unused_keys(
    disks: Mapping[str, DiskT], spellings: Mapping[str, str]
) -> dict[str, DiskT]:
    """Give the keys unusedN to detached disks, which are given by their IDs.

    A key's spelling is its disk's ID, so that deleting one disk never gives its key to another.
    """
    recorded = {text: key for key, text in spellings.items() if key.startswith("unused")}
    known = {recorded[name]: disk for name, disk in disks.items() if name in recorded}
    free = (key for number in count() if (key := f"unused{number}") not in known)
    return known | {next(free): disk for name, disk in disks.items() if name not in recorded}


def report_start_at_boot(texts: OptionTexts, *, is_template: bool, is_ha_managed: bool) -> None:
    """Warn if the key `onboot` does not decide whether the guest starts."""
    if is_ha_managed and texts.get("onboot"):
        report_no_effect(f"onboot={texts['onboot']}", "HA decides whether the guest runs")
    elif is_template and texts.get("onboot") == "1":
        report_no_effect("onboot=1", "a template never starts")


def number_devices(
    stem: str,
    names: Collection[str],
    spellings: Mapping[str, str],
    parse: Callable[[str], str],
    show: Callable[[str], str],
    taken: Collection[str] = (),
) -> dict[str, str]:
    """Give the keys STEM0 and so on to devices that Slipway only lists, and return their texts.

    A device keeps the key and the text that a client has written. `parse` returns a text's device.
    """
    left, found = list(names), {}
    for key, text in spellings.items():
        with suppress(ApiError, ValueError):
            if re.fullmatch(f"{stem}[0-9]+", key) and key not in taken:
                left.remove(parse(text))
                found[key] = text
    free = (key for number in count() if (key := f"{stem}{number}") not in {*found, *taken})
    return found | {next(free): show(name) for name in left}


def compute_digest(config: Mapping[str, object], revision: str = "") -> str:
    """Return a configuration's digest. `revision` stands for settings that it does not show."""
    text = json.dumps([config, revision], sort_keys=True)
    # Clients expect the length of a SHA-1 digest.
    return hashlib.sha256(text.encode()).hexdigest()[:40]


def check_digest(given: str | None, digest: str) -> None:
    """Raise ApiError if the client has read an earlier configuration."""
    if given and given != digest:
        raise ApiError(
            HTTPStatus.INTERNAL_SERVER_ERROR,
            "detected modified configuration: the digest is stale, so read the settings again",
        )


def list_pending(current: Config, later: Config) -> list[dict[str, object]]:
    """Compare the settings of a running guest with those of its next start."""
    rows: list[dict[str, object]] = []
    for key in sorted(current.keys() | later.keys()):
        rows.append({"key": key, "value": current[key]} if key in current else {"key": key})
        if key not in later:
            rows[-1]["delete"] = 1
        elif current.get(key) != later[key]:
            rows[-1]["pending"] = later[key]
    return rows


def parse_trunks(text: str) -> str:
    """Return the VLANs in a NIC's property `trunks`. Raises ValueError."""
    if text == ANY:
        raise ValueError("trunks is a list of VLAN IDs and ranges, such as 10;20-29")
    return normalize_trunks(text.replace(";", ","))


def format_trunks(trunks: str) -> str:
    """The protocol has no word for an older NIC's trunk, which a client therefore never changes."""
    return "" if trunks == ANY else trunks.replace(",", ";")
