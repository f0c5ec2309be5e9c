"""A change of one guest is published with one write, and members handle only that guest."""

import os

import pytest

from agent.cluster.pacemaker import cib, guard
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.digests import get_digests_path
from agent.cluster.store.registry import KEY_ROTATION, REPLICATION_KEYS, Watcher
from agent.core import process
from agent.core.errors import SlipwayError, TransientError
from agent.core.files import write_atomically
from agent.node import hypervisor
from agent.ownership import query
from agent.ownership.claims import commit_claims
from agent.ownership.copies import STAGED_DIR
from agent.ownership.keys import OwnershipClaim, definition_copy_path, hash_definition, parse_claim
from agent.ownership.publishing import publish, store_managed_definition
from agent.ownership.sealing import DefinitionCipher
from agent.service.reconcile import guests, records
from tests.root.agent.counted_member import counted_member

DOMAIN = """<domain type='qemu'><name>{}</name><memory unit='MiB'>64</memory>
<os><type>hvm</type></os></domain>"""
CLAIMS = get_digests_path(Watcher.GUESTS)


@pytest.fixture(scope="module")
def started(tmp_path_factory):
    with counted_member(tmp_path_factory.mktemp("member")):
        yield


@pytest.fixture(autouse=True)
def member(started, monkeypatch):
    monkeypatch.setattr(guests, "start_maintenance_if_needed", lambda *_: None)
    for _ in range(2):
        records.reconcile_records()
        guests.reconcile_guests()


def define(name):
    with hypervisor.connect(hypervisor.SYSTEM_URI) as connection:
        connection.defineXML(DOMAIN.format(name))
    return query.LIBVIRT_DEFINITIONS_DIR / f"{name}.xml"


def read_claim(key):
    return parse_claim(ClusterSnapshot().texts(), key)


def change_elsewhere(key, text, generation=1):
    sealed = DefinitionCipher().seal(key, text)
    claim = OwnershipClaim("node2", (hash_definition(text),), generation, sealed)
    commit_claims(cluster := ClusterSnapshot(), cluster.texts(), {key: claim})


def list_programs(work):
    programs, execute = [], process.execute
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(process, "execute", lambda x: programs.append(x.argv) or execute(x))
        work()
    return [argv[1] if argv[0] == "cibadmin" else argv[0] for argv in programs]


def notice(*paths):
    records.update_records(())
    guests.update_guests(paths or [CLAIMS])


def test_a_creation_and_a_deletion_take_one_write_each_and_touch_no_other_guest():
    path, cluster = define("one"), ClusterSnapshot()
    define("other")
    cluster.texts()
    for expected in (["node1"], []):
        programs = list_programs(lambda: publish(["vm-one"], cluster))
        assert [each for each in programs if each != "corosync-quorumtool"] == ["--modify"]
        assert [each.node for each in [read_claim("vm-one")] if each] == expected
        assert definition_copy_path("vm-one").exists() is bool(expected)
        # The node that has published has nothing left to do.
        assert list_programs(lambda: notice(CLAIMS, path)) == []
        path.unlink(missing_ok=True)
    assert read_claim("vm-other") is None
    records.reconcile_records()
    assert cib.TOMBSTONE not in cib.read_properties()


def test_another_members_change_takes_one_query():
    copy = definition_copy_path("vm-far")
    change_elsewhere("vm-far", "<domain/>")
    assert list_programs(notice) == ["--query", "corosync-quorumtool"]
    assert copy.read_text() == "<domain/>"
    assert list_programs(lambda: notice(copy)) == []
    copy.write_text("damaged")
    notice(copy)
    assert copy.read_text() == "<domain/>"
    commit_claims(cluster := ClusterSnapshot(), cluster.texts(), {"vm-far": None})
    notice()
    assert not copy.exists()


def test_a_hint_publishes_its_guest_and_a_new_key_all():
    define("missed")
    notice(define("hinted"))
    REPLICATION_KEYS["node2"].write(ClusterSnapshot(), "key")
    notice(guests.REPLICATION)
    assert read_claim("vm-hinted") and not read_claim("vm-missed")
    KEY_ROTATION.write(ClusterSnapshot(), 1)
    notice()
    assert read_claim("vm-missed")


def test_an_old_snapshot_does_not_revert_a_copy():
    change_elsewhere("vm-old", "<domain>1</domain>")
    (cluster := ClusterSnapshot()).texts()
    change_elsewhere("vm-old", "<domain>2</domain>", 2)
    notice()
    publish(["vm-old"], cluster)
    assert definition_copy_path("vm-old").read_text() == "<domain>2</domain>"


def test_nothing_changes_without_quorum(monkeypatch):
    write_atomically(definition_copy_path("vm-alone"), "<domain/>")
    monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(5, quorate=False))
    monkeypatch.setattr(ClusterSnapshot, "view", None)
    with pytest.raises(TransientError, match="no cluster with quorum"):
        publish(["vm-alone"], ClusterSnapshot())
    assert definition_copy_path("vm-alone").exists()


@pytest.fixture
def managed(member):
    """An HA-managed container of this node, as its key and its copy."""
    key = f"container-c{len(ClusterSnapshot().texts())}"
    write_atomically(copy := definition_copy_path(key), "old")
    write_atomically(query.HA_MARKER_DIR / key, "")
    resource = f"""<primitive id="{key}" class="ocf" provider="heartbeat" type="Dummy">
    <instance_attributes id="{key}-a"><nvpair id="{key}-c" name="config" value="{copy}"/>
    </instance_attributes></primitive>"""
    process.run(["cibadmin", "--create", "--scope", "resources", "--xml-text", resource])
    publish([key], ClusterSnapshot())
    assert read_stored(key) == "old"
    return key, copy


def read_stored(key):
    return DefinitionCipher().open(key, read_claim(key))


def test_an_ha_managed_guests_claim_changes_first_and_once(managed):
    (key, copy), cluster = managed, ClusterSnapshot()

    def write():
        assert (read_stored(key), copy.read_text()) == ("new", "old")
        copy.write_text("new")

    def change():
        store_managed_definition(key, "new", write, cluster)
        publish([key], cluster)

    assert list_programs(change).count("--modify") == 1
    assert (read_stored(key), copy.read_text()) == ("new", "new")


def test_a_failover_during_a_change_leaves_nothing_of_it(managed):
    (key, copy), cluster = managed, ClusterSnapshot()
    cluster.texts()
    change_elsewhere(key, "old", 2)
    with pytest.raises(SlipwayError, match="has moved to node2"):
        store_managed_definition(key, "new", lambda: copy.write_text("new"), cluster)
    assert (read_stored(key), copy.read_text()) == ("old", "old")


def test_a_copy_that_cannot_be_written_reverts_the_claim(managed):
    key, copy = managed
    with pytest.raises(OSError):
        store_managed_definition(key, "new", lambda: (copy / "x").touch(), ClusterSnapshot())
    assert (read_stored(key), copy.read_text()) == ("old", "old")


@pytest.mark.parametrize("result", ["old", "new"], ids=["before the claim", "before the copy"])
def test_after_a_crash_the_claim_decides(managed, result):
    key, copy = managed
    if not (pid := os.fork()):
        try:
            if result == "old":
                guard.modify_cib = lambda *_, **_options: os._exit(0)
            store_managed_definition(key, "new", lambda: os._exit(0), ClusterSnapshot())
        finally:
            os._exit(1)
    assert os.waitpid(pid, 0)[1] == 0
    publish([key], ClusterSnapshot())
    assert (read_stored(key), copy.read_text()) == (result, result)
    assert not list(STAGED_DIR.iterdir())
