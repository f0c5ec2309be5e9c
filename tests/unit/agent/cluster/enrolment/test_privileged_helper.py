"""A node joins: from its token to its membership, with the real signer and its own key."""

from __future__ import annotations

import datetime
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from socketserver import StreamRequestHandler, UnixStreamServer

import pytest
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster.enrolment import admission, privileged_helper, signer
from agent.cluster.enrolment.privileged_helper import PrivilegedHelper, respond_with_masked_errors
from agent.cluster.enrolment_protocol import (
    AddNodeCommand,
    CheckGuestNamesCommand,
    EnrolCommand,
    EnrolmentMessage,
    EnrolmentResponse,
    QdeviceCertificateCommand,
    RenewCommand,
)
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority, records, token
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.envelope import decrypt_with_key
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.view import MembershipSnapshot
from agent.core.errors import TransientError
from agent.lifecycle.membership.known_secrets import list_known_secrets
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.shared import Memory

NOW = datetime.datetime.now(datetime.UTC)
OWN = CertificateAuthority.create("lab", NOW)
PCSD_TOKEN = "a" * 64


class Signer(StreamRequestHandler):
    """As systemd starts it: one process for each question."""

    def handle(self) -> None:
        made = signer.handle_command(self.rfile.readline(), OWN, NOW)
        self.wfile.write(made.model_dump_json(exclude_none=True).encode() + b"\n")


