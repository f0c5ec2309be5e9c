"""A live migration's options, and the certificates that QEMU uses for it."""

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.trust import authority
from agent.core.caller import Role, acting_as, current_caller
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.wait import Backoff
from agent.guests.vm.migration import certificates, channel, site_tls, target
from agent.guests.vm.migration.channel import Channel, adapt_options, prepare_channel
from agent.guests.vm.migration.plan import compute_migration_timeout, plan_migration
from agent.guests.vm.migration.site_tls import SiteCertificates
from agent.guests.vm.migration.target import TrustReply, TrustRequest, exchange_certificates
from agent.ha.transfers.model import Route
from agent.runtime.dispatch.client import ServiceUnreachable
from tests.unit.agent.guests.vm.migration.samples import BOTH, HERE, READY, WEB
from tests.unit.agent.own_node import own_folders

TLS = "--tls --tls-destination=node2 --parallel"


def make_ca(age=timedelta()):
    created = authority.CertificateAuthority.create("peer", datetime.now(UTC) - age)
    return authority.to_pem(created.certificate)


@pytest.fixture
def node(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "QEMU_GROUP", "root")
    with own_folders(tmp_path):
        yield


def plan(moving, chosen):
    return str(plan_migration(moving, "node2", HERE, replace(READY, channel=chosen)).begin[-1])


def test_the_plan_follows_the_channel():
    assert f"vdb {TLS} --migrateuri tcp://node2 " in plan(BOTH, Channel(uses_tls=True))
    dedicated = Channel(Route("2001:db8::2", 80), uses_tls=True)
    options = f"{TLS} '--migrateuri=tcp://[2001:db8::2]' --bandwidth=80 --persistent"
    assert f"--unsafe {options}" in plan(WEB, dedicated)
    assert f"vdb {options}" in plan(BOTH, dedicated)
    assert "--tunnelled --bandwidth=5 " in plan(WEB, Channel(Route(bandwidth_mib=5)))


@pytest.mark.parametrize(("limit", "share"), [(90, 30), (2, 1)])
def test_the_disks_share_the_limit(limit, share):
    options = adapt_options(("--migrate-disks", "vda,vdb,vdc"), "node2", Channel(Route("", limit)))
    assert options[-1] == f"--bandwidth={share}"


def test_a_sites_own_options_are_not_repeated():
    options = ("--bandwidth", "9", "--migrateuri=tcp://%n-fast")
    assert adapt_options(options, "node2", Channel(Route("192.0.2.2", 80))) == options


def test_a_low_limit_extends_the_timeout():
    assert compute_migration_timeout(BOTH, Route("", 1)) == 3600 + 2048
    assert compute_migration_timeout(BOTH, Route("", 500)) == compute_migration_timeout(BOTH)


@pytest.mark.usefixtures("node")
def test_qemu_accepts_the_files_with_many_members():
    own, members = certificates.ensure_identity("node1"), [f"node{x}" for x in range(2, 33)]
    assert "PRIVATE" not in own and certificates.ensure_identity("node1") == own
    assert certificates.IDENTITY.stat().st_mode & 0o007 == 0
    certificates.trust_member("node2", make_ca(timedelta(days=4000)), members)
    for member in members[1:]:
        certificates.trust_member(member, make_ca(), members)
    assert certificates.TRUSTED.read_text().count("BEGIN") == 31
    for endpoint in ("server", "client"):
        credentials = f"tls-creds-x509,id=tls,dir=/etc/pki/qemu,endpoint={endpoint}"
        run(["qemu-img", "info", "--object", credentials, "/dev/null"])
    certificates.trust_member("node3", ca := make_ca(), ["node3"])
    assert certificates.TRUSTED.read_text() == own + ca
    with pytest.raises(SlipwayError, match="cannot be read"):
        certificates.trust_member("node3", "text", ["node3"])


@pytest.mark.usefixtures("node")
def test_an_old_certificate_is_renewed():
    certificates._create_identity("node1", datetime.now(UTC) - timedelta(days=700))
    before = certificates.IDENTITY.read_text()
    assert certificates.ensure_identity("node1") not in before
    assert not site_tls.has_site_settings()


@pytest.mark.usefixtures("node")
def test_a_local_caller_cannot_add_a_ca():
    with pytest.raises(SlipwayError, match="only another member"):
        exchange_certificates(TrustRequest(ca=make_ca()))


