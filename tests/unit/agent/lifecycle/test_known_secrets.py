"""What a removed node knows is reported until it is rotated."""

import json

from agent.access.sign_in.second_factors.model import Account, Fingerprints, find_record
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.store import registry
from agent.configuration.model import StoredSection
from agent.configuration.records import SECTIONS
from agent.configuration.secrets.references import REFERENCE_KEY
from agent.lifecycle.membership.known_secrets import list_known_secrets, record_known_secrets
from agent.monitoring.overview.problems.cluster import _evaluate_removed


def test_secrets_are_listed_until_they_are_rotated(tmp_path):
    def set_secrets(digit):
        storages = {"nas": {"kind": "smb", "password": {REFERENCE_KEY: digit * 32}}}
        storages["san"] = {"kind": "shared-lvm"}
        SECTIONS["storages"].write(store, StoredSection(value=storages))
        secret = Fingerprints(secret=digit, codes=())
        find_record("anna").write(store, Account(user="anna", node="node1", shared=secret))
        registry.CEPH_SETTINGS.write(store, json.dumps({"key": digit}))
        registry.AUTHORITY.write(store, digit)

    def list_alerts():
        return list(
            _evaluate_removed([x.model_dump() for x in list_known_secrets(store.texts(), "")])
        )

    store = LocalRecordStore(tmp_path / "cib")
    record_known_secrets("node2", store, "")
    set_secrets("1")
    registry.CEPH_CLUSTER.write(store, "{}")
    registry.SIGNERS["node3"].write(store, True)
    assert list_alerts() == []
    for node in ("node3", "node4"):
        record_known_secrets(node, store, "")
    signer, other = list_alerts()
    assert "renew-authority" in signer.todo and "renew-authority" not in other.todo
    for command in ("forget node4", "ceph rotate-keys", "sign-in replace anna", "storage set nas"):
        assert command in other.todo
    set_secrets("2")
    assert [x.what.partition(" has ")[2] for x in list_alerts()] == [
        "access to the LUNs of the storage san"
    ] * 2
