"""What 0.3.0 and 0.4.0 stored opens in this release, complete."""

import hashlib
import json
import shutil
import tomllib
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.access.sign_in.second_factors.model import ACCOUNTS
from agent.api.authentication.model import hash_text
from agent.api.authentication.records import find_token
from agent.api.spellings.operations import RECORDS as SPELLINGS
from agent.backup.repository.restore_tests import SCHEDULED
from agent.bmc.nodes import IDENTITIES
from agent.cluster.forming.grants import GRANTS
from agent.cluster.kit_state import KIT
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration.store import decode_section
from agent.core.process import run
from agent.guests.numbers.model import TABLE
from agent.guests.settings.kept import list_kept
from agent.lifecycle.balancing.automatic import DEPARTURES
from agent.lifecycle.upgrade import releases
from agent.monitoring.alerts import settings as alert_settings
from agent.monitoring.usage.files import read_points
from agent.network.firewall.section import SECTION as FIREWALL
from agent.ownership import bundles, unfinished
from agent.ownership.firmware_sharing import ANNOUNCED
from agent.ownership.keys import CLAIMS, parse_claims
from agent.ownership.sealing import DefinitionCipher
from agent.storage.ceph import model as ceph
from agent.storage.locks.cluster import LOCKS
from image.serve.load_site import load_site
from image.serve.preview import preview_answer
from installer.answers.load import load_answer
from installer.inventory.model import Inventory
from installer.plan.model import InstallationPlan
from installer.plan.planner import make_plan
from installer.session.draft import draft_from_answer
from tests.places import DATA
from tests.root.stored_formats.comparison import dump, list_changes
from tests.unit.agent.backup.vms import IMAGES
from tests.unit.agent.own_node import MS_BIND, install, libvirt, mount, own_folders

SAMPLES = DATA / "released"
RECORDS = (KIT, TABLE, DEPARTURES, ceph.CLUSTER, ceph.SETTINGS)
FAMILIES = (
    ACCOUNTS,
    ANNOUNCED,
    CLAIMS,
    GRANTS,
    IDENTITIES,
    LOCKS,
    SCHEDULED,
    SPELLINGS,
    ceph.NODES,
)


@pytest.fixture(params=["0.3.0", "0.4.0"])
def samples(request):
    return SAMPLES / request.param


@pytest.fixture
def node(samples, tmp_path_factory):
    """The release's standalone node, with all its files where they belong."""
    with own_folders(tmp_path_factory.mktemp("node")):
        install("systemctl")
        for folder in ("/srv", IMAGES):
            mount(str(tmp_path_factory.mktemp("disk")), folder, flags=MS_BIND)
        for folder in ("etc", "srv", "var"):
            shutil.copytree(samples / "node1" / folder, f"/{folder}", dirs_exist_ok=True)
        run(["tar", "--extract", "--file", samples / "node1/sparse.tar.zst", "--directory=/"])
        with libvirt():
            run(["virsh", "pool-create-as", "local", "dir", "--target", IMAGES])
            yield


@pytest.fixture
def slipway(capsys):
    def run_command(line):
        status, printed = main(line.split()), capsys.readouterr()
        assert status == 0, f"{line}: {printed}"
        return printed.out

    return run_command


def read(path):
    return (tomllib.loads if path.suffix == ".toml" else json.loads)(path.read_text())


@pytest.mark.usefixtures("node")
def test_commands_show_what_the_release_showed(samples, slipway):
    shown = read(samples / "outputs.json")
    assert list_changes(shown, {line: json.loads(slipway(line)) for line in shown}) == []
    exported = tomllib.loads(slipway("config export"))
    assert list_changes(read(samples / "export.toml"), exported) == []


@pytest.mark.usefixtures("node")
def test_secrets(samples):
    stored = find_token("root", "ansible")
    assert stored.sha256 == hash_text(read(samples / "token.json")["secret"])
    assert alert_settings.load().webhook == "https://hooks.example.org/alerts"


@pytest.mark.usefixtures("node")
def test_usage_history():
    point = next(x for x in read_points("node", "hour", 1790000400) if x.time == 1790000220)
    assert (point.busy_cores, point.memory, point.read) == (0.5, 1 << 30, 100)


