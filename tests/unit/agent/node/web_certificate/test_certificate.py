"""`slipway certificate` with uacme and pebble; the cluster tests add the real Cockpit."""

from __future__ import annotations

import errno
import json
import shutil
import socket
import sys
import time
from http.client import HTTPConnection
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.core import operation
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.monitoring.health import certificates as health
from agent.node.web_certificate import acme, cockpit, operations, query
from agent.node.web_certificate.challenge_server import serve_challenges
from agent.node.web_certificate.pem import parse_key_pair
from agent.runtime.dispatch import router
from tests.acme_server import LOOPBACK, acme_server, find_free_ports, make_certificate

DAY = 86400
DNS_HOOK = """\
#!{python}
import json, sys, urllib.request
method, kind, name, _, value = sys.argv[1:]
print(method, kind, name, file=open(sys.argv[0] + ".log", "a"))
body = json.dumps(dict(host=f"_acme-challenge.{{name}}.", value=value)).encode()
direct = urllib.request.build_opener(urllib.request.ProxyHandler({{}}))
direct.open("{api}/" + ("set-txt" if method == "begin" else "clear-txt"), body)
"""
RESTART = ["systemctl reset-failed cockpit*", "systemctl try-restart cockpit.service"]


@pytest.fixture
def node(tmp_path, monkeypatch, capsys):
    """A node's files in a directory; its systemctl commands are only recorded."""
    folder, calls = tmp_path / "cockpit/ws-certs.d", []
    folder.mkdir(parents=True)
    monkeypatch.setattr(cockpit, "FOLDER", folder)
    monkeypatch.setattr(health, "COCKPIT_CERTIFICATE_DIR", folder)
    monkeypatch.setattr(cockpit, "CHECKER", "true")
    monkeypatch.setattr(query, "SETTINGS", tmp_path / "acme.json")
    monkeypatch.setattr(acme, "STATE", tmp_path / "acme")
    monkeypatch.setattr(operations, "LOCK", tmp_path / "lock")
    monkeypatch.setattr(operation, "run", lambda argv, **_: calls.append(" ".join(argv)))
    monkeypatch.setattr(router, "call", lambda function, request, _node: function(request))

    def slipway(*words):
        status = main(["certificate", *map(str, words)])
        return status, "".join(capsys.readouterr())

    def files():
        return {x.name: x.read_bytes() for x in folder.parent.rglob("*") if x.is_file()}

    def show():
        return json.loads(slipway("show", "--json")[1])

    return SimpleNamespace(folder=folder, calls=calls, run=slipway, files=files, show=show)


@pytest.fixture(scope="module")
def pebble(tmp_path_factory):
    if not (shutil.which("pebble") and shutil.which("uacme")):
        pytest.skip("needs pebble and uacme")
    (port,) = find_free_ports(1)
    with acme_server(tmp_path_factory.mktemp("pebble"), port) as server:
        options = ("--directory", server.directory, "--ca", server.ca, "--accept-terms")
        http = (*options, "--http-address", LOOPBACK, "--http-port", port)
        yield SimpleNamespace(options=options, http=http, port=port, server=server)


def install(node, folder, name="site"):
    certificate, key = make_certificate(folder, name)
    assert node.run("install", certificate, "--key", key) == (0, "")
    return node.files()


