"""What 0.1.0 stored opens in this release, complete."""

from __future__ import annotations

import hashlib
import json
import os
import re
import shutil
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from agent.backup import local_guests as own_guests
from agent.backup.job_model import BackupJob
from agent.backup.section import list_own_jobs
from agent.cluster import floating_ip
from agent.cluster.join import joined_node_name, read_pending_join
from agent.cluster.membership_lock import lock_membership
from agent.cluster.pacemaker.cib import SAVED, Cib, extract_records
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.trust import authority, identity
from agent.cluster.trust.records import IssuedCertificate, PendingEnrolment, TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.cluster.trust.token import JoinToken, TokenRecord, is_secret_accepted
from agent.core import process
from agent.core.errors import SlipwayError, TransientError
from agent.core.process import run
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import FIRST_ID
from agent.guest_model.lxc.model import LXC_DIR as CONTAINERS
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guests.templates.store import TemplateStore
from agent.ha import model as ha
from agent.ha.replication import ssh_keys
from agent.lifecycle.first_boot import journal, status, webhook
from agent.lifecycle.first_boot.steps.cluster import ClusterStep
from agent.node import config, hypervisor, second_factor
from agent.node.storage import GuestStorage
from agent.node.systemd import Systemd
from agent.ownership import query as definitions
from agent.ownership.keys import parse_claims
from agent.ownership.replication_records import (
    ReplicationJob,
    ReplicationOutcome,
    parse_replica_nodes,
    parse_replication_jobs,
    parse_replication_outcomes,
)
from agent.storage import registry
from agent.storage.images import POOL_PATH
from agent.storage.model import needs_secret
from image.serve import certificate
from image.serve.load_site import load_site
from image.serve.page import session
from image.serve.preview import preview_answer
from installer.answers import prepared_iso
from installer.answers.load import load_answer
from installer.inventory.model import Inventory
from installer.plan.model import InstallationPlan
from installer.plan.planner import make_plan
from installer.session.draft import draft_from_answer
from tests.places import DATA
from tests.root.stored_formats.comparison import dump, list_changes
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.own_node import install, libvirt, own_folders

SAMPLES = DATA / "released/0.1.0"
SERVER_PASSWORD = "2FPoWZogbBrkZMty"
BACKUPS = SAMPLES / "node1/srv/backups"
KEYS = frozenset(("vm-web", "vm-B_C3_BCro_201", "container-mail"))


def read(name: str) -> Any:
    """The data of a sample, as no code of ours understands them."""
    text = (SAMPLES / name).read_text()
    return tomllib.loads(text) if name.endswith(".toml") else json.loads(text)


@pytest.mark.parametrize("name", ["wide.toml", "small.json", "saved.toml"])
def test_answer_files(name: str) -> None:
    """`saved.toml` is of the console, the others are of people."""
    content = (SAMPLES / "answers" / name).read_bytes()
    loaded = load_answer(content, name, "json" if name.endswith(".json") else "toml")
    assert list_changes(read(f"answers/{name}"), draft_from_answer(loaded.answer)) == []
    inventory = Inventory.model_validate_json((SAMPLES / "inventory.json").read_text())
    assert make_plan(loaded.answer, inventory).actions


def test_kits() -> None:
    small = read("answers/small.json")
    first, second, third = (
        load_answer(json.dumps(small | read(f"kit/{node}.toml")).encode(), node, "json").answer
        for node in ("node1", "node2", "node3")
    )
    assert first.cluster.name == "Lab-1" and first.cluster.authority
    own = authority.CertificateAuthority.load(first.cluster.authority.get_secret_value())
    for name, answer, known in zip(
        ("node2", "node3"), (second, third), first.cluster.tokens, strict=True
    ):
        assert answer.cluster.token
        token = JoinToken.decode(answer.cluster.token.get_secret_value())
        assert token.fingerprint == own.fingerprint and "192.0.2.11:2226" in token.members
        assert is_secret_accepted(TokenRecord.parse(known), token.secret, name, token.expires - 1)


def test_inventory_and_plan() -> None:
    for kind, name in ((Inventory, "inventory.json"), (InstallationPlan, "plan.json")):
        opened = kind.model_validate_json((SAMPLES / name).read_text())
        assert opened.schema_version == 1
        assert list_changes(read(name), dump(opened)) == []


