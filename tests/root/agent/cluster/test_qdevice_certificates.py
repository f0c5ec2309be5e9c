"""What the quorum device's server signs for the cluster, and what pcs is told of it."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster import qdevice_certificates
from agent.cluster.qdevice_certificates import DATABASE, check_issued_for_cluster, parse_credentials
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import SlipwayError
from agent.core.process import run
from tests.root.agent.cluster.qdevice_samples import (
    AUTHORITY,
    CLUSTER,
    GOOD,
    OWN,
    SERVER,
    certificate,
    private,
)
from tests.unit.agent.own_node import own_folders, stand_in


@pytest.mark.parametrize(
    "text", [GOOD.text(), GOOD.key + GOOD.certificate + GOOD.authority], ids=["own order", "other"]
)
def test_certificates_and_key_in_any_order(text: str) -> None:
    given = parse_credentials(text)
    assert given == GOOD
    check_issued_for_cluster(given, "lab")


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "two certificates and a private key"),
        (AUTHORITY + CLUSTER, "a private key"),
        (GOOD.key, "two certificates"),
        (AUTHORITY + GOOD.key, "is missing"),
        (CLUSTER + GOOD.key, "is missing"),
        (AUTHORITY + CLUSTER + private(SERVER), "does not match the certificate"),
        (
            certificate("QNet CA", OWN, "QNet CA", OWN) + CLUSTER + GOOD.key,
            "not issued by the server",
        ),
    ],
    ids=["nothing", "no key", "only a key", "no cluster", "no authority", "other key", "other CA"],
)
def test_what_does_not_fit_is_named_without_the_key(text: str, said: str) -> None:
    with pytest.raises(SlipwayError, match=said) as caught:
        parse_credentials(text)
    assert "PRIVATE" not in str(caught.value)


def test_a_certificate_for_another_cluster() -> None:
    with pytest.raises(SlipwayError, match="is for lab, and the cluster is rack"):
        check_issued_for_cluster(GOOD, "rack")


def test_the_key_is_not_shown() -> None:
    assert GOOD.key not in repr(GOOD)


def test_pcs_is_told_the_authority_while_the_device_is_added(tmp_path: Path) -> None:
    folder = ClusterStateDir(tmp_path)
    folder.write(folder.quorum_device, GOOD.text())
    assert qdevice_certificates.provide_certificate("authority", folder) == AUTHORITY


def test_the_key_goes_into_the_database_before_its_certificate_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """openssl is real; NSS is in the laboratory (tests/cluster/test_qdevice.py)."""
    imported: list[str] = []

    def fake(argv: list[str | Path], **options: object) -> object:
        if argv[0] != "pk12util":
            return run(argv)
        assert argv[:2] + argv[3:] == ["pk12util", "-i", "-d", DATABASE, "-W", ""]
        assert argv[2].with_suffix(".pem").stat().st_mode & 0o777 == 0o600
        shown = ["openssl", "pkcs12", "-in", argv[2], "-passin", "pass:", "-noenc"]
        imported.append(run(shown).stdout)
        return None

    monkeypatch.setattr(qdevice_certificates, "run", fake)
    folder = ClusterStateDir(tmp_path)
    folder.write(folder.quorum_device, GOOD.text())
    assert qdevice_certificates.provide_certificate("cluster", folder) == CLUSTER
    assert GOOD.key in imported[0] and CLUSTER in imported[0]
    assert "friendlyName: Cluster Cert" in imported[0]


@pytest.mark.parametrize(("which", "name"), [("authority", "QNet CA"), ("cluster", "Cluster Cert")])
def test_afterwards_they_come_from_the_database(tmp_path: Path, which: str, name: str) -> None:
    """NSS ends its lines as mail does."""
    with own_folders(tmp_path):
        stand_in("certutil", "printf '%s\\r\\n' \"$@\"")
        said = qdevice_certificates.provide_certificate(which, ClusterStateDir(), Path("/nssdb"))
    assert said == f"-L\n-d\n/nssdb\n-n\n{name}\n-a\n"
