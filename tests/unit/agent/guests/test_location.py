"""Only an ordinary guest that this node owns is found without asking Pacemaker."""

import socket
from xml.etree import ElementTree

import pytest

from agent.cluster import local_daemons
from agent.cluster.pacemaker import cib, guard
from agent.guests import location
from agent.ownership import owner, query
from agent.ownership.keys import CLAIMS, definition_copy_path

OWN, DIGEST = socket.gethostname(), "0" * 64
ASKED = "the node that Pacemaker names"


@pytest.fixture(autouse=True)
def member(monkeypatch, tmp_path):
    monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(owner, "locate_guest", lambda *_: ASKED)
    monkeypatch.setattr(cib, "SAVED", tmp_path / "cib")
    for name in ("LIBVIRT_DEFINITIONS_DIR", "HA_MARKER_DIR"):
        monkeypatch.setattr(query, name, tmp_path)
    (tmp_path / "web.xml").touch()


def save(claims, resource=""):
    root = ElementTree.Element("crm_config")
    for key, text in claims.items():
        guard.add_property(root, cib.PREFIX + CLAIMS[key].name, text)
    ElementTree.SubElement(root, "nvpair", name="config", value=resource)
    cib.SAVED.write_bytes(ElementTree.tostring(root))


def test_an_ordinary_guest_of_this_node_is_found_here():
    claims = {"vm-web2": f"other:1:{DIGEST}::", "vm-web": f"{OWN}:1:{DIGEST}::sealed"}
    save(claims, str(definition_copy_path("vm-web2")))
    assert location.locate("web", "vm") == location.locate("web", None) == OWN
    assert location.locate("web", "container") == ASKED


@pytest.mark.parametrize(
    "claims",
    [
        {"vm-web": f"other:1:{DIGEST}::"},
        {"vm-web": f"{OWN}:1:{DIGEST}:mirrored:"},
        {"vm-web": "damaged"},
        {"vm-web2": f"{OWN}:1:{DIGEST}::"},
    ],
)
def test_a_local_definition_is_not_enough(claims):
    assert location.locate("web", "vm") == ASKED
    save(claims)
    assert location.locate("web", "vm") == ASKED


def test_pacemaker_is_asked_for_an_ha_managed_or_departed_guest(tmp_path):
    claims = {"vm-web": f"{OWN}:1:{DIGEST}::", "vm-gone": f"{OWN}:1:{DIGEST}::"}
    save(claims, str(definition_copy_path("vm-web")))
    assert location.locate("web", "vm") == location.locate("gone", "vm") == ASKED
    save(claims)
    (tmp_path / "vm-web").touch()
    assert location.locate("web", "vm") == ASKED