def test_a_chain_and_key_in_one_file_are_installed_separately(node, tmp_path):
    ca, ca_key = make_certificate(tmp_path, "ca")
    leaf, key = make_certificate(tmp_path, "node1", "-CA", str(ca), "-CAkey", str(ca_key))
    combined = tmp_path / "all.pem"
    combined.write_text(f"Grüße\n{key.read_text()}{leaf.read_text()}{ca.read_text()}")
    status, plan = node.run("install", combined, "--dry-run")
    assert status == 0 and RESTART[-1] in plan and "BEGIN" not in plan
    assert (node.files(), node.calls) == ({}, [])
    assert node.run("install", combined) == (0, "")
    assert node.files() == {
        "50-slipway.cert": leaf.read_bytes() + ca.read_bytes(),
        "50-slipway.key": key.read_bytes(),
    }
    assert (node.folder / "50-slipway.key").stat().st_mode & 0o777 == 0o600
    assert node.calls == RESTART
    assert "node1.example.org, 127.0.0.1\nIssuer:  CN=ca\n" in node.run("show")[1]
    request = operations.InstallRequest(chain=combined.read_text(), key=key.read_text())
    assert "BEGIN" not in operations.install_certificate.describe(request)


def test_bad_files_change_nothing(node, tmp_path):
    before = install(node, tmp_path)
    (new, key), (other, other_key) = (make_certificate(tmp_path, x) for x in ("new", "other"))
    encrypted, unordered, nameless = (tmp_path / x for x in ("encrypted", "unordered", "nameless"))
    run(["openssl", "pkey", "-in", key, "-out", encrypted, "-aes128", "-passout", "pass:secret"])
    run(["openssl", "req", "-x509", "-key", key, "-subj", "/CN=old", "-out", nameless])
    unordered.write_text(new.read_text() + other.read_text())
    for words, reason in (
        ((new, "--key", other_key), "does not belong"),
        ((new, "--key", encrypted), "is encrypted"),
        ((new,), "no valid private key"),
        ((key,), "no valid certificate"),
        ((unordered, "--key", key), "not in order"),
        ((nameless, "--key", key), "no subject alternative name"),
        (("/dev/zero",), "larger than"),
        ((tmp_path / "absent",), "No such file"),
    ):
        status, said = node.run("install", *words)
        assert status == 1 and reason in said
    for days, reason in ((31, "expired on"), (-1, "not valid before")):
        with pytest.raises(SlipwayError, match=reason):
            parse_key_pair(new.read_text(), key.read_text(), time.time() + days * DAY)
    assert (node.files(), node.calls) == (before, RESTART)


def test_a_rejection_by_cockpit_or_a_full_disk_changes_nothing(node, tmp_path, monkeypatch):
    before = install(node, tmp_path)
    certificate, key = make_certificate(tmp_path, "new")
    monkeypatch.setattr(cockpit, "CHECKER", "false")
    assert "Cockpit rejects" in node.run("install", certificate, "--key", key)[1]

    def fail(_descriptor):
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr("os.fsync", fail)
    assert "No space" in node.run("install", certificate, "--key", key)[1]
    assert node.files() == before


def test_other_certificates_are_neither_overridden_nor_deleted(node, tmp_path):
    assert "self-signed" in node.run("show")[1]
    earlier = make_certificate(node.folder, "10-own")
    assert "no certificate was installed" in node.run("remove")[1]
    install(node, tmp_path)
    assert node.run("remove") == (0, "")
    assert node.show()["path"] == str(earlier[0])
    later, key = make_certificate(node.folder, "own")
    assert f"would continue to use {later}" in node.run("install", later, "--key", key)[1]


def test_http_01_obtains_and_renews_a_certificate(node, pebble, tmp_path, monkeypatch):
    assert "not from an ACME server" in node.run("renew")[1]
    assert node.run("acme", "Node1.example.org", *pebble.http) == (0, "")
    assert node.calls == ["systemctl enable --now slipway-acme.timer", *RESTART]
    first = node.show()
    assert first["certificate"]["names"] == ["node1.example.org"]
    assert first["acme_directory"] == pebble.server.directory
    assert health.read_certificates(None, 0)[-1].renews == first["renews"]
    with socket.socket() as probe:
        assert probe.connect_ex((LOOPBACK, pebble.port)) == errno.ECONNREFUSED

    assert "not due" in node.run("renew")[1]
    assert node.show() == first and len(node.calls) == 1 + len(RESTART)
    monkeypatch.setattr(operations, "time", SimpleNamespace(time=lambda: first["renews"] + 1))
    assert node.run("renew") == (0, "")
    assert node.show()["certificate"]["sha256"] != first["certificate"]["sha256"]

    monkeypatch.setattr(operations, "time", time)
    install(node, tmp_path)
    assert "systemctl disable --now slipway-acme.timer" in node.calls
    assert node.show()["renews"] is None
    assert health.read_certificates(None, 0)[-1].renews is None