class Lab:
    """node1 is the only member. off: names that never take part."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.shared = ClusterStateDir(folder / "node1"), Memory()
        self.pcsd = pcsd.Pcsd(folder / "pcsd", node1=("192.0.2.1",))
        self.signer = UnixStreamServer(str(folder / "signer"), Signer)
        self.folder.write(self.folder.authority_secret, OWN.text())
        self.folder.write(self.folder.authority, authority.to_pem(OWN.certificate))
        self.shared.replace("signer-node1", "yes")
        self.off: set[str] = set()
        self.member = PrivilegedHelper(
            self.folder,
            Pcsd(folder / "pcsd"),
            self.shared,
            self.look,
            lock=folder / "lock",
            signer=folder / "signer",
        )

    def look(self) -> MembershipSnapshot:
        online = frozenset(self.pcsd.members) - self.off
        return MembershipSnapshot("node1", True, "node1", online, dict(self.pcsd.members))

    def ask(self, message: EnrolmentMessage) -> EnrolmentResponse:
        return respond_with_masked_errors(self.member.answer, message.model_dump_json().encode())

    def token(self, node: str = "node2", *, replace: bool = False) -> token.JoinToken:
        made = token.issue_token(["192.0.2.1:2226"], "ab" * 32, int(time.time()) + 600, node)
        self.shared.create(f"token-{made.id}", str(made.record(replace=replace)))
        return made


class Node:
    """A machine with a token."""

    def __init__(
        self, made: token.JoinToken, name: str = "node2", address: str = "192.0.2.2"
    ) -> None:
        self.token, self.name, self.address = made, name, address
        self.key = authority.new_key()

    def enrol(self, lab: Lab) -> EnrolmentResponse:
        key = authority.public_pem(self.key.public_key())
        known = {"id": self.token.id, "secret": self.token.secret}
        made = lab.ask(EnrolCommand(node=self.name, addresses=[self.address], key=key, **known))
        self.certificate = made.certificate or ""
        return made

    def ready(self, lab: Lab) -> EnrolmentResponse:
        return lab.ask(
            AddNodeCommand(id=self.token.id, pcsd_token=PCSD_TOKEN, certificate=self.certificate)
        )

    def open(self, sealed: str, folder: Path) -> str:
        (folder / "crt").write_text(self.certificate)
        (folder / "key").write_text(authority.key_pem(self.key))
        return decrypt_with_key(sealed, folder / "crt", folder / "key")


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    monkeypatch.setattr(privileged_helper, "ONLINE_SECONDS", 0)
    made = Lab(tmp_path)
    with pcsd.serving(made.pcsd), pcsd.serving(made.signer):
        yield made


def test_a_node_with_a_token_becomes_a_member(lab: Lab, tmp_path: Path) -> None:
    node = Node(lab.token())
    assert node.enrol(lab).status == 200
    certificate = authority.load_certificate(node.certificate)
    authority.check_signed_by_ca(certificate, OWN.certificate)
    assert authority.node_name(certificate) == "node2"
    assert authority.node_addresses(certificate) == ("192.0.2.2",)
    assert certificate.public_key() == node.key.public_key()
    (issued,) = TrustRecords(lab.shared.texts()).certificates()
    assert (issued.node, issued.serial) == ("node2", certificate.serial_number)
    assert "node2" not in lab.pcsd.members
    answer = node.ready(lab)
    assert answer.status == 200
    assert lab.pcsd.members["node2"] == ("192.0.2.2",)
    assert lab.pcsd.tokens["node2"] == PCSD_TOKEN
    added = lab.pcsd.tasks["cluster.add_nodes"]
    assert added["start"] and added["enable"] and added["no_watchdog_validation"]
    # It can take the first member's place, should that be lost.
    assert answer.authority and node.open(answer.authority, tmp_path) == OWN.text()
    # The token has done its work, and no lock is left.
    assert {name.partition("-")[0] for name in lab.shared.texts()} == {"signer", "issued"}
    assert node.ready(lab).status == 200


def test_only_who_has_a_token_learns_of_guests(lab: Lab) -> None:
    made = lab.token()
    lab.member = replace(
        lab.member, clashes=lambda node, guests: [f"{node}: {name}" for name in guests]
    )
    asked = CheckGuestNamesCommand(
        id=made.id, secret=made.secret, node="node2", guests={"vm-web": "one"}
    )
    assert lab.ask(asked) == EnrolmentResponse(status=409, error="node2: vm-web")
    two = asked.model_copy(update={"guests": {"a": "", "b": ""}})
    assert lab.ask(two).error == "node2: a; node2: b"
    assert lab.ask(asked.model_copy(update={"guests": {}})) == EnrolmentResponse()
    assert lab.ask(asked.model_copy(update={"secret": "x" * 43})) == admission.REFUSED


def test_a_token_is_good_for_one_machine(lab: Lab) -> None:
    first = Node(lab.token())
    second = Node(first.token)
    assert first.enrol(lab).status == 200
    assert second.enrol(lab) == admission.REFUSED
    # The first one may ask again: its answer can have been lost.
    assert first.enrol(lab).status == 200
    second.certificate = first.certificate
    stranger = CertificateAuthority.create("other", NOW)
    made = stranger.sign(second.key.public_key(), "node2", ["192.0.2.2"], NOW)
    second.certificate = authority.to_pem(made)
    assert second.ready(lab).status == 503
    assert set(lab.pcsd.members) == {"node1"}


def test_a_wrong_secret_uses_nothing_up(lab: Lab) -> None:
    node = Node(lab.token())
    wrong = Node(node.token.model_copy(update={"secret": "x" * 43}))
    assert wrong.enrol(lab) == admission.REFUSED
    assert node.enrol(lab).status == 200


def test_a_node_that_does_not_take_part_is_added_again(lab: Lab) -> None:
    node = Node(lab.token())
    node.enrol(lab)
    lab.off.add("node2")
    answer = node.ready(lab)
    assert answer.status == 503 and "is not online yet" in (answer.error or "")
    assert f"used-{node.token.id}" in lab.shared.texts() and "add-lock" not in lab.shared.texts()
    lab.off.clear()
    lab.pcsd.members["node2"] = ("192.0.2.9",)
    lab.off.add("node2")
    assert node.ready(lab).status == 503
    # Removed first, and known to pcs again.
    assert lab.pcsd.members["node2"] == ("192.0.2.2",)
    lab.off.clear()
    assert node.ready(lab).status == 200


def test_what_pcs_says_reaches_the_node(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    node = Node(lab.token())
    node.enrol(lab)
    monkeypatch.setattr(Pcsd, "know_host", lambda *_: None)
    answer = node.ready(lab)
    assert answer.error == "pcs could not add node2: Host 'node2' is not known to pcs"


def test_only_members_get_new_certificates(lab: Lab, tmp_path: Path) -> None:
    node = Node(lab.token())
    node.enrol(lab)
    refused = lab.ask(RenewCommand(certificate=node.certificate))
    assert (refused.status, refused.error) == (403, "node2 is not a member")
    node.ready(lab)
    answer = lab.ask(RenewCommand(certificate=node.certificate))
    new = authority.load_certificate(answer.certificate or "")
    old = authority.load_certificate(node.certificate)
    assert new.public_key() == old.public_key() and new.serial_number != old.serial_number
    assert authority.node_addresses(new) == ("192.0.2.2",)
    assert answer.authority
    assert len(TrustRecords(lab.shared.texts()).certificates()) == 2


def test_the_machine_that_was_replaced_is_no_member_any_more(lab: Lab) -> None:
    old = Node(lab.token())
    old.enrol(lab)
    old.ready(lab)
    lab.off.add("node2")
    new = Node(lab.token(replace=True))
    assert new.enrol(lab).status == 200
    lab.off.clear()
    # Until the new one is there, the old one is the member.
    assert old.ready(lab).status == 200
    lab.pcsd.members.pop("node2")
    assert new.ready(lab).status == 200
    known = TrustRecords(lab.shared.texts())
    serials = [authority.load_certificate(each.certificate).serial_number for each in (old, new)]
    assert [each.serial for each in known.revocations()] == serials[:1]
    assert [each.serial for each in known.certificates()] == serials[1:]
    for asked in (old.ready(lab), lab.ask(RenewCommand(certificate=old.certificate))):
        assert asked == privileged_helper.REPLACED
        assert asked.status == 403 and "another server has replaced" in asked.error
    assert lab.ask(RenewCommand(certificate=new.certificate)).status == 200


def test_a_replacement_that_comes_online_late_still_revokes_its_predecessor(lab: Lab) -> None:
    old = Node(lab.token())
    old.enrol(lab)
    old.ready(lab)
    lab.off.add("node2")
    new = Node(lab.token(replace=True))
    new.enrol(lab)
    assert new.ready(lab).status == 503
    known = TrustRecords(lab.shared.texts())
    serial = authority.load_certificate(old.certificate).serial_number
    assert [each.serial for each in known.revocations()] == [serial]
    assert not known.abandoned(known.enrolment(new.token.id), ["node1", "node2"])


@pytest.mark.parametrize("is_member", [True, False])
def test_what_a_replaced_member_knows_is_listed(lab: Lab, is_member: bool) -> None:
    if is_member:
        old = Node(lab.token())
        old.enrol(lab)
        old.ready(lab)
        lab.off.add("node2")
    lab.shared.replace("signer-node2", "yes")
    new = Node(lab.token(replace=True))
    new.enrol(lab)
    new.ready(lab)
    lab.off.clear()
    assert new.ready(lab).status == 200
    texts = lab.shared.texts()
    assert [x.node for x in list_known_secrets(texts, "")] == ["node2"] * is_member
    assert ("replaced-node2" in texts) == is_member and not TrustRecords(texts).rotation()


def test_three_members_have_the_authoritys_key(lab: Lab) -> None:
    for name in ("node7", "node8"):
        lab.shared.replace(f"signer-{name}", "yes")
    node = Node(lab.token())
    node.enrol(lab)
    assert node.ready(lab).authority is None


def test_a_member_that_does_not_sign_says_who_does(lab: Lab) -> None:
    lab.pcsd.members["node3"] = ("192.0.2.3",)
    lab.shared.delete("signer-node1")
    lab.shared.replace("signer-node3", "yes")
    node = Node(lab.token())
    assert node.enrol(lab).leader == "192.0.2.3:2226"
    assert records.TrustRecords(lab.shared.texts()).enrolments() == {}
    made = OWN.sign(node.key.public_key(), "node3", ["192.0.2.3"], NOW)
    assert lab.ask(RenewCommand(certificate=authority.to_pem(made))).leader == "192.0.2.3:2226"


def test_strangers_learn_nothing_from_errors() -> None:
    def fail(line: bytes) -> EnrolmentResponse:
        raise OSError("/etc/slipway/secret is missing") if line else TransientError("later")

    assert (
        respond_with_masked_errors(fail, b"x").error
        == "the member could not handle the request; see its journal"
    )
    assert respond_with_masked_errors(fail, b"") == EnrolmentResponse(status=503, error="later")


def test_the_signer_takes_keys_of_one_kind() -> None:
    key = authority.public_pem(ec.generate_private_key(ec.SECP384R1()).public_key())
    line = f'{{"command": "sign", "node": "node2", "addresses": ["192.0.2.2"], "key": {key!r}}}'
    with pytest.raises(Exception, match="not a P-256 key"):
        signer.handle_command(line.replace("'", '"').encode(), OWN, NOW)


def test_the_signer_signs_the_list_of_revoked_certificates() -> None:
    line = b'{"command": "revoke", "revoked": [[171, 1]]}'
    made = signer.handle_command(line, OWN, NOW).revocations or ""
    assert authority.revoked_serials(made) == {171}


def test_pcs_is_given_the_certificate_of_the_quorum_device(lab: Lab, monkeypatch) -> None:
    monkeypatch.setattr(
        privileged_helper.qdevice_certificates,
        "provide_certificate",
        lambda which, _: f"of the {which}",
    )
    assert lab.ask(QdeviceCertificateCommand(which="cluster")) == EnrolmentResponse(
        certificate="of the cluster"
    )


def test_a_node_that_is_still_leaving_waits(lab: Lab) -> None:
    lab.shared.replace("parting-node2", "yes")
    told = Node(lab.token()).enrol(lab)
    assert told == EnrolmentResponse(status=503, error="node2 is still leaving the cluster")
