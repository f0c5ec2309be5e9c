"""What a member does by itself when the records change; pcs and TLS are in the laboratory."""

from __future__ import annotations

import datetime
from ipaddress import ip_interface
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec

from agent.cluster import pcsd_token_rotation, reconcile, removal_cleanup, units
from agent.cluster.enrolment_protocol import EnrolmentResponse
from agent.cluster.network import libvirt, links, tunnel
from agent.cluster.pacemaker import corosync_conf, crm_mon
from agent.cluster.pacemaker.crm_mon import PacemakerView
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority, identity, renewal, server_certificate, token
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import PendingEnrolment, TrustRecords, consume_token
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError, TransientError
from agent.node import clock
from tests.root.agent.cluster.daemons import install_pcs_of_member
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import install, own_folders

NOW = datetime.datetime.now(datetime.UTC)
ENDS = int(NOW.timestamp()) + 10**7


class Systemd:
    """Remembers what was started anew, and what was proven to run."""

    def __init__(self) -> None:
        self.restarted: list[str] = []

    def restart(self, name: str) -> None:
        self.restarted.append(name)

    def prove(self, names: tuple[str, ...]) -> None:
        assert set(names) <= set(self.restarted)


class Member:
    """node1, which has the authority's key. meanwhile: what others write while it works."""

    def __init__(self, folder: ClusterStateDir, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder = folder
        self.shared = Memory()
        self.systemd = Systemd()
        self.rotated: list[int] = []
        self.meanwhile: list[dict[str, str]] = []
        own = CertificateAuthority.create("lab", NOW)
        key = authority.new_key()
        folder.write(folder.authority_secret, own.text())
        folder.write(folder.authority, authority.to_pem(own.certificate))
        folder.write(folder.key, authority.key_pem(key))
        self.certify(own, key, NOW)
        folder.write(folder.revoked, "")
        self.shared.replace("signer-node1", "yes")
        monkeypatch.setattr(tunnel, "configure", lambda *_: True)
        self.links_changed = False
        monkeypatch.setattr(libvirt, "link_certificates", lambda *_: self.links_changed)
        monkeypatch.setattr(
            libvirt, "reload_certificates", lambda systemd: systemd.restart(libvirt.SERVICE)
        )
        monkeypatch.setattr(reconcile, "rotate_token", self.rotate)
        monkeypatch.setattr(pcsd_token_rotation, "request_missing_tokens", lambda _: None)

    def certify(
        self, own: CertificateAuthority, key: ec.EllipticCurvePrivateKey, at: datetime.datetime
    ) -> None:
        made = own.sign(key.public_key(), "node1", ["192.0.2.1"], at)
        self.folder.write(self.folder.certificate, authority.to_pem(made))
        server_certificate.renew_server_certificate(self.folder, self.shared)

    def rotate(self, folder: ClusterStateDir, *given: object) -> None:
        number = given[2]
        assert isinstance(number, int)
        self.rotated.append(number)
        folder.write(folder.rotation, str(number))
        for name, text in (self.meanwhile.pop(0) if self.meanwhile else {}).items():
            self.shared.replace(name, text)

    def refresh(self) -> None:
        reconcile.reconcile_credentials(self.folder, self.shared, Pcsd(), self.systemd)

    def refused(self) -> set[int]:
        """The serial numbers that this member's programs refuse."""
        return authority.revoked_serials(self.folder.revoked.read_text())


@pytest.fixture
def member(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Member:
    return Member(ClusterStateDir(tmp_path), monkeypatch)


def test_nothing_to_do(member: Member) -> None:
    member.refresh()
    assert member.systemd.restarted == [] and member.rotated == []


def test_a_replacement_has_the_keys_rotated_after_its_join(member: Member, monkeypatch) -> None:
    monkeypatch.setattr(crm_mon, "read_pacemaker", lambda: None)
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: None)
    for node in ("node1", "node2"):
        member.shared.replace(f"replaced-{node}", "yes")
    member.folder.write(member.folder.member, "node1")
    member.folder.write(member.folder.request, "{}")
    member.refresh()
    assert member.rotated == [] and "rotation-corosync" not in member.shared.texts()
    member.folder.request.unlink()
    member.refresh()
    member.refresh()
    assert member.rotated == [1] and "rotation-corosync" in member.shared.texts()


def test_a_libvirt_with_links_of_an_earlier_version_gets_new_ones(member: Member) -> None:
    member.links_changed = True
    member.refresh()
    assert member.systemd.restarted == [libvirt.SERVICE]


def test_a_revoked_certificate_is_published_and_refused(member: Member) -> None:
    member.shared.replace("revoked-ab", f"1:{ENDS}")
    member.refresh()
    published = TrustRecords(member.shared.texts()).revocation_list()
    assert authority.revoked_serials(published) == {0xAB} == member.refused()
    assert member.systemd.restarted == [tunnel.UNIT, units.ENDPOINT, libvirt.SERVICE]


@pytest.mark.parametrize("right", [True, False])
def test_records_run_out_by_a_clock_that_is_right(
    member: Member, monkeypatch: pytest.MonkeyPatch, right: bool
) -> None:
    """By another one a removed node's certificate would count again."""
    monkeypatch.setattr(clock, "is_clock_trusted", lambda: right)
    monkeypatch.setattr(corosync_conf, "read_corosync_conf", lambda: None)
    member.shared.replace("revoked-ab", f"1:{int(NOW.timestamp()) - 1}")
    member.refresh()
    assert member.refused() == (set() if right else {0xAB})


def test_it_gets_a_certificate_for_its_new_addresses_once_it_has_them(
    member: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    addresses = {"eth0": [ip_interface("192.0.2.1/24")]}
    monkeypatch.setattr(links, "read_local_addresses", lambda: addresses)
    told: list[str] = []
    monkeypatch.setattr(Pcsd, "know_host", lambda _, name, address, token: told.append(address))
    member.folder.write(member.folder.pcsd_token, "token")
    member.shared.replace("links-node1", "192.0.2.9 192.0.2.1")
    with pytest.raises(TransientError, match="does not have its new address 192.0.2.9 yet"):
        member.refresh()
    addresses["eth0"].append(ip_interface("192.0.2.9/24"))
    member.refresh()
    made = authority.load_certificate(member.folder.certificate.read_text())
    assert authority.node_addresses(made) == ("192.0.2.9", "192.0.2.1")
    assert told == ["192.0.2.9"]
    assert not {"links-node1", "tokens-node1"} & member.shared.texts().keys()


def test_what_changes_meanwhile_is_done_too(member: Member) -> None:
    """Another member is removed while this one renews its keys."""
    member.shared.replace("rotation", "1")
    member.meanwhile = [{"rotation": "2", "revoked-cd": f"1:{ENDS}"}]
    member.refresh()
    assert member.rotated == [1, 2]
    assert member.refused() == {0xCD}


def test_it_ends_when_records_change_all_the_time(member: Member) -> None:
    member.shared.replace("rotation", "1")
    member.meanwhile = [{"rotation": str(number)} for number in range(2, 100)]
    with pytest.raises(TransientError, match="keep changing"):
        member.refresh()


def test_the_list_is_in_use_also_where_no_certificate_can_be_had(
    member: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The renewal fails, and what was taken up before counts all the same."""

    def renew(*_: object) -> None:
        raise TransientError("no member that signs certificates is online")

    monkeypatch.setattr(reconcile, "renew_own_certificate", renew)
    own = CertificateAuthority.load(member.folder.authority_secret.read_text())
    key = authority.load_key(member.folder.key.read_text())
    member.certify(own, key, NOW - datetime.timedelta(days=700))
    member.shared.replace("revoked-ab", f"1:{ENDS}")
    with pytest.raises(TransientError, match="no member that signs"):
        member.refresh()
    assert member.refused() == {0xAB}
    assert member.systemd.restarted == [tunnel.UNIT, units.ENDPOINT, libvirt.SERVICE]


def test_a_member_that_signs_renews_itself(member: Member) -> None:
    """Nobody else is there, and its certificate has ended while it was off."""
    own = CertificateAuthority.load(member.folder.authority_secret.read_text())
    key = authority.load_key(member.folder.key.read_text())
    member.certify(own, key, NOW - datetime.timedelta(days=900))
    member.refresh()
    new = authority.load_certificate(member.folder.certificate.read_text())
    assert new.not_valid_after_utc > NOW and new.public_key() == key.public_key()
    assert "tokens-node1" not in member.shared.texts()
    for public in (member.folder.authority, member.folder.certificate):
        assert public.stat().st_mode & 0o777 == 0o644
    shown = authority.load_certificate(member.folder.serving.read_text())
    issued = {each.serial for each in TrustRecords(member.shared.texts()).certificates()}
    assert {new.serial_number, shown.serial_number} <= issued
    assert shown.not_valid_after_utc == new.not_valid_after_utc


def test_one_that_does_not_gets_what_strangers_are_shown(member: Member, tmp_path: Path) -> None:
    """Until then, as while all that sign are of an earlier version, the node's own serves."""
    folder = without_key(member, tmp_path / "node2", ended=False)

    def shown() -> x509.Certificate:
        reconcile.reconcile_credentials(folder, member.shared, Pcsd(), member.systemd)
        return authority.load_certificate(folder.serving.read_text())

    own = identity.read_node_certificate(folder)
    assert shown() == own
    texts = member.shared.texts()
    assert shown() == own and member.shared.texts() == texts
    assert member.systemd.restarted == [units.ENDPOINT]
    member.refresh()
    made = shown()
    assert made.public_key() != own.public_key()
    assert authority.node_addresses(made) == authority.node_addresses(own)
    assert member.systemd.restarted == [units.ENDPOINT] * 2
    assert shown() == made and not [name for name in member.shared.texts() if "serv" in name]
    removal_cleanup.revoke_node_credentials("node2", member.shared)
    revoked = {each.serial for each in TrustRecords(member.shared.texts()).revocations()}
    assert made.serial_number in revoked


@pytest.mark.parametrize(
    ("signers", "signs"), [("", False), ("a", True), ("ab", True), ("abc", False)]
)
def test_the_authoritys_key_is_handed_on_when_few_have_it(
    member: Member, monkeypatch: pytest.MonkeyPatch, signers: str, signs: bool
) -> None:
    """A member that signed was removed."""
    text = member.folder.authority_secret.read_text()
    member.folder.authority_secret.unlink()
    member.shared.delete("signer-node1")
    for name in signers:
        member.shared.replace(f"signer-{name}", "yes")

    def renew(
        folder: ClusterStateDir, _pcsd: object, certificate: x509.Certificate
    ) -> x509.Certificate:
        folder.write(folder.authority_secret, text)
        return certificate

    monkeypatch.setattr(reconcile, "request_renewal", renew)
    member.refresh()
    assert member.folder.authority_secret.exists() == signs
    assert ("node1" in TrustRecords(member.shared.texts()).signers()) == signs


class Signing:
    """The members that sign, from where a new certificate comes. key: one to sign for."""

    def __init__(self, own: CertificateAuthority, key: ec.EllipticCurvePublicKey) -> None:
        self.own, self.key = own, key
        self.asked: list[object] = []

    def __call__(self, addresses: list[str], fingerprint: str, _folder: ClusterStateDir) -> Signing:
        self.asked = [addresses, fingerprint]
        return self

    def ask(self, path: str, _message: object, *, identified: bool) -> EnrolmentResponse:
        assert path == "/v1/renew" and identified
        made = self.own.sign(self.key, "node1", ["192.0.2.1"], NOW)
        return EnrolmentResponse(certificate=authority.to_pem(made))


def test_a_certificate_is_renewed_for_the_same_key_only(
    member: Member, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    own = CertificateAuthority.load(member.folder.authority_secret.read_text())
    old = authority.load_certificate(member.folder.certificate.read_text())
    signing = Signing(own, authority.load_key(member.folder.key.read_text()).public_key())
    monkeypatch.setattr(reconcile, "EnrolmentClient", signing)
    with pcsd.serving(pcsd.Pcsd(tmp_path / "pcsd", node1=("192.0.2.1",))):
        new = reconcile.request_renewal(member.folder, Pcsd(tmp_path / "pcsd"), old)
        assert signing.asked == [["192.0.2.1:2226"], authority.fingerprint(own.certificate)]
        assert authority.to_pem(new) == member.folder.certificate.read_text()
        assert new.serial_number != old.serial_number
        signing.key = authority.new_key().public_key()
        with pytest.raises(SlipwayError, match="for another key"):
            reconcile.request_renewal(member.folder, Pcsd(tmp_path / "pcsd"), old)
    assert authority.to_pem(new) == member.folder.certificate.read_text()


@pytest.mark.parametrize("leader", ["node1", "node2"])
def test_one_member_lets_in_who_was_off(
    member: Member, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, leader: str
) -> None:
    member.shared.replace("rotation-corosync", "yes")
    view = PacemakerView(True, leader, (), (), ())
    monkeypatch.setattr(crm_mon, "read_pacemaker", lambda: view)
    (tmp_path / "own").mkdir()
    with own_folders(tmp_path / "own"):
        install_pcs_of_member()
        member.refresh()
    assert ("rotation-corosync" in member.shared.texts()) is (leader != "node1")


def test_nothing_is_locked_or_distributed_while_a_member_is_off(member, tmp_path, monkeypatch):
    member.shared.replace("rotation-corosync", "yes")
    monkeypatch.setattr(crm_mon, "read_pacemaker", lambda: PacemakerView(True, "node1", (), (), ()))
    monkeypatch.setattr(reconcile, "lock_membership", lambda *_: pytest.fail("it took the lock"))
    (tmp_path / "own").mkdir()
    with own_folders(tmp_path / "own"):
        install("pcs")
        Path("/etc/slipway").mkdir(exist_ok=True)
        Path("/etc/slipway/member-is-off").touch()
        member.refresh()
    assert "rotation-corosync" in member.shared.texts()


def test_a_member_with_the_authoritys_key_says_so(member: Member) -> None:
    member.shared.delete("signer-node1")
    member.refresh()
    assert TrustRecords(member.shared.texts()).signers() == ("node1",)


def test_without_a_certificate_there_is_nothing_to_refresh(member: Member) -> None:
    member.folder.certificate.unlink()
    with pytest.raises(SlipwayError, match="the node has no certificate"):
        member.refresh()


def without_key(member: Member, place: Path, *, ended: bool) -> ClusterStateDir:
    """node2, which does not sign."""
    own = CertificateAuthority.load(member.folder.authority_secret.read_text())
    folder, key = ClusterStateDir(place), authority.new_key()
    at = NOW - datetime.timedelta(days=900 if ended else 0)
    made = own.sign(key.public_key(), "node2", ["192.0.2.2"], at)
    folder.write(folder.key, authority.key_pem(key))
    folder.write(folder.certificate, authority.to_pem(made))
    folder.write(folder.authority, authority.to_pem(own.certificate))
    folder.write(folder.revoked, member.folder.revoked.read_text())
    for node in ("node8", "node9"):
        member.shared.replace(f"signer-{node}", "yes")
    return folder


def is_good(folder: ClusterStateDir, by: x509.Certificate) -> bool:
    made = authority.load_certificate(folder.certificate.read_text())
    authority.check_signed_by_ca(made, by)
    key = authority.load_key(folder.key.read_text())
    return made.not_valid_after_utc > NOW and made.public_key() == key.public_key()


def test_a_certificate_that_has_ended_is_renewed_where_tls_lets_nobody_in(
    member: Member, tmp_path: Path
) -> None:
    folder = without_key(member, tmp_path / "node2", ended=True)
    with pytest.raises(TransientError, match="key will renew it"):
        reconcile.reconcile_credentials(folder, member.shared, Pcsd(), member.systemd)
    member.refresh()
    reconcile.reconcile_credentials(folder, member.shared, Pcsd(), member.systemd)
    assert is_good(folder, authority.load_certificate(member.folder.authority.read_text()))
    assert not [name for name in member.shared.texts() if name.startswith("renew")]


def test_the_last_member_that_signed_is_lost(member: Member, tmp_path: Path) -> None:
    """Another makes a new authority; one that comes back with the old key signs no more."""
    folder = without_key(member, tmp_path / "node2", ended=False)
    member.shared.kept = {"revoked-ab": f"1:{ENDS}", "token-0": "", "signer-node1": "yes"}
    member.refresh()
    made = token.issue_token(["192.0.2.1:2226"], "ab" * 32, ENDS)
    member.shared.create(f"token-{made.id}", str(made.record()))
    consume_token(member.shared, made.id, PendingEnrolment("node3", "a" * 64, ENDS, False))
    renewal.replace_authority("lab", "node2", folder, member.shared)
    known = TrustRecords(member.shared.texts())
    assert known.signers() == ("node2",) and not known.tokens() and not known.enrolments()
    reconcile.reconcile_credentials(folder, member.shared, Pcsd(), member.systemd)
    new = authority.load_certificate(folder.authority.read_text())
    assert is_good(folder, new)
    assert TrustRecords(member.shared.texts()).signers() == ("node2",)
    with pytest.raises(TransientError):
        member.refresh()
    reconcile.reconcile_credentials(folder, member.shared, Pcsd(), member.systemd)
    known = TrustRecords(member.shared.texts())
    assert not renewal.has_current_ca_key(member.folder, known)
    assert authority.is_crl_signed_by(known.revocation_list(), new)
    needed = reconcile.find_pending_credential_updates(
        known, member.folder, identity.read_node_certificate(member.folder), NOW
    )
    assert needed.certificate and not needed.announce


def test_one_that_does_not_sign_asks_in_time_over_tls(
    member: Member, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = without_key(member, tmp_path / "node2", ended=False)
    own = identity.read_node_certificate(folder)
    monkeypatch.setattr(reconcile, "request_renewal", lambda *_: "by a member")
    assert reconcile._renewed(own, folder, member.shared, Pcsd()) == "by a member"
    assert reconcile.apply_revocation_list(folder, member.shared) is False


def test_certificates_that_are_not_valid_yet_are_renewed(member: Member, tmp_path: Path) -> None:
    own = CertificateAuthority.load(member.folder.authority_secret.read_text())
    folders = (member.folder, without_key(member, tmp_path / "node2", ended=False))
    for folder, name in zip(folders, ("node1", "node2"), strict=True):
        key = authority.load_key(folder.key.read_text()).public_key()
        early = own.sign(key, name, ["192.0.2.1"], NOW + datetime.timedelta(hours=8))
        folder.write(folder.certificate, authority.to_pem(early))
    with pytest.raises(TransientError, match="not valid yet"):
        reconcile.reconcile_credentials(folders[1], member.shared, Pcsd(), member.systemd)
    member.refresh()
    reconcile.reconcile_credentials(folders[1], member.shared, Pcsd(), member.systemd)
    for path in (folders[0].certificate, folders[0].serving, folders[1].certificate):
        assert authority.load_certificate(path.read_text()).not_valid_before_utc < NOW


def test_a_member_with_a_slow_clock_gets_no_certificate_after_certificate(
    member: Member, tmp_path: Path
) -> None:
    folder = without_key(member, tmp_path / "node2", ended=False)
    before = member.shared.texts()
    with pytest.raises(TransientError, match="check the clock"):
        renewal.renew_through_cib(folder, member.shared)
    renewal.answer_renewal_requests(member.folder, member.shared)
    assert member.shared.texts() == before
