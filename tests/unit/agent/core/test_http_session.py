"""Which servers the sessions and the TLS contexts trust."""

import hashlib
import socket
import ssl
from pathlib import Path

import pytest
import requests

from agent.core.http_client import HttpError
from agent.core.http_download import ONE_TRY, Downloader
from agent.core.http_session import create_session
from agent.core.tls_client import create_client_context
from tests.unit.agent.guests.templates.server import serving
from tests.unit.installer.answers.servers import make_certificate


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tls")
    make_certificate(folder / "own")
    make_certificate(folder / "other")
    return folder


@pytest.fixture
def server(folder):
    with serving(folder / "own") as files:
        files.content["file"] = b"content"
        yield files


def read_pem(folder, name):
    return Path(folder, f"{name}.crt").read_text()


def is_trusted(server, **options):
    try:
        with create_session(10, **options) as session:
            return session.get(f"{server.address}/file").content == b"content"
    except requests.exceptions.SSLError:
        return False


def test_a_session_trusts_only_what_it_is_told(server, folder):
    assert not is_trusted(server)
    assert is_trusted(server, unverified=True)
    for name in ("own", "other"):
        pem = read_pem(folder, name)
        fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest()
        assert is_trusted(server, ca=f"Büro\n{pem}") == (name == "own")
        assert is_trusted(server, fingerprint=fingerprint) == (name == "own")
    assert not is_trusted(server)


def test_a_private_ca_replaces_all_others(server, folder, monkeypatch):
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(folder / "own.crt"))
    monkeypatch.setenv("SSL_CERT_FILE", str(folder / "own.crt"))
    assert is_trusted(server, use_environment=True)
    for ca in (read_pem(folder, "other"), "ü"):
        assert not is_trusted(server, ca=ca, use_environment=True)


def test_a_context_verifies_the_ca_and_the_name(server, folder):
    def connects(name, **options):
        with socket.create_connection(("127.0.0.1", server.address.rpartition(":")[2])) as plain:
            try:
                create_client_context(**options).wrap_socket(plain, server_hostname=name).close()
            except ssl.SSLCertVerificationError:
                return False
        return True

    assert not connects("localhost")
    assert connects("localhost", ca=folder / "own.crt")
    assert not connects("example.org", ca=read_pem(folder, "own"))
    assert connects("example.org", ca=read_pem(folder, "own"), any_name=True)
    assert not connects("localhost", ca=read_pem(folder, "other"), any_name=True)
    assert connects("example.org", unverified=True)


def test_a_download_uses_its_proxy_and_its_errors_have_no_secrets():
    with serving() as origin, serving() as proxy:
        proxy.content[f"{origin.address}/file"] = b"cached"
        web = Downloader(proxy=proxy.address, patience=ONE_TRY)
        assert web.read(f"{origin.address}/file", 10) == b"cached"
        assert not origin.asked
    url = origin.address.replace("//", "//anna:secret@") + "/file?key=secret"
    try:
        raise HttpError("an earlier error")
    except HttpError:
        with pytest.raises(HttpError, match="Connection refused") as caught:
            Downloader(patience=ONE_TRY).read(url, 10)
    assert "secret" not in str(caught.value)
