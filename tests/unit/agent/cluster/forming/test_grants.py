"""One write gives any number of nodes their certificates, and no node gets two."""

from __future__ import annotations

import datetime
import time

import pytest

from agent.cluster.enrolment.admission import is_admitted_by_kit
from agent.cluster.enrolment_protocol import KitInquiry
from agent.cluster.forming import grants, member_files
from agent.cluster.forming.grants import GRANTS
from agent.cluster.kit import generate_cluster_kit
from agent.cluster.kit_state import KIT
from agent.cluster.trust import authority, identity, renewal, server_certificate
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from tests.unit.agent.cluster.shared import Memory

NODES = {f"node{number}": (f"192.0.2.{number}", f"2001:db8::{number}") for number in range(1, 6)}


class Rack:
    """The nodes' state directories, the attributes that they have published, and the records."""

    def __init__(self, folder):
        self.kit = generate_cluster_kit("lab", NODES, datetime.datetime.now(datetime.UTC))
        self.folders = {name: ClusterStateDir(folder / name) for name in NODES}
        self.attributes, self.shared = {}, Memory()

    def arrive(self, *names):
        for name in names:
            self.attributes[name] = grants.build_request(self.folders[name], name)

    def create(self):
        return grants.write_first_records(self.kit, grants.read_requests(), self.shared)

    def install(self, name):
        folder = self.folders[name]
        given = grants.open_grant(GRANTS[name].read(self.shared.texts()), folder)
        folder.write(folder.pcsd_token, given.pcsd_token)
        member_files.PACEMAKER_KEY.write_text(given.pacemaker_key)
        return given

    def is_admitted(self, name, key=None, now=None):
        key = key or identity.ensure_node_key(self.folders[name])
        inquiry = KitInquiry(id=self.kit.id, node=name, key=authority.key_digest(key.public_key()))
        return is_admitted_by_kit(TrustRecords(self.shared.texts()), inquiry, now or time.time())

    def change_state(self, **fields):
        KIT.update(self.shared, lambda state: state.model_copy(update=fields))


@pytest.fixture
def rack(tmp_path, monkeypatch):
    made = Rack(tmp_path)
    conf = member_files.render_corosync_conf(made.kit)[1]
    monkeypatch.setattr(grants.attrd, "read_private_attribute", lambda name: made.attributes)
    monkeypatch.setattr(grants.corosync_conf, "require_corosync_conf", lambda: conf)
    monkeypatch.setattr(member_files, "PACEMAKER_KEY", tmp_path / "authkey")
    return made


def test_the_first_write_makes_complete_members_and_three_signers(rack):
    rack.arrive("node2", "node3", "node4", "node5")
    assert rack.create()
    known = TrustRecords(rack.shared.texts())
    assert KIT.read(known.texts).absent == ("node1",)
    assert known.signers() == ("node2", "node3", "node4")
    for name in rack.attributes:
        given, folder = rack.install(name), rack.folders[name]
        own = identity.read_node_certificate(folder)
        assert (authority.node_name(own), authority.node_addresses(own)) == (name, NODES[name])
        assert own.public_key() == identity.ensure_node_key(folder).public_key()
        assert renewal.has_current_ca_key(folder, known) == (name in known.signers())
        assert not server_certificate.renew_server_certificate(folder, rack.shared)
        assert len([each for each in known.certificates() if each.node == name]) == 2
        for secret in (given.pcsd_token, given.pacemaker_key, "PRIVATE KEY"):
            assert secret not in str(known.texts) + repr(given)
    assert rack.shared.texts() == known.texts


def test_only_one_node_writes_the_first_records(rack):
    rack.arrive("node1", "node2", "node3")
    assert rack.create()
    before = rack.shared.texts()
    assert not rack.create()
    assert rack.shared.texts() == before


def test_a_late_node_gets_the_same_secrets_and_a_reinstalled_one_gets_nothing(rack):
    rack.arrive("node2", "node3")
    rack.create()
    first, before = rack.install("node2"), rack.shared.texts()
    rack.folders["node3"].key.unlink()
    rack.arrive("node1", "node3")
    rack.attributes |= {"node4": "damaged", "stranger": rack.attributes["node1"]}
    grants.grant_waiting_nodes(rack.folders["node2"], rack.shared)
    texts = rack.shared.texts()
    assert rack.install("node1") == first
    assert GRANTS["node3"].read(texts) == GRANTS["node3"].read(before)
    assert sorted(GRANTS.list_keys(texts)) == ["node1", "node2", "node3"]
    assert KIT.read(texts).absent == ("node4", "node5")


@pytest.mark.parametrize("change", [{"stage": "closing"}, {"expires": 1}])
def test_a_closing_or_expired_kit_admits_only_servers_that_have_a_certificate(rack, change):
    rack.arrive("node1", "node2", "node3")
    rack.create()
    rack.install("node1")
    assert rack.is_admitted("node4") and rack.is_admitted("node2")
    assert not rack.is_admitted("node2", authority.new_key())
    rack.change_state(**change)
    before = rack.shared.texts()
    rack.arrive("node4")
    grants.grant_waiting_nodes(rack.folders["node1"], rack.shared)
    assert rack.shared.texts() == before
    assert not rack.is_admitted("node4") and rack.is_admitted("node2")


def test_no_node_is_granted_while_another_member_closes_the_kit(rack, monkeypatch):
    rack.arrive("node1", "node2", "node3")
    rack.create()
    rack.install("node1")
    rack.arrive("node4")

    def close_meanwhile(_name):
        rack.change_state(stage="closing")
        return rack.attributes

    monkeypatch.setattr(grants.attrd, "read_private_attribute", close_meanwhile)
    grants.grant_waiting_nodes(rack.folders["node1"], rack.shared)
    assert not GRANTS["node4"].exists(rack.shared.texts())
