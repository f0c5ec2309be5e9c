"""Definitions travel through the store, encrypted and within limits, with real files and keys."""

import base64
import hashlib
import random
from dataclasses import replace
from types import SimpleNamespace
from xml.etree.ElementTree import Element

import pytest

from agent.cluster.pacemaker.guard import Membership, add_property
from agent.cluster.paths import SHARED_SECRET
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.ownership import limits, query, report, start_guard, sync
from agent.ownership.copies import refresh_copy
from agent.ownership.dictionary import DICTIONARY
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    hash_definition,
    parse_claims,
)
from agent.ownership.plan import WriteClaim
from agent.ownership.sealing import DefinitionCipher
from tests.unit.agent.cluster.memory_snapshot import MemorySnapshot
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.guest_model.samples import VMS
from tests.unit.agent.own_node import own_folders

KEY, PASSWORD = "container-mail", "correct-horse-battery"
TEXT = f"lxc.uts.name = mail\nlxc.environment = PASSWORD={PASSWORD}\n# Büro\n"
# Sealed by 0.3.0 with the key b"first key".
SEALED = "1.6vJwMq9oYygQNcvcRAUYmknJH9SsBcTSVDWuvYTwynr3QDH2DvsiHK/DIA=="


class Counting(Memory):
    commits = 0

    def commit(self, changes, conditions=()):
        self.commits += 1
        return super().commit(changes, conditions)


@pytest.fixture(autouse=True)
def shared(tmp_path, monkeypatch):
    monkeypatch.setattr(start_guard.local_daemons, "is_cluster_configured", lambda: True)
    with own_folders(tmp_path):
        write_atomically(SHARED_SECRET, b"first key")
        yield Counting()


def publish(shared, texts, owner="node2"):
    """Write definitions as their owner does, and return the claims."""
    claims, actions = parse_claims(shared.texts()), []
    for key, text in texts.items():
        write_atomically(definition_copy_path(key), text)
        generation = claims[key].generation + 1 if key in claims else 1
        actions.append(WriteClaim(key, OwnershipClaim(owner, (hash_definition(text),), generation)))
    sync.SyncExecutor(owner, shared).run(actions, shared.texts())
    return parse_claims(shared.texts())


def test_only_the_clusters_key_opens_a_definition(shared):
    claim = publish(shared, {KEY: TEXT})[KEY]
    assert PASSWORD not in str(shared.kept)
    assert PASSWORD.encode() not in base64.b64decode(claim.sealed[2:])
    assert DefinitionCipher().open(KEY, claim) == TEXT
    assert DefinitionCipher().open("container-other", claim) is None
    for sealed in ("", "1.", "1.!", claim.sealed[:-8], "2" + claim.sealed[1:]):
        assert DefinitionCipher().open(KEY, replace(claim, sealed=sealed)) is None
    assert DefinitionCipher().open(KEY, replace(claim, digests=("1" * 64,))) is None
    write_atomically(SHARED_SECRET, b"second key")
    assert DefinitionCipher().open(KEY, claim) is None


def test_guests_whose_names_differ_by_the_suffix_of_an_id_do_not_collide():
    update = Element("crm_config")
    for name in (
        "guest-vm-ocr",
        "guest-vm-ocr-text",
        "reads-definitions-a",
        "reads-definitions-a-text",
    ):
        add_property(update, f"slipway-{name}", "")
    assert len({each.get("id") for each in update.iterfind(".//*")}) == 8
    mirror = add_property(update, "slipway-guest-vm-ocr__1", "")
    assert mirror.get("id") == "slipway-guest-vm-ocr__1-text", "as it is stored"


def test_version_1_stays_readable():
    assert hashlib.sha256(DICTIONARY).hexdigest()[:16] == "854ecd14c1a823d1"
    claim = OwnershipClaim("node1", (hash_definition("lxc.arch = linux64\n"),), sealed=SEALED)
    assert DefinitionCipher().open(KEY, claim) == "lxc.arch = linux64\n"


def test_the_supported_number_of_ordinary_vms_fits():
    largest = max(len(DefinitionCipher().seal("vm-a", vm.xml)) for vm in VMS.values())
    assert largest * limits.MAX_GUESTS < limits.MAX_TOTAL_BYTES


def test_many_guests_take_few_writes_and_the_limit_is_enforced(shared):
    texts = {f"container-{number:04}": TEXT for number in range(limits.MAX_GUESTS + 1)}
    limits.check_guest_limit(shared=shared)
    claims = publish(shared, texts)
    assert shared.commits == 21 and claims.keys() == texts.keys()
    assert query.select_oversized("node2", claims, shared.texts()) == {"container-1000"}
    with pytest.raises(SlipwayError, match="the cluster is full.*1000 guests"):
        limits.check_guest_limit(shared=shared)
    limits.check_guest_limit("container-0001", shared)
    assert publish(shared, {"container-0001": TEXT * 2})["container-0001"].sealed
    del shared.kept["guest-container-0002"]
    assert not query.select_oversized("node2", claims, shared.texts())


def test_the_total_size_is_limited():
    big = "x" * limits.MAX_DEFINITION_BYTES
    fitting = limits.select_fitting({str(number): big for number in range(100)}, {})
    assert len(fitting) == limits.MAX_TOTAL_BYTES // len(big)


def test_a_definition_that_grows_too_large_is_reported_and_outdates_the_copies(shared):
    publish(shared, {KEY: TEXT})
    large = TEXT + random.Random(1).randbytes(limits.MAX_DEFINITION_BYTES).hex()
    claim = publish(shared, {KEY: large})[KEY]
    assert (claim.digests, claim.sealed) == ((hash_definition(large),), "")
    cluster = SimpleNamespace(texts=shared.texts, configuration=Element("cib"))
    (line,) = report.format_definitions_report(report.read_definitions_report("node2", cluster))
    assert "container mail: starts on no other member" in line and "32 KiB" in line


def test_a_copy_that_has_changed_since_the_claim_was_read_stays(shared):
    claim = publish(shared, {KEY: TEXT})[KEY]
    definition_copy_path(KEY).write_text("newer")
    refresh_copy(KEY, claim, hash_definition("older"), DefinitionCipher())
    assert definition_copy_path(KEY).read_text() == "newer"


def test_the_start_hook_refreshes_an_outdated_copy_but_refuses_that_start(shared, monkeypatch):
    """LXC has already read the outdated copy."""
    monkeypatch.setattr(start_guard, "read_membership", lambda: Membership(5, quorate=True))
    monkeypatch.setattr(start_guard, "has_controller_joined", lambda _node: True)
    publish(shared, {KEY: TEXT})
    copy = definition_copy_path(KEY)
    copy.write_text("older")
    with pytest.raises(SlipwayError, match="is stale"):
        start_guard.authorize_start("container", "mail", copy, MemorySnapshot(shared, [KEY]))
    assert copy.read_text() == TEXT and copy.stat().st_mode & 0o777 == 0o600
    start_guard.authorize_start("container", "mail", copy, MemorySnapshot(shared, [KEY]))
