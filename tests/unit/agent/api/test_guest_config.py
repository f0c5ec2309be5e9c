"""The options that VMs and containers share."""

from typing import Annotated

import pytest

from agent.api import guest_config, sizes
from agent.api.errors import ApiError
from agent.api.parameters import Numbered
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import read_metadata
from agent.guest_model.spellings import read_spellings
from agent.guests.metadata import MetadataRequest


class Options(guest_config.MetadataOptions):
    net: Annotated[dict[int, str], Numbered(4)] = {}


def change(definition, **texts):
    return MetadataRequest(**guest_config.parse_metadata(texts)).apply_metadata(definition)


def read(definition):
    return guest_config.format_metadata(read_metadata(definition), read_spellings(definition))


def test_metadata_keeps_its_spelling_until_something_else_changes_it():
    texts = {"startup": "up=5,order=0", "description": "a\nb\n"}
    guest = change(ContainerConfig(""), tags="web,test", protection="0", **texts)
    assert read(guest) == {"tags": "web;test", "protection": 0, **texts}
    guest = MetadataRequest(tags=["b", "a"], protected=True, start_order=2).apply_metadata(guest)
    assert read(guest) == texts | {"tags": "a;b", "protection": 1, "startup": "order=2,up=5"}
    assert read(change(guest, **dict.fromkeys(guest_config.METADATA_KEYS, ""))) == {}


@pytest.mark.parametrize(
    ("key", "text"),
    [("tags", "a/b"), ("description", "\x1b"), ("startup", "down=-5"), ("startup", "order=-1")],
)
def test_invalid_metadata_is_refused_by_name(key, text):
    with pytest.raises(ApiError) as refusal:
        guest_config.parse_metadata({key: text})
    assert (refusal.value.status, list(refusal.value.errors)) == (400, [key])


def test_parameters_become_texts():
    params = Options.parse({"net1": "x", "protection": "True"})
    texts = guest_config.collect_texts(params, Options, ["tags"])
    assert texts == {"net1": "x", "protection": "1", "tags": ""}
    with pytest.raises(ApiError, match="net1 cannot be both"):
        guest_config.collect_texts(params, Options, ["net1"])


def test_pending_lists_changed_new_and_deleted_keys():
    assert guest_config.list_pending({"a": 1, "b": 1, "c": 1}, {"a": 1, "b": 2, "d": 1}) == [
        {"key": "a", "value": 1},
        {"key": "b", "value": 1, "pending": 2},
        {"key": "c", "value": 1, "delete": 1},
        {"key": "d", "pending": 1},
    ]


def test_sizes_are_exact():
    assert sizes.parse_new_size("size", "+1.5G") == (3 << 29, True)
    assert [sizes.format_size(x) for x in (6 << 30, 3 << 29, 513, 0)] == ["6G", "1536M", "513", "0"]
    assert sizes.parse_allocation("local:0.001") == ("local", 2 << 20)
    assert sizes.parse_allocation("local:100/disk.raw") is None
    with pytest.raises(ApiError, match="size: expected a size"):
        sizes.parse_size("size", "-1G")
