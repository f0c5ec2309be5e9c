"""Template sources in the cluster's configuration."""

from __future__ import annotations

import pytest

from agent.configuration import change_section, paths, read_section
from agent.configuration.document import format_document
from agent.configuration.values import dump_value, parse_value
from agent.core.errors import SlipwayError
from agent.guests.templates import node_fetcher, section
from agent.guests.templates.section import SECTION, SourceEntry
from agent.node.config import LINUX_CONTAINERS, TemplateConfig, TemplateSource

NODES = ("node1", "node2", "node3")
OWN = TemplateSource(name="own", kind="directory", url="https://anna:hunter2@files.example.org/t")
USB = TemplateSource(name="usb", kind="directory", url="/mnt/usb")


@pytest.fixture
def listed(members, monkeypatch):
    """The sources in each node's node.toml."""
    lists = dict.fromkeys(NODES, (LINUX_CONTAINERS,))
    monkeypatch.setattr(section, "_read_own_sources", lambda: lists[members.name])
    monkeypatch.setattr(section, "list_member_names", lambda: NODES)
    monkeypatch.setattr(node_fetcher, "list_peer_sources", tuple)
    return lists


def sync(members, listed):
    """Synchronize every node, and return the sources from which each would download."""
    used = {}
    for node in NODES:
        members.use(node)
        assert change_section(SECTION, lambda same: same).problems == ()
        used[node] = tuple(node_fetcher.make_fetcher(TemplateConfig(sources=listed[node])).sources)
    return used


def test_an_upgrade_changes_no_node(members, listed):
    listed |= {"node1": (USB, OWN), "node2": (OWN, LINUX_CONTAINERS)}
    assert sync(members, listed) == sync(members, listed) == listed
    assert set(read_section(SECTION)) == {"usb", "own", "own@node2", "linuxcontainers"}
    exported = format_document({SECTION.name: dump_value(SECTION, read_section(SECTION))})
    assert "hunter2" not in exported and 'credentials = "(secret)"' in exported


def test_a_source_that_all_members_have_is_not_limited(members, listed):
    listed |= dict.fromkeys(NODES, (OWN,))
    sync(members, listed)
    assert read_section(SECTION)["own"].nodes == ()
    assert (paths.STATE / "applied-template-sources.json").stat().st_mode & 0o777 == 0o600


def test_a_list_that_the_section_cannot_hold_stays_in_force(members, listed):
    listed["node1"] = (OWN, USB.model_copy(update={"name": "USB drive"}))
    assert sync(members, listed) == listed and read_section(SECTION) == {}


def test_the_later_of_a_change_and_an_edit_of_node_toml_wins(members, listed):
    entry = SourceEntry(kind="directory", url="/mnt/usb")
    change_section(SECTION, lambda _: {"usb": entry})
    assert sync(members, listed) == dict.fromkeys(NODES, (USB,))
    listed["node2"] = (OWN,)
    members.use("node2")
    section.apply_sources(read_section(SECTION), "node2")
    assert sync(members, listed)["node2"] == (OWN,)
    change_section(SECTION, lambda _: {"drive": entry})
    assert [x.name for x in sync(members, listed)["node2"]] == ["drive"]
    change_section(SECTION, lambda _: {})
    assert sync(members, listed) == listed


@pytest.mark.parametrize(
    "table, reason",
    [
        ({"url": OWN.url}, "without credentials"),
        ({"url": "http://example.org"}, "cannot be authenticated"),
        ({"url": "/srv", "kind": "simplestreams"}, "must be a directory"),
        ({"url": "https://example.org", "credentials": "a:hunter2/"}, "percent-encoded"),
    ],
)
def test_an_unusable_source_is_refused(listed, table, reason):
    with pytest.raises(SlipwayError, match=reason) as error:
        change_section(
            SECTION, lambda _: parse_value(SECTION, {"a": {"kind": "directory"} | table})
        )
    assert "hunter2" not in str(error.value)