def test_dns_01_obtains_a_wildcard_certificate(node, pebble, tmp_path):
    hook = tmp_path / "my hook; true"
    hook.write_text(DNS_HOOK.format(python=sys.executable, api=pebble.server.dns_api))
    words = ("acme", "*.example.org", *pebble.options, "--dns-hook", hook)
    for mode, reason in ((0o644, "not an executable"), (0o757, "other users can change")):
        hook.chmod(mode)
        assert reason in node.run(*words)[1]
    hook.chmod(0o700)
    assert node.run(*words, "--email", "admin@example.org") == (0, "")
    assert node.show()["certificate"]["names"] == ["*.example.org"]
    log = hook.with_name(f"{hook.name}.log").read_text()
    assert log == "begin dns-01 example.org\ndone dns-01 example.org\n"

    before = node.files()
    hook.write_text("#!/bin/sh\necho the zone is frozen\nexit 7\n")
    status, said = node.run("renew", "--force")
    assert status == 1 and "the zone is frozen" in said and "status 7" in said
    assert node.files() == before


@pytest.mark.matrix
def test_a_failed_order_keeps_the_certificate(node, pebble, tmp_path):
    before = install(node, tmp_path)
    name, (wrong_port,) = "node2.example.org", find_free_ports(1)
    status, said = node.run("acme", name, *pebble.http, "--http-port", wrong_port)
    assert status == 1 and "issued no certificate" in said and "refused" in said
    untrusted, _ = make_certificate(tmp_path, "untrusted")
    assert "could not be registered" in node.run("acme", name, *pebble.http, "--ca", untrusted)[1]
    with socket.create_server((LOOPBACK, pebble.port)):
        assert "Address already in use" in node.run("acme", name, *pebble.http)[1]
    assert node.files() == before and not query.SETTINGS.exists()


@pytest.mark.parametrize(
    "words, reason",
    [
        ("a.example.org", "--accept-terms"),
        ("*.example.org --accept-terms", "needs the DNS-01"),
        ("private --accept-terms", "an FQDN"),
        ("../a.example.org --accept-terms", "a DNS name"),
        ("a.example.org --accept-terms --dns-hook hook", "an absolute path"),
        ("a.example.org --accept-terms --dns-hook /hook --http-port 81", "cannot be combined"),
        ('a.example.org --accept-terms --email a"@example.org', "email"),
        ("a.example.org --accept-terms --directory http://127.0.0.1:1/", "directory"),
    ],
)
def test_invalid_acme_settings(node, words, reason):
    directory = ("--directory", "https://127.0.0.1:1/")
    status, said = node.run("acme", "--dry-run", *directory, *words.split())
    assert status == 1 and reason in said


def test_the_challenge_server_serves_only_tokens(tmp_path):
    (tmp_path / "tokens").mkdir()
    (tmp_path / "tokens/abc").write_text("abc.print")
    (tmp_path / "other").write_text("private")
    (port,) = find_free_ports(1)
    with serve_challenges(tmp_path / "tokens", LOOPBACK, port):
        for name, expected in (("abc", b"abc.print"), ("absent", b""), ("../other", b"")):
            connection = HTTPConnection(LOOPBACK, port, timeout=30)
            connection.request("GET", f"/.well-known/acme-challenge/{name}")
            with connection.getresponse() as reply:
                assert (reply.status, reply.read()) == (200 if expected else 404, expected)
