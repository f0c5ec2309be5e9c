"""The worst day: all nodes are gone, and what is left are backups and a key."""

from __future__ import annotations

import shlex
import tarfile
from collections.abc import Iterator
from pathlib import Path
from uuid import UUID

import pytest

from agent.__main__ import make_parser
from agent.backup import disaster_recovery
from agent.backup.model import Retention
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.configuration import change_section
from agent.configuration.backup import export_with_secrets
from agent.configuration.parsing import ConfigurationFile
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.network.firewall.model import FirewallConfig, GuestFirewall
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import template_logins
from agent.node.storage import MOUNTS
from agent.storage import registry
from agent.storage.model import Nfs, Smb
from tests.unit.agent.configuration.samples import make_section, put, share
from tests.unit.agent.own_node import own_folders, stand_in

TEXTS = {
    "guest-vm-web__3": "node1:" + "1" * 64,
    "guest-container-mail__1": "node2:" + "2" * 64,
    "replica-vm-web": "900:node1,node2",
    "schedule-nightly": "7|nas||Mon..Fri 22:30",
}
# Its disk is where other members reach it, as HA wants.
WEB = f"""<domain><devices><disk device='disk'><source file='{MOUNTS}/files/web.qcow2'/></disk>
</devices></domain>"""
PAIR = """<cluster_property_set id="slipway-{0}"><nvpair id="slipway-{0}-text" name="slipway-{0}"
value="{1}"/></cluster_property_set>"""
CIB = """<cib><configuration><crm_config>{}</crm_config><nodes>
<node id="1" uname="node1"><instance_attributes id="n1">
<nvpair id="a" name="slipway-group-prod" value="300"/></instance_attributes></node>
<node id="2" uname="node2"><instance_attributes id="n2">
<nvpair id="b" name="slipway-group-prod" value="200"/></instance_attributes></node></nodes>
<resources><primitive id="slipway-address"><instance_attributes id="a">
<nvpair id="d" name="ip" value="192.0.2.9"/><nvpair id="e" name="cidr_netmask" value="24"/>
</instance_attributes></primitive>
<primitive id="web" class="ocf" type="VirtualDomain"><instance_attributes id="i">
<nvpair id="c" name="config" value="/var/lib/slipway/definitions/vm-web.xml"/>
</instance_attributes></primitive></resources><constraints>
<rsc_location id="l" rsc="web"><rule id="r" score-attribute="slipway-group-prod"/></rsc_location>
</constraints></configuration></cib>"""


@pytest.fixture
def key(tmp_path: Path) -> Iterator[Path]:
    """The administrator's key, on a member whose cluster has guests, storages and schedules."""
    made, certificate = tmp_path / "backup.key", tmp_path / "backup.crt"
    new = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-days", "36500"]
    run([*new, "-subj", "/CN=backups", "-keyout", made, "-out", certificate])
    memory = tmp_path / "node"
    memory.mkdir()
    with own_folders(memory):
        text = "".join(PAIR.format(name, value) for name, value in TEXTS.items())
        stand_in("cibadmin", f"cat <<'END'\n{CIB.format(text)}\nEND")
        disaster_recovery.NODE_CONFIG_PATH.parent.mkdir(exist_ok=True)
        disaster_recovery.NODE_CONFIG_PATH.write_text('fqdn = "node1.example.org"\n')
        template_logins.PATH.write_text("{}")
        registry.save("nas", Nfs(server="192.0.2.9", export="/export"), "")
        registry.save("files", Smb(server="nas", share="x", username="anna"), "top secret")
        disaster_recovery.DEFINITIONS_DIR.mkdir(parents=True)
        (disaster_recovery.DEFINITIONS_DIR / "vm-web.xml").write_text(WEB)
        with pytest.raises(SlipwayError, match="no backup encryption certificate"):
            disaster_recovery.back_up_configuration(tmp_path, Retention(job="", keep=1))
        disaster_recovery.set_backup_encryption_cert(certificate.read_text())
        corosync_conf.PATH.write_text("a cluster")
        yield made