def test_a_prepared_iso() -> None:
    source = prepared_iso.read_embedded_answer_location(SAMPLES / "source.toml")
    assert source.token and source.token.get_secret_value() == "made-up"
    assert (source.url, source.fingerprint) == ("https://install.example.org/answer", "0f" * 32)


def test_a_site_and_what_it_gives_to_machines() -> None:
    loaded = load_site(SAMPLES / "site.toml")
    assert list_changes(read("site.toml"), dump(loaded.site)) == []
    for machine, answer in read("served.json").items():
        rendered, _ = preview_answer(loaded, Path(), machine)
        # Each kit has other tokens.
        answer.get("cluster", {}).pop("tokens", None)
        assert list_changes(answer, json.loads(rendered.shown)) == []


def test_files_of_a_netboot_server(tmp_path: Path) -> None:
    shutil.copytree(SAMPLES / "server", tmp_path, dirs_exist_ok=True)
    sessions, new = session.load_sessions_and_password(tmp_path, None)
    assert new == "" and sessions.right(SERVER_PASSWORD)
    # Computers that are being installed trust no other.
    fingerprint = "87dafffdb2001ec08409f99b139d87798e4bcf5e799d40a5392500a39e713570"
    assert certificate.load_self_signed(tmp_path, "192.0.2.1").fingerprint == fingerprint


@pytest.mark.parametrize("node", ["node1", "node2"])
def test_configuration_of_a_node(node: str) -> None:
    opened = config.load(SAMPLES / node / "etc/slipway/node.toml")
    assert list_changes(read(f"{node}/etc/slipway/node.toml"), dump(opened)) == []


def test_a_node_that_is_joining() -> None:
    state = SAMPLES / "node2/var/lib/slipway"
    folder = ClusterStateDir(state / "cluster")
    request = read_pending_join(folder)
    assert request and joined_node_name(folder) is None
    assert (request.node, request.links) == ("node2", ("2001:db8::12", "203.0.113.12"))
    assert request.token == JoinToken.decode((state / "secrets/join-token").read_text())
    assert request.token.node == "node2" and identity.ensure_node_key(folder)


@pytest.fixture(scope="module")
def node1(tmp_path_factory: pytest.TempPathFactory) -> Iterator[config.NodeConfig]:
    """The first node of a cluster, with all its files where they belong."""
    with own_folders(tmp_path_factory.mktemp("node")), pytest.MonkeyPatch.context() as patch:
        for folder in ("etc", "var", "run"):
            shutil.copytree(SAMPLES / "node1" / folder, f"/{folder}", dirs_exist_ok=True)
        patch.setitem(process.ENVIRONMENT, "CIB_file", str(SAVED))
        yield config.load()


@pytest.mark.usefixtures("node1")
def test_storages() -> None:
    opened = registry.load()
    assert len(opened) == 11
    for name, storage in opened.items():
        assert list_changes(read(f"node1/etc/slipway/storages/{name}.toml"), dump(storage)) == []
        assert needs_secret(storage) is registry.secret_path(name).exists()


@pytest.mark.usefixtures("node1")
def test_journal_and_status() -> None:
    opened = journal.StepJournal(journal.JOURNAL_PATH)
    steps = read("node1/var/lib/slipway/journal.json")["steps"]
    assert list_changes(steps, {name: dump(opened.record(name)) for name in steps}) == []
    assert opened.record("templates").unfinished
    assert (
        list_changes(read("node1/run/slipway/status.json"), dump(status.load(status.STATUS_PATH)))
        == []
    )


def test_secrets_of_the_first_boot(node1: config.NodeConfig) -> None:
    kit, tokens = ClusterStep(node1, Systemd())._kit()
    assert kit and authority.CertificateAuthority.load(kit)
    assert [each.node for each in tokens] == ["node2", "node3"]
    hook = webhook.read_webhook_target(config.WEBHOOK)
    assert hook and hook.url == "https://install.example.org/hooks"
    assert (hook.fingerprint, hook.token.get_secret_value()) == ("0f" * 32, "made-up")


