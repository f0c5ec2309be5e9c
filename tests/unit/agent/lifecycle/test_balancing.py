"""What the members' reports mean for the planner, and when the automatic mode pauses."""

from xml.etree.ElementTree import Element

import pytest

from agent.guests.placement.load import GuestLoad, NodeLoad
from agent.guests.placement.survey import SILENT, Survey, build_layout
from agent.ha.placement.planner import Host, Layout
from agent.ha.placement.state import Placement
from agent.lifecycle.balancing import automatic
from agent.monitoring.overview.model import Problem
from agent.network.guest_networks.needs import NetworkNeed, NodeNetworks

STATE = Placement(Layout(map(Host, "ab"), (), {}), Element("constraints"), ("a", "b"), {}, {})
NEEDS = {"memory": 1, "storages": ["nas"], "networks": [NetworkNeed("vmbr0")], "cpu": "<cpu/>"}
OFFERS = {"memory": 9, "cores": 2, "storages": ["nas"], "networks": NodeNetworks(bridges=["vmbr0"])}


def survey(other, **needs):
    reports = {"a": NodeLoad(**OFFERS, guests={"vm-web": GuestLoad(**NEEDS | needs)})}
    reports |= {} if other is None else {"b": NodeLoad(**OFFERS | other)}
    return Survey(build_layout(STATE, reports, {}, lambda _node, cpu: "old" in cpu), reports)


@pytest.mark.parametrize(
    "other, needs, obstacle",
    [
        ({}, {}, ""),
        (None, {}, SILENT),
        ({"storages": []}, {}, "it lacks the storage nas"),
        ({"networks": {}}, {}, "it lacks the network vmbr0, which vm web uses"),
        ({"processor": "other"}, {}, "it cannot provide the VM's CPU model"),
        ({"processor": "other"}, {"cpu": "<cpu>old</cpu>"}, ""),
        ({}, {"mappings": ["gpu"]}, "it has no device for the mapping gpu"),
    ],
)
def test_a_node_must_offer_what_the_guest_needs(other, needs, obstacle):
    assert survey(other, **needs).layout.rate(["vm-web"], "b").obstacle == obstacle


@pytest.mark.parametrize(
    "other, texts, problem, pauses",
    [
        ({"work": ["vm start"]}, {}, "b/storage/nas/space", False),
        ({"work": ["backup"]}, {}, "", True),
        ({"work": ["migration"]}, {}, "", True),
        (None, {}, "", True),
        ({}, {"maintenance-c": "empty:1:stay:"}, "", True),
        ({}, {"upgrade": ""}, "", True),
        *(({}, {}, x, True) for x in ("ceph/OSD_DOWN", "a/mirror/m", "b/pool/rpool", "b/lun/1")),
    ],
)
def test_pauses(other, texts, problem, pauses, monkeypatch):
    monkeypatch.setattr(automatic, "is_in_progress", lambda texts: "upgrade" in texts)
    problems = [Problem(level="warning", what="trouble", name=problem)]
    assert any(automatic.find_pauses(survey(other), texts, problems)) == pauses