def test_a_key_and_the_backups_say_what_brings_the_cluster_back(key: Path, tmp_path: Path) -> None:
    made = disaster_recovery.back_up_configuration(tmp_path, Retention(job="", keep=2))
    assert b"top secret" not in made.read_bytes()
    folder = tmp_path / "found"
    folder.mkdir()
    plain = tmp_path / "found.tar"
    how = ["-inform", "DER", "-inkey", key, "-in", made, "-out", plain]
    run(["openssl", "cms", "-decrypt", *how])
    with tarfile.open(plain) as archive:
        archive.extractall(folder, filter="data")
    assert (folder / "storages/files.secret").read_text() == "top secret"
    assert (folder / "definitions/vm-web.xml").read_text() == WEB
    assert (folder / "slipway/node.toml").exists()
    assert (folder / "slipway/template-logins.json").exists()
    lines = disaster_recovery.build_recovery_commands(folder, "nas")
    assert lines == (
        "# on every node",
        "slipway storage create smb files --server nas --share x --username anna --no-disks "
        f"--secret-file {folder}/storages/files.secret",
        "slipway storage create nfs nas --server 192.0.2.9 --export /export --no-disks",
        "# on one node",
        "slipway ha enable",
        "slipway cluster address set 192.0.2.9/24",
        "slipway ha group create prod node1=300 node2=200",
        "# on node1",
        "slipway backup restore web --from nas --storage files",
        "slipway replicate create web node2 --every 15m",
        "slipway replicate run web",
        "slipway ha add web --group prod",
        "# on node2",
        "slipway backup restore mail --from nas",
        "slipway backup job create nightly --on 'Mon..Fri 22:30' --to nas",
    )
    for line in (line for line in lines if not line.startswith("#")):
        _, *words = shlex.split(line)
        make_parser(words[0]).parse_args(words)


def test_the_shared_configuration_is_restored_with_its_secrets(key, tmp_path, monkeypatch):
    sections = {name: make_section(name) for name in ("share", "storages", "unused")}
    monkeypatch.setattr("agent.configuration.backup.load_sections", lambda: sections)
    for name in ("share", "storages"):
        change_section(sections[name], put("a", share(password="hunter2")))
    made, folder = (
        disaster_recovery.back_up_configuration(tmp_path, Retention(job="", keep=2)),
        tmp_path / "found",
    )
    folder.mkdir()
    decrypt = f"openssl cms -decrypt -inform DER -inkey {key} -in {made} | tar -x -C {folder}"
    run(["sh", "-c", decrypt])
    path = folder / "configuration.toml"
    restored = ConfigurationFile("", path.read_text()).parse(sections, lambda each: {})
    assert restored == {sections["share"]: {"a": share(password="hunter2")}}
    assert f"slipway config apply {path}" in disaster_recovery.build_recovery_commands(folder, "x")


def test_a_guest_that_drops_all_incoming_traffic_is_not_opened(key, tmp_path, monkeypatch):
    closed = FirewallConfig(guest={"web": GuestFirewall()})
    monkeypatch.setattr("agent.configuration.backup.load_sections", lambda: {"firewall": FIREWALL})
    monkeypatch.setattr("agent.configuration.backup.read_section", lambda _section: closed)
    file = ConfigurationFile("", export_with_secrets(()))
    assert file.parse({"firewall": FIREWALL}, lambda each: each.default) == {FIREWALL: closed}

    # As Slipway 0.4.0 has saved it.
    (tmp_path / "cib.xml").write_text(CIB.format(""))
    path = tmp_path / "configuration.toml"
    path.write_text("[firewall.guest.web]\n[firewall.guest.db]\npolicy-in = 'accept'\n")
    assert disaster_recovery.build_recovery_commands(tmp_path, "nas")[:4] == (
        "# on one node",
        "slipway firewall guest web --policy-in drop",
        "# on one node",
        f"slipway config apply {path}",
    )


def test_as_many_stay_as_were_asked_for(key: Path, tmp_path: Path) -> None:
    made = [
        disaster_recovery.back_up_configuration(tmp_path, Retention(job="", keep=2))
        for _ in range(3)
    ]
    assert [path.exists() for path in made] == [False, True, True]


def test_all_members_encrypt_for_the_same_key(key: Path) -> None:
    text = disaster_recovery.CERTIFICATE.read_text()
    disaster_recovery.CERTIFICATE.unlink()
    shared = Cib()
    assert shared.texts().get("backup-certificate") is None
    told = {"backup-certificate": text.replace("\n", "|")}
    disaster_recovery.sync_encryption_certificate(told)
    assert disaster_recovery.CERTIFICATE.read_text() == text
    with pytest.raises(SlipwayError):
        disaster_recovery.set_backup_encryption_cert("no certificate")


