"""Names of guests, and what the CIB says of them."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from agent.cluster.paths import COPIES
from agent.cluster.previous_release import csync2
from agent.core.errors import SlipwayError
from agent.ownership import query, report
from agent.ownership.keys import (
    CLAIMS,
    GuestKind,
    OwnershipClaim,
    check_name,
    definition_copy_path,
    format_guest_key,
    hash_definition,
    make_guest_key,
    parse_claims,
    parse_guest_key,
)
from agent.ownership.plan import DefinitionsState
from installer.plan.storage.btrfs import GUESTS_DIR

NAMES = st.text(st.characters(exclude_categories=["Cs"], exclude_characters="/\0"), min_size=1)


@given(st.sampled_from(["vm", "container"]), NAMES)
def test_every_name_has_a_key_of_its_own(kind: GuestKind, name: str) -> None:
    made = make_guest_key(kind, name)
    assert parse_guest_key(made) == (kind, name)
    # It is an XML ID and a file name, and splits from its generation.
    assert re.fullmatch(r"[A-Za-z][A-Za-z0-9._-]*", made) and "__" not in made
    claim = OwnershipClaim("node1", (hash_definition(name),), 7)
    assert parse_claims({f"guest-{made}__7": str(claim)}) == {made: claim}
    assert parse_claims({f"guest-{made}": CLAIMS.codec.format(claim)}) == {made: claim}


def test_common_names_stay_readable() -> None:
    assert make_guest_key("vm", "web-1.example") == "vm-web-1.example"
    assert make_guest_key("vm", "my web") == "vm-my_20web"
    assert format_guest_key("container-mail") == "container mail"
    assert definition_copy_path("container-mail", Path("/x")) == Path("/x/container-mail.conf")


def test_the_highest_generation_counts_and_damaged_texts_do_not() -> None:
    one, two = OwnershipClaim("node1", ("1" * 64,), 9), OwnershipClaim(
        "node2", ("2" * 64, "3" * 64), 10
    )
    texts = {f"guest-vm-web__{each.generation}": str(each) for each in (two, one)}
    texts |= {"guest-vm-web__11": "rubbish", "guest-vm-mail": str(one), "rotation": "3"}
    assert parse_claims(texts) == {"vm-web": two} and parse_claims(texts)["vm-web"].generation == 10


DOMAIN = "<domain type='kvm'><name>web</name><uuid>{}</uuid><memory>{}</memory></domain>"


def test_the_same_machine_is_known_by_its_uuid() -> None:
    assert query.is_same_vm(DOMAIN.format("a", 1), DOMAIN.format("a", 2))
    assert not query.is_same_vm(DOMAIN.format("a", 1), DOMAIN.format("b", 1))
    assert query.is_same_vm("lxc.uts.name = a", "lxc.uts.name = a")
    assert not query.is_same_vm("lxc.uts.name = a", "lxc.uts.name = b")


def test_definitions_copies_and_what_starts_with_the_node(tmp_path: Path) -> None:
    libvirt, lxc, copies = (tmp_path / name for name in ("qemu", "lxc", "copies"))
    for folder in (libvirt / "networks", libvirt / "autostart", lxc / "mail", copies):
        folder.mkdir(parents=True)
    (libvirt / "my web.xml").write_text("machine")
    (libvirt / "networks/default.xml").write_text("network")
    (libvirt / "autostart/my web.xml").symlink_to("../my web.xml")
    (lxc / "mail/config").write_text("lxc.uts.name = mail\nlxc.start.auto = 1\n")
    (copies / "vm-db.v2.xml").write_text("copy")
    (copies / ".vm-db.v2.xml.new").write_text("half")
    found = query.read_local_definitions(libvirt, lxc)
    assert found.keys() == {"vm-my_20web", "container-mail"}
    assert found["vm-my_20web"] == "machine"
    assert query.read_copy_digests(copies) == {"vm-db.v2": hash_definition("copy")}
    assert query.list_autostart_guests(libvirt, lxc) == found.keys()


def test_copies_lie_apart_from_disks() -> None:
    """Copies are for root only; QEMU has to reach the disks of a node on btrfs."""
    assert COPIES != Path(GUESTS_DIR) and Path(GUESTS_DIR) not in COPIES.parents


def test_csync2_sends_to_real_names_and_receives_from_names_behind_the_tunnel() -> None:
    texts = csync2.render_configurations(["node2", "node1"], "node1")
    sending, receiving = texts.values()
    assert "    host node1.tunnel;\n    host node2;\n" in sending
    assert "    host node1.tunnel;\n    host node2.tunnel;\n" in receiving
    assert "nossl * *;" in sending and "include /var/lib/slipway/definitions;" in sending


def test_csync2_has_a_key_that_follows_corosyncs() -> None:
    assert csync2.derive_key(b"one") != csync2.derive_key(b"two")
    assert len(csync2.derive_key(b"one")) == 64 and "one" not in csync2.derive_key(b"one")


@pytest.mark.parametrize(
    ("state", "said"),
    [
        (DefinitionsState("node2", frozenset(), frozenset()), "vm web: the copy here is stale"),
        (
            DefinitionsState("node2", frozenset(["node1"]), frozenset(), {"vm-web": ""}),
            "another member",
        ),
        (DefinitionsState("node1", frozenset(), frozenset()), "is not defined here"),
    ],
)
def test_what_a_person_is_told(state: DefinitionsState, said: str) -> None:
    state = replace(state, claims={"vm-web": OwnershipClaim("node1", ("1" * 64,))})
    found = report.build_definitions_report(state)
    assert found.known == 1
    assert any(said in line for line in report.format_definitions_report(found))


@pytest.mark.parametrize("name", ["", "../etc", "-a", "a b", "a/b", "a%i"])
def test_names_that_cannot_be_folders(name: str) -> None:
    with pytest.raises(SlipwayError, match="neither backed up nor replicated"):
        check_name(name)