@pytest.mark.parametrize(
    ("target", "notes"), [("vault", "Before the upgrade"), ("/srv/backups", "")]
)
@pytest.mark.usefixtures("node")
def test_backups(slipway, target, notes):
    listed = json.loads(slipway(f"backup list --from {target} --json"))
    assert {x["guest"]: (x["notes"], x["protected"]) for x in listed} == {
        "web": (notes, bool(notes)),
        "mail": ("", False),
    }
    slipway(f"backup restore web --from {target} --as copy")
    run(["qemu-io", "-r", "-c", "read -P 0x5a 0 4k", IMAGES / "copy-vda.qcow2"])


@pytest.mark.usefixtures("node")
def test_a_vm_is_rolled_back_to_its_snapshot(slipway):
    disk = IMAGES / "web-vda.qcow2"
    run(["qemu-io", "-c", "write -P 0x11 0 4k", disk])
    slipway("vm set web --no-protected")
    slipway("vm rollback web before --yes")
    run(["qemu-io", "-r", "-c", "read -P 0x5a 0 4k", disk])


def test_cluster_records(samples):
    stored = read(samples / "cluster/records.json")
    texts = {name: each["text"] for name, each in stored.items()}
    records = (*RECORDS, *(x[key] for x in FAMILIES for key in x.list_keys(texts)))
    opened = {record.name: dump(record.read(texts)) for record in records}
    assert list_changes({name: each["value"] for name, each in stored.items()}, opened) == []
    cipher = DefinitionCipher(samples / "cluster/authkey")
    definition = cipher.open("vm-web", parse_claims(texts)["vm-web"])
    assert definition == (samples / "cluster/vm-web.xml").read_text()


def test_firmware_state(samples, tmp_path, monkeypatch):
    monkeypatch.setattr(bundles, "COPIES", shutil.copytree(samples / "cluster", tmp_path / "c"))
    (bundle,) = bundles.list_bundles()["vm-web"]
    assert (bundle.node, bundle.version) == ("node1", (1790000000000, 3))
    assert bundle.read() == {"uefi-variables": b"made-up"}


def test_answer_file_inventory_and_plan(samples):
    path = samples / "answers/saved.json"
    answer = load_answer(path.read_bytes(), path.name, "json").answer
    assert list_changes(read(path), draft_from_answer(answer)) == []
    inventory = Inventory.model_validate_json((samples / "inventory.json").read_text())
    assert list_changes(read(samples / "inventory.json"), dump(inventory)) == []
    plan = InstallationPlan.model_validate_json((samples / "plan.json").read_text())
    assert list_changes(read(samples / "plan.json"), dump(plan)) == []
    assert make_plan(answer, inventory).actions


@pytest.mark.parametrize("name", ["node1", "node2", "node3"])
def test_a_kit(samples, name):
    kit = read(samples / f"kit/{name}.toml")
    whole = read(samples / "answers/saved.json") | kit
    whole["global"]["fqdn"] = f"{name}.example.org"
    answer = load_answer(json.dumps(whole).encode(), name, "json").answer
    assert list_changes(kit, draft_from_answer(answer)) == []


def test_a_site_file(samples, tmp_path):
    folder = shutil.copytree(samples / "site", tmp_path / "site")
    for path in folder.iterdir():
        path.chmod(0o600)
    rendered, _ = preview_answer(load_site(folder / "site.toml"), Path(), "db1")
    assert list_changes(read(folder / "served.json")["db1"], json.loads(rendered.shown)) == []


def test_a_section_with_a_record_for_each_guest():
    firewall = decode_section(FIREWALL, read(SAMPLES / "0.4.0/cluster/large-section.json"))
    assert {name: guest.rule[0].comment for name, guest in firewall.guest.items()} == {
        f"web{number}": hashlib.sha512(bytes([number])).hexdigest() for number in range(28)
    }


def test_notes_and_kept_settings(tmp_path):
    with own_folders(tmp_path):
        shutil.copytree(SAMPLES / "0.4.0/node1/var", "/var", dirs_exist_ok=True)
        shutil.copytree(SAMPLES / "0.4.0/unfinished", unfinished.FOLDER)
        (note,), (kept,) = unfinished.list_notes(), list_kept(ClusterSnapshot())
    assert list_changes(read(SAMPLES / "0.4.0/unfinished/0a1b.json"), dump(note)) == []
    assert kept.settings == {"firewall": {"policy-out": "drop"}}


def test_a_release_index():
    (release,) = releases._parse((SAMPLES / "0.4.0/releases.json").read_bytes())
    assert (release.name, release.build) == ("0.4.0-5008f661", 5398442732)
