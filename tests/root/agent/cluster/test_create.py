"""The first member: what it makes once, and how it goes on after an interruption."""

from __future__ import annotations

import datetime
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from agent.cluster import create, peer_config, transport, units
from agent.cluster.create import ClusterSpec
from agent.cluster.pacemaker import corosync_conf, pcs
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority, token
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError, TransientError
from tests.unit.agent.cluster import pcsd
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import own_folders

NEW = ClusterSpec("lab", "node1", ("192.0.2.1", "198.51.100.1"))


class Lab:
    """A node with pcsd. started: what was started, in this order; down: Corosync does not start."""

    def __init__(self, path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.shared = ClusterStateDir(path / "folder"), Memory()
        self.pcsd = pcsd.Pcsd(path / "pcsd")
        self.started: list[str] = []
        self.told: list[str] = []
        self.down = False
        monkeypatch.setattr(transport, "start_tunnel_and_pcsd", lambda *_: "token")
        monkeypatch.setattr(
            pcs, "authenticate_local_pcs", lambda name, *_: self.pcsd.tokens.update({name: ""})
        )
        monkeypatch.setattr(pcs, "Pcsd", lambda: Pcsd(path / "pcsd"))
        monkeypatch.setattr(create, "Cib", lambda: self.shared)
        monkeypatch.setattr(create.local_daemons, "start_and_wait", self.start)
        monkeypatch.setattr(create.ha, "enable_ha", lambda *_, expected: self.say(f"ha {expected}"))
        monkeypatch.setattr(peer_config, "refresh_peer_config", lambda _: self.say("members"))
        monkeypatch.setattr(units, "start_units", lambda _, names: self.say(names[-1]))

    def say(self, what: str) -> None:
        self.started.append(what)

    def start(self, *_: object) -> None:
        if self.down:
            raise TransientError("it does not start")

    def create(self, new: ClusterSpec = NEW) -> None:
        create.create_cluster(new, None, self.folder, self.told.append)
        # pcs has written it.
        corosync_conf.PATH.touch()


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    made = Lab(tmp_path, monkeypatch)
    (tmp_path / "node").mkdir()
    with own_folders(tmp_path / "node"), pcsd.serving(made.pcsd):
        yield made


def test_a_cluster_of_one(lab: Lab) -> None:
    lab.create()
    assert lab.pcsd.members == {"node1": ("192.0.2.1", "198.51.100.1")}
    assert "sbd.enable_sbd" not in lab.pcsd.tasks
    assert lab.started == ["members", units.SERVICES[-1]]
    assert len(set(filter(None, lab.told))) == 5
    own = CertificateAuthority.load(lab.folder.authority_secret.read_text())
    certificate = authority.load_certificate(lab.folder.certificate.read_text())
    authority.check_signed_by_ca(certificate, own.certificate)
    known = TrustRecords(lab.shared.texts())
    assert known.signers() == ("node1",)
    shown = authority.load_certificate(lab.folder.serving.read_text())
    issued = {each.serial for each in known.certificates()}
    assert issued == {certificate.serial_number, shown.serial_number}
    assert lab.folder.member.read_text() == "node1"
    assert lab.folder.authority.read_text() == authority.to_pem(own.certificate)
    public = {path.name for path in lab.folder.root.iterdir() if path.stat().st_mode & 0o044}
    assert public == {"authority.crt", "node.crt", "member"}


def test_nothing_is_made_twice(lab: Lab) -> None:
    lab.down = True
    with pytest.raises(TransientError):
        lab.create()
    assert not lab.folder.member.exists()
    secret = lab.folder.authority_secret.read_text()
    corosync_conf.PATH.touch()
    lab.down = False
    # pcs refuses to make a cluster where there is one.
    lab.create()
    assert lab.folder.authority_secret.read_text() == secret
    texts = lab.shared.texts()
    lab.create()
    assert lab.shared.texts() == texts


def test_a_kit_gives_the_authority_and_lets_the_others_in(lab: Lab) -> None:
    own = CertificateAuthority.create("lab", datetime.datetime.now(datetime.UTC))
    others = tuple(
        token.issue_token(["192.0.2.1:2226"], "ab" * 32, 2 * 10**9, n) for n in ("b", "c")
    )
    records = tuple(each.record() for each in others)
    lab.create(ClusterSpec("lab", "node1", ("192.0.2.1",), own.text(), records, ha=True))
    assert lab.folder.authority_secret.read_text() == own.text()
    assert set(TrustRecords(lab.shared.texts()).tokens().values()) == set(records)
    assert lab.started[0] == "ha 3" and len(set(filter(None, lab.told))) == 6
    assert "PRIVATE" not in repr(ClusterSpec("lab", "node1", (), own.text()))
    assert int(lab.pcsd.tasks["sbd.enable_sbd"]["sbd_options"]["SBD_WATCHDOG_TIMEOUT"]) > 0


@pytest.mark.parametrize("wrong", [{"node": "Node1"}, {"links": ("node1",)}])
def test_nothing_is_made_for_what_can_be_no_member(lab: Lab, wrong: dict[str, object]) -> None:
    with pytest.raises(SlipwayError, match="ode1"):
        lab.create(replace(NEW, **wrong))
    assert not lab.folder.root.exists()
