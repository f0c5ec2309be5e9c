"""Groups and guests under HA are read from the CIB; `slipway ha list --json` keeps its shape."""

from __future__ import annotations

import json
from copy import deepcopy
from dataclasses import replace
from xml.etree import ElementTree

from agent.ha.model import (
    HaGroup,
    HaOverview,
    HaResource,
    build_ha_status,
    parse_ha_groups,
    parse_ha_resources,
)
from tests.places import DATA

# Made by what `slipway ha group set` and `slipway ha add` run, and started in crm_simulate.
CIB, MONITOR = (
    ElementTree.parse(DATA / "pacemaker" / name).getroot() for name in ("cib.xml", "crm_mon.xml")
)


def test_groups_are_attributes_of_nodes() -> None:
    assert parse_ha_groups(CIB) == {
        "nas": HaGroup(name="nas", nodes={"node1": 10}, restricted=True),
        "prod": HaGroup(name="prod", nodes={"node1": 300, "node2": 200}, restricted=False),
    }


def test_guests_are_resources_with_a_copy() -> None:
    assert parse_ha_resources(CIB) == {
        "container-db": HaResource("container-db", None, "started", failback=False, local=True),
        "vm-B_C3_BCro_201": HaResource(
            "vm-B_C3_BCro_201", "nas", "stopped", failback=False, local=False
        ),
        "vm-web": HaResource("vm-web", "prod", "started", failback=True, local=True),
    }


def test_what_pacemaker_does_with_them() -> None:
    found = {
        guest.name: (guest.state, guest.node)
        for guest in build_ha_status(parse_ha_resources(CIB), MONITOR)
    }
    assert found == {
        "db": ("failed", "node2"),
        "Büro 1": ("stopped", None),
        "web": ("started", "node1"),
    }
    moving = deepcopy(MONITOR)
    next(each for each in moving.iter("resource") if each.get("id") == "vm-web").set(
        "pending", "Migrating"
    )
    assert build_ha_status(parse_ha_resources(CIB), moving)[-1].state == "migrating"


def test_a_guest_that_has_started_nowhere_has_failed():
    monitor, resources = deepcopy(MONITOR), parse_ha_resources(CIB)
    shown = monitor.find(".//resource[@id='container-db']")
    shown.attrib.update(role="Stopped", active="false", failed="false", blocked="false")
    for wanted, state in (("started", "failed"), ("stopped", "stopped")):
        found = {"container-db": replace(resources["container-db"], wanted=wanted)}
        assert build_ha_status(found, monitor)[0].state == state


def test_the_list_as_json() -> None:
    listed = HaOverview(
        enabled=False,
        why_off="no fencing",
        guests=build_ha_status(parse_ha_resources(CIB), MONITOR),
        groups=tuple(parse_ha_groups(CIB).values()),
    )
    found = json.loads(listed.model_dump_json())
    assert found["enabled"] is False and found["why_off"] == "no fencing"
    assert found["guests"][2] == {
        "name": "web",
        "kind": "machine",
        "group": "prod",
        "state": "started",
        "node": "node1",
        "wanted": "started",
        "failback": True,
    }
    assert found["guests"][0]["kind"] == "container"
    assert found["guests"][1]["wanted"] == "stopped" and found["guests"][1]["node"] is None
    assert found["groups"][0] == {"name": "nas", "nodes": {"node1": 10}, "restricted": True}