@pytest.mark.usefixtures("node1")
def test_membership() -> None:
    folder = ClusterStateDir()
    assert joined_node_name() == "node1" and read_pending_join() is None
    certificate_ = identity.read_node_certificate(folder)
    assert (
        certificate_ and certificate_.public_key() == identity.ensure_node_key(folder).public_key()
    )
    own = authority.CertificateAuthority.load(folder.authority_secret.read_text())
    authority.check_signed_by_ca(certificate_, own.certificate)
    assert authority.load_certificate(folder.authority.read_text()) == own.certificate
    assert authority.node_addresses(certificate_) == ("192.0.2.11", "203.0.113.11")
    known = TrustRecords(Cib().texts())
    assert folder.revoked.read_text() == known.revocation_list()
    assert folder.rotation.read_text() == str(known.rotation()) == "1"


@pytest.mark.usefixtures("node1")
def test_what_members_know_of_tokens_and_certificates() -> None:
    known = TrustRecords(Cib().texts())
    made = sorted((each.node, each.replace) for each in known.tokens().values())
    assert made == [("*", False), ("node2", False), ("node3", False), ("node3", True)]
    used = {each.node: each for each in known.enrolments().values()}
    assert used == {
        "node2": PendingEnrolment("node2", "5" * 64, used["node2"].expires, replace=False),
        "node3": PendingEnrolment("node3", "6" * 64, used["node3"].expires, replace=True),
    }
    own = identity.read_node_certificate(ClusterStateDir())
    assert own
    ends = int(own.not_valid_after_utc.timestamp())
    assert IssuedCertificate(own.serial_number, "node1", ends) in known.certificates()
    assert sorted(each.node for each in known.certificates()) == ["node1", "node3"]
    revoked = {each.serial for each in known.revocations()}
    assert len(revoked) == 1 and authority.revoked_serials(known.revocation_list()) == revoked
    assert known.signers() == ("node1", "node3")
    # Nobody takes node1 for a machine that another one has replaced.
    key = authority.key_digest(identity.ensure_node_key(ClusterStateDir()).public_key())
    assert not known.replaced("node1", own.serial_number, key)


@pytest.mark.usefixtures("node1")
def test_what_members_know_of_guests() -> None:
    texts = Cib().texts()
    claimed, copies = parse_claims(texts), definitions.read_copy_digests()
    assert claimed.keys() == copies.keys() == KEYS
    for key, claim in claimed.items():
        assert claim.node == "node1" and claim.digests[-1] == copies[key]
    assert len(claimed["container-mail"].digests) == 2 and claimed["vm-web"].generation == 2
    assert parse_replication_jobs(texts) == {
        "vm-web": ReplicationJob(900, ("node1", "node2", "node3")),
        "container-mail": ReplicationJob(60, ("node1", "node3")),
    }
    assert parse_replication_outcomes(texts) == {
        ("vm-web", "node2"): ReplicationOutcome("node1", 1790000000, 123456789),
        ("vm-web", "node3"): ReplicationOutcome(
            "node1", 1790000000, 5, "cannot receive: out of space"
        ),
    }
    assert parse_replica_nodes(texts)["vm-web"] == {"node2", "node3"}
    assert ssh_keys.ensure_local_keys() == texts["ssh-node1"]


@pytest.mark.usefixtures("node1")
def test_a_lock_that_another_member_holds(tmp_path: Path) -> None:
    ends = int(Cib().texts()["add-lock"].rpartition(":")[2])
    with (
        pytest.raises(TransientError),
        lock_membership(Cib(), "node1", lambda: ends - 1, tmp_path / "lock"),
    ):
        pass
    with lock_membership(Cib(), "node1", lambda: ends, tmp_path / "lock"):
        assert Cib().texts()["add-lock"].startswith("node1:")


@pytest.mark.usefixtures("node1")
def test_ha() -> None:
    cib = ElementTree.parse(SAVED).getroot()
    assert ha.parse_ha_groups(cib) == {
        "big": ha.HaGroup(name="big", nodes={"node1": 20, "node3": 10}, restricted=True),
        "prod": ha.HaGroup(name="prod", nodes={"node1": 300, "node2": 200}, restricted=False),
    }
    assert ha.parse_ha_resources(cib) == {
        "container-mail": ha.HaResource("container-mail", "big", "started", False, True),
        "vm-B_C3_BCro_201": ha.HaResource("vm-B_C3_BCro_201", None, "stopped", False, False),
        "vm-web": ha.HaResource("vm-web", "prod", "started", True, True),
    }
    assert definitions.list_ha_guests() == KEYS
    assert str(floating_ip.read_virtual_ip(ClusterSnapshot())) == "192.0.2.10/24"