def test_a_private_key_beside_the_certificate_is_not_stored(key: Path) -> None:
    text = disaster_recovery.CERTIFICATE.read_text()
    disaster_recovery.set_backup_encryption_cert(key.read_text() + text)
    assert disaster_recovery.CERTIFICATE.read_text() == text


@pytest.mark.parametrize(
    ("source", "pool"),
    [
        ("type='volume'><source pool='local-zfs' volume='web'/>", "local-zfs"),
        ("type='block'><source dev='/dev/zvol/rpool/data/web'/>", "local-zfs"),
        ("type='block'><source dev='/dev/zvol/tank/web'/>", "fast"),
        ("type='volume'><source pool='fast' volume='web'/>", "fast"),
    ],
)
def test_a_replicated_vm_is_restored_to_zfs(tmp_path: Path, source: str, pool: str) -> None:
    text = "".join(PAIR.format(name, value) for name, value in TEXTS.items())
    files = {
        "cib.xml": CIB.format(text),
        "definitions/vm-web.xml": f"<domain><devices><disk {source}</disk></devices></domain>",
        "slipway/node.toml": """fqdn = "node1.example.org"
storage = { kind = "zfs", dataset = "rpool/data" }
data_pools.fast = { kind = "zfs", dataset = "tank" }
boot = { esps = [], kernel_parameters = [] }""",
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(content)
    restore = f"slipway backup restore web --from nas --storage {pool}"
    assert restore in disaster_recovery.build_recovery_commands(tmp_path, "nas")


def test_a_repository_restores_a_vm_to_ceph(vault, tmp_path: Path) -> None:
    source = "<source protocol='rbd' name='guests/web'><host name='192.0.2.5'/></source>"
    files = {
        "cib.xml": CIB.format("".join(PAIR.format(*each) for each in TEXTS.items())),
        "definitions/vm-web.xml": f"<domain><devices><disk type='network'>{source}</disk></devices>"
        "</domain>",
        "storages/ceph.toml": 'kind = "rbd"\nmonitors = ["192.0.2.5"]\npool = "guests"',
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(content)
    commands = disaster_recovery.build_recovery_commands(tmp_path, "vault")
    assert "slipway backup restore web --from vault --storage ceph" in commands


def test_settings_are_not_written_through_a_link(key: Path, tmp_path: Path) -> None:
    folder, other = tmp_path / "place/cluster/node1", tmp_path / "other"
    folder.mkdir(parents=True)
    (folder / "29000101T000000Z.cms").touch()
    (folder / "29000101T000001Z.partial").symlink_to(other)
    assert (
        disaster_recovery.back_up_configuration(
            tmp_path / "place", Retention(job="", keep=2)
        ).is_file()
        and not other.exists()
    )


def test_a_mirror_is_created_again_and_a_stopped_guest_stays_stopped(tmp_path):
    meta = """<meta_attributes id="m"><nvpair id="t" name="target-role" value="Stopped"/>
    <nvpair id="u" name="migration-threshold" value="3"/></meta_attributes>"""
    cib = CIB.format("".join(PAIR.format(*each) for each in TEXTS.items()))
    (tmp_path / "cib.xml").write_text(cib.replace('"VirtualDomain">', f'"VirtualDomain">{meta}'))
    (tmp_path / "storages").mkdir()
    (tmp_path / "storages/mirror.toml").write_text(
        f"""kind = "drbd"
        volume_group = "mirror"
        number = 0
        hosts = ["node1", "node2"]
        addresses = ["192.0.2.1", "192.0.2.2"]
        partitions = ["{UUID(int=1)}", "{UUID(int=2)}"]
        size_mib = 1024"""
    )
    lines = [x for x in disaster_recovery.build_recovery_commands(tmp_path, "nas") if x[0] != "#"]
    assert "slipway storage create drbd mirror node1:/dev/DISK node2:/dev/DISK" in lines
    assert "slipway ha add web --group prod --stopped --max-restarts 2" in lines
    for _, *words in map(shlex.split, lines):
        make_parser(words[0]).parse_args(words)
