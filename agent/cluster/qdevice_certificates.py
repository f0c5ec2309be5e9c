"""The certificates with which members and the quorum device (corosync-qnetd) authenticate.

The server has its own CA, which signs one certificate for the whole cluster. pcs would fetch both
from the server's pcsd without verifying it. Instead, the administrator supplies them, and each
member answers pcs's requests on its loopback address (agent.cluster.enrolment.application). pcs
then distributes them to all members, including new ones.
"""

from __future__ import annotations

import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Literal

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    PublicFormat,
    load_pem_private_key,
)

from agent.cluster.pacemaker import pcs
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.trust import authority
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.errors import SlipwayError
from agent.core.process import run

# The NSS database of corosync-qdevice-net-certutil, which pcs calls.
DATABASE = Path("/etc/corosync/qdevice/net/nssdb")
CertificateRole = Literal["authority", "cluster"]
NICKNAMES: dict[CertificateRole, str] = {"authority": "QNet CA", "cluster": "Cluster Cert"}
LOOPBACK = "127.0.0.1"
SECONDS = 60
HINT = "create it on the server with the commands in docs/cluster.md, Quorum device"


@dataclass(frozen=True)
class DeviceCredentials:
    """The server's CA certificate, the cluster's certificate and its key, all in PEM."""

    authority: str
    certificate: str
    key: str = field(repr=False)

    def text(self) -> str:
        """Return all three as one PEM text, which is a secret."""
        return self.authority + self.certificate + self.key


def parse_credentials(text: str) -> DeviceCredentials:
    """Parse two certificates and a key in PEM, in any order.

    Raises SlipwayError, which never quotes the key.
    """
    try:
        found = x509.load_pem_x509_certificates(text.encode())
        begin = text.index("-----BEGIN PRIVATE KEY-----")
        key = load_pem_private_key(text[begin:].encode(), password=None)
    except ValueError:
        raise SlipwayError(
            "two certificates and a private key in PEM are needed", hint=HINT
        ) from None
    issuers = [one for one in found if one.subject == one.issuer]
    others = [one for one in found if one.subject != one.issuer]
    if len(issuers) != 1 or len(others) != 1:
        raise SlipwayError("the server's CA certificate or the cluster's certificate is missing")
    (issuer,), (own,) = issuers, others
    try:
        own.verify_directly_issued_by(issuer)
    except (InvalidSignature, ValueError, TypeError):
        raise SlipwayError("the certificate was not issued by the server's CA", hint=HINT) from None
    form = (Encoding.DER, PublicFormat.SubjectPublicKeyInfo)
    if own.public_key().public_bytes(*form) != key.public_key().public_bytes(*form):
        raise SlipwayError("the key does not match the certificate", hint=HINT)
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return DeviceCredentials(authority.to_pem(issuer), authority.to_pem(own), private.decode())


def check_issued_for_cluster(given: DeviceCredentials, cluster: str) -> None:
    """Raise SlipwayError unless the certificate was issued for this cluster name."""
    name = authority.node_name(x509.load_pem_x509_certificate(given.certificate.encode()))
    if name != cluster:
        raise SlipwayError(
            f"the certificate is for {name}, and the cluster is {cluster}", hint=HINT
        )


def redirect_pcs_requests(pcsd: Pcsd, host: str) -> None:
    """Redirect pcs's requests for the server's pcsd to the local enrolment endpoint.

    The member that adds the device or a node needs this. Raises PcsError.
    """
    # The responses are public, but pcs requires a token.
    pcsd.know_host(host, LOOPBACK, pcs.new_token(), ports.ENROLMENT)


def provide_certificate(
    which: CertificateRole, folder: ClusterStateDir, database: Path = DATABASE
) -> str:
    """Return the certificate (PEM) that pcs requests from the server. Raises SlipwayError.

    While the device is being added, the credentials are in `folder`. pcs has just recreated the NSS
    database and expects the cluster's key in it, so the key is imported first. Afterwards, every
    member has the credentials in its own database.
    """
    text = folder.read(folder.quorum_device)
    if text is None:
        argv = ["certutil", "-L", "-d", str(database), "-n", NICKNAMES[which], "-a"]
        return run(argv, timeout=SECONDS).stdout.replace("\r\n", "\n")
    given = parse_credentials(text)
    if which == "authority":
        return given.authority
    _store(given, database)
    return given.certificate


def _store(given: DeviceCredentials, database: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="slipway-") as folder:
        pem, pkcs12 = Path(folder, "cluster.pem"), Path(folder, "cluster.p12")
        pem.touch(mode=0o600)
        pem.write_text(given.certificate + given.key)
        # The password is empty, like those of the database and of the file that pcs distributes.
        export = ["openssl", "pkcs12", "-export", "-name", NICKNAMES["cluster"]]
        run([*export, "-in", pem, "-out", pkcs12, "-passout", "pass:"], timeout=SECONDS)
        run(["pk12util", "-i", pkcs12, "-d", database, "-W", ""], timeout=SECONDS)