def test_containers(node1: config.NodeConfig) -> None:
    places: dict[str, GuestStorage] = {
        "db": node1.data_pools["bulk"],
        "log": node1.data_pools["archive"],
        "mail": node1.storage,
    }
    assert containers.list_containers() == tuple(places)
    for name, storage in places.items():
        record = containers.read_metadata(CONTAINERS / name)
        assert record.storage == storage
        assert (record.disk_bytes, record.template) == (8 << 30, "debian/13/amd64")
        settings = lxc.parse_config_values((CONTAINERS / name / "config").read_text())
        assert settings["lxc.rootfs.path"] == (ContainerVolumes(storage)[name].lxc_source,)


@pytest.mark.usefixtures("node1")
def test_templates_schedules_and_second_factors() -> None:
    stored = TemplateStore().entries()
    assert [each.name for each in stored] == ["debian/13/amd64", "debian/trixie/amd64"]
    for each in stored:
        assert hashlib.sha256(each.path.read_bytes()).hexdigest() == each.sha256
    assert list_own_jobs() == {
        "nightly": BackupJob(on="Sat 03:00", to="nas"),
        "web": BackupJob(on="*:0/15", to="/srv/backups", keep=2, guests=("web", "mail")),
    }
    with pytest.raises(SlipwayError, match="root has a second factor"):
        second_factor.enrol_user("root", "node1.example.org")


def test_a_container_comes_back_from_its_backup(
    node1: config.NodeConfig, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    install("btrfs")
    place = node1.data_pools["archive"].path
    place.mkdir(parents=True)

    def read_without_comments():
        files = (CONTAINERS / "log").iterdir()
        return {path.name: re.sub(r"(?m)^#.*\n", "", path.read_text()) for path in files}

    before = read_without_comments()
    shutil.rmtree(CONTAINERS / "log")
    restore_folder("log", BACKUPS, None, "log")
    hostname = place / "container-log/etc/hostname"
    assert hostname.read_text() == "log\n" and hostname.stat().st_uid == FIRST_ID + 42
    assert before == read_without_comments()


def test_a_machine_comes_back_from_its_backup(
    node1: config.NodeConfig, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`vda` was an image, `vdb` a raw disk, as volumes of ZFS are."""
    monkeypatch.setattr(own_guests, "_claims", lambda _cluster: {})
    with libvirt():
        restore_folder("old", BACKUPS, None, "old")
        listed = run(["virsh", "domblklist", "old"]).stdout
    for target in ("vda", "vdb"):
        disk, before = POOL_PATH / f"old-{target}.qcow2", tmp_path / target
        assert str(disk) in listed
        before.write_text(f"made-up {target}\n" * 5000)
        os.truncate(before, 64 << 10)
        run(["qemu-img", "compare", "-f", "qcow2", "-F", "raw", disk, before])


@pytest.mark.usefixtures("node1")
@pytest.mark.parametrize(
    ("path", "load"),
    [
        (config.PATH, config.load),
        (registry.config_path("nas"), registry.load),
        (CONTAINERS / "log/slipway.json", lambda: containers.read_metadata(CONTAINERS / "log")),
    ],
)
def test_a_file_may_name_its_version(path: Path, load: Callable[[], object]) -> None:
    text, before = path.read_text(), load()

    def name(version: int) -> None:
        if path.suffix == ".json":
            path.write_text(json.dumps(json.loads(text) | {"schema_version": version}))
        else:
            path.write_text(f"schema_version = {version}\n{text}")

    name(2)
    with pytest.raises(SlipwayError, match="stored as version 2") as refused:
        load()
    assert refused.value.where == str(path)
    name(1)
    assert load() == before


def test_records_and_backups_of_a_later_version_are_not_misread(tmp_path: Path) -> None:
    assert extract_records({"slipway-schema_version": "1", "slipway-a": "b"}) == {"a": "b"}
    with pytest.raises(SlipwayError, match="stored as version 2"):
        extract_records({"slipway-schema_version": "2"})
    place = shutil.copytree(BACKUPS, tmp_path / "backups")
    (place / "vm/old/20260301T030000Z/schema_version").write_text("2\n")
    with pytest.raises(SlipwayError, match="stored as version 2"):
        print(*restore_folder("old", place, None, "old", dry_run=True).commands, sep="\n")