@pytest.fixture
def cluster(node, monkeypatch):
    """Return the target's replies, and the warnings."""
    replies, warnings = [], []

    def call(*_arguments):
        assert current_caller().role >= Role.ADMINISTRATOR
        if reply := replies and replies.pop(0):
            return reply
        raise ServiceUnreachable("the service of node2 does not respond")

    monkeypatch.setattr(channel.router, "call", call)
    monkeypatch.setattr(channel, "local_node_name", lambda: "node1")
    monkeypatch.setattr(channel, "find_route", lambda *_: Route("192.0.2.2"))
    monkeypatch.setattr(channel, "warn", warnings.append)
    monkeypatch.setattr(channel, "SERVICE_RETRIES", Backoff(first=0, longest=0, total=0.01))
    return replies, warnings


def test_a_silent_member_never_gets_clear_text(cluster, monkeypatch):
    replies, warnings = cluster
    with pytest.raises(ServiceUnreachable):
        prepare_channel("node2", ClusterSnapshot(), tunnelled=False)
    monkeypatch.setattr(channel, "SERVICE_RETRIES", Backoff(first=0, longest=0, total=60))
    replies += [None, TrustReply(encrypts=True, ca=make_ca())]
    assert prepare_channel("node2", ClusterSnapshot(), tunnelled=False).uses_tls and not warnings


def test_a_target_with_its_own_tls_settings_gets_only_the_tunnel(cluster):
    replies, warnings = cluster
    replies += [TrustReply(encrypts=False)] * 2
    with pytest.raises(SlipwayError, match="cannot be encrypted.*node2 has its own"):
        prepare_channel("node2", ClusterSnapshot(), tunnelled=False)
    assert prepare_channel("node2", ClusterSnapshot(), tunnelled=True) == Channel()
    assert "first cluster link" in warnings.pop()


def test_a_dry_run_creates_no_key(cluster):
    cluster[0].append(TrustReply(encrypts=True))
    assert prepare_channel("node2", ClusterSnapshot(), tunnelled=False, dry_run=True).uses_tls
    assert not certificates.FOLDER.exists()


@pytest.mark.parametrize(
    "path", ["/etc/pki/qemu/ca-cert.pem", "/etc/pki/libvirt-migrate/a", "/etc/libvirt/qemu.conf"]
)
def test_a_sites_own_certificates_are_left_alone(cluster, path):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text('migrate_tls_x509_cert_dir = "/srv/pki"\n')
    cluster[0].append(SiteCertificates())
    with pytest.raises(SlipwayError, match="node1 has its own TLS settings"):
        prepare_channel("node2", ClusterSnapshot(), tunnelled=False)
    assert not certificates.IDENTITY.exists()


def install_site_certificates(name, signer, trusted):
    """Return what a migration's source learns about them."""
    key, folder = authority.new_key(), site_tls.PREFERRED_FOLDER
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "ca-cert.pem").write_text(authority.to_pem(trusted.certificate))
    certificate = authority.to_pem(signer.sign(key.public_key(), name, (), datetime.now(UTC)))
    for file in certificates.IDENTITY_LINKS:
        (folder / file).write_text(certificate + authority.key_pem(key))
    return target.read_site_certificates(None)


def test_a_sites_own_certificates_are_used_if_both_nodes_accept_them(cluster):
    site, other = (authority.CertificateAuthority.create(x, datetime.now(UTC)) for x in "ab")
    cases = ("node2", site, site), ("node3", site, site), ("node2", other, site)
    cases += (("node2", site, other),)
    cluster[0].extend(install_site_certificates(*case) for case in cases)
    assert "PRIVATE" not in install_site_certificates("node1", site, site).model_dump_json()
    assert prepare_channel("node2", ClusterSnapshot(), tunnelled=False).uses_tls
    for role in ("server", "server", "client"):
        with pytest.raises(SlipwayError, match=f"no {role} certificate"):
            channel.check_encryption("node2")


@pytest.mark.usefixtures("node")
@pytest.mark.parametrize(
    "line",
    [
        "default_tls_x509_verify = 0 # off",
        'group = "kvm"',
        "migrate_tls_x509_verify = 0\nmigrate_tls_x509_verify = 1",
    ],
)
def test_a_target_refuses_a_source_that_would_go_without_mutual_tls(monkeypatch, line):
    monkeypatch.setattr(target.corosync_conf, "read_corosync_conf", object)
    site_tls.QEMU_CONF.parent.mkdir(parents=True, exist_ok=True)
    site_tls.QEMU_CONF.write_text(f"#migrate_tls_x509_verify = 1\n{line}\n")
    with acting_as(replace(current_caller(), origin="node2")):
        with pytest.raises(SlipwayError, match="cannot be encrypted"):
            exchange_certificates(TrustRequest(dry_run=True))
