"""Every layout with every unlock mode, and the answers that are refused."""

from __future__ import annotations

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import export_variable
from agent.node.encryption.names import format_mapping_path
from agent.node.encryption.policy import UNLOCK_MODES
from image.tryout.layouts import LAYOUTS
from installer.answers.problems import AnswerError
from installer.execute.encryption import EncryptionExecutor
from installer.inventory.model import ExistingVolumeGroup
from installer.plan import storage_actions as actions
from installer.plan.formatting import format_installation_plan
from installer.plan.model import InstallationPlan, InstallBootLoader, SealKeys, WriteKeys
from installer.plan.planner import collect_secrets, make_plan
from installer.plan.validation import validate_answer
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.answer_samples import NETWORK
from tests.unit.installer.plan.kit_samples import form, select
from tests.unit.installer.plan.network.machines import nic
from tests.unit.installer.plan.storage.machines import content, disk, machine

KEY = "a recovery key 4711"
# The root's containers, and how many of them it needs.
MEMBERS = {
    **dict.fromkeys(("lvm-ext4", "lvm-xfs", "md-raid1", "data-pools"), "1,1"),
    **{"zfs-raid0": "1,1", "zfs-raid1": "2,1", "zfs-raid10": "4,3"},
    **{"zfs-raidz1": "3,2", "zfs-raidz2": "4,2", "zfs-raidz3": "5,2"},
    **{"btrfs-raid0": "1,1", "btrfs-raid1": "2,1", "btrfs-raid10": "4,3"},
}


def table(mode, *hosts):
    servers = [{"url": f"http://{x}:7500", "thumbprint": "t" * 43} for x in hosts or ["192.0.2.5"]]
    return {"unlock": mode, "recovery-key": KEY} | ({"tang": servers} if "tang" in mode else {})


def answer(encryption, layout="lvm-ext4", **tables):
    setup = LAYOUTS[layout].disk_setup | {"disk-list": list(LAYOUTS[layout].disks)}
    own = {
        "global": MINIMAL["global"] | {"fqdn": "node1.example.org"},
        "network": NETWORK,
        "disk-setup": setup | ({"encryption": encryption} if encryption else {}),
    }
    return load(MINIMAL | own | tables).answer


def plan(wanted, *disks, **found):
    blank = (disk(f"vd{letter}", 64) for letter in "abcde")
    inventory = machine(*(disks or blank))
    return make_plan(wanted, inventory.model_copy(update={"interfaces": (nic(1), nic(2)), **found}))


def list_parameters(made):
    return [x for x in select(made, InstallBootLoader)[0].kernel_parameters if "slipway." in x]


def list_used_devices(action):
    if getattr(action, "filesystem", "") == "vfat":
        return []
    words = (*getattr(action, "devices", ()), *getattr(action, "vdevs", ()))
    words += (action.device,) if isinstance(action, actions.Mount | actions.MakeSwap) else ()
    return [word for word in words if word.startswith("/")]


@pytest.mark.parametrize("mode", UNLOCK_MODES)
@pytest.mark.parametrize("layout", LAYOUTS)
def test_all_storage_is_inside_containers(layout, mode):
    wanted = answer(table(mode), layout)
    made, plain = plan(wanted), plan(answer(None, layout))
    containers = select(made, actions.CreateContainer)
    below = [x for action in plain.actions for x in list_used_devices(action) if "mapper" not in x]
    assert [each.device for each in containers] == list(dict.fromkeys(below))
    assert len({each.uuid for each in containers}) == len(containers)
    opened = set()
    for action in made.actions:
        if isinstance(action, actions.CreateContainer):
            opened.add(format_mapping_path(action.uuid))
        for device in list_used_devices(action):
            assert device in opened or device.startswith("/dev/mapper/slipway-")

    kinds = [action.kind for action in made.actions]
    assert kinds[:3] == ["try-storage", "seal-keys", "wipe-disk"]
    assert kinds.index("mount") < kinds.index(WriteKeys().kind) < kinds.index("install-boot-loader")
    (seal,) = select(made, SealKeys)
    assert seal.policy.unlock == mode and "dm-crypt" in made.actions[0].modules
    assert list_parameters(made)[0] == f"slipway.luks={seal.label},{MEMBERS[layout]}"
    in_root = [each for each in containers if each.label == seal.label]
    assert len(in_root) == int(MEMBERS[layout][0])
    assert all(each.label.startswith(seal.label) for each in containers)

    assert KEY not in made.model_dump_json() + format_installation_plan(made) + repr(wanted)
    assert collect_secrets(wanted)[seal.secret].get_secret_value() == KEY
    assert InstallationPlan.model_validate_json(made.model_dump_json()) == made


@pytest.mark.parametrize("layout", ["lvm-ext4", "md-raid1", "data-pools"])
def test_the_volumes_leave_room_for_the_header(layout):
    def measure(made):
        volumes = select(made, actions.CreateLogicalVolume | actions.CreateThinPool)
        return sum(x.size_kib + 2 * getattr(x, "metadata_kib", 0) for x in volumes)

    groups = 2 if layout == "data-pools" else 1
    encrypted = measure(plan(answer(table("tpm2"), layout)))
    assert measure(plan(answer(None, layout))) - encrypted == groups * 16 * 1024


def test_a_container_has_the_sectors_of_its_disk():
    made = plan(answer(table("tpm2")), disk("vda", logical_sector_bytes=4096))
    assert select(made, actions.CreateContainer)[0].sector_bytes == 4096


@pytest.mark.parametrize(
    ("network", "parameters"),
    [
        (NETWORK, ["nics=52:54:00:00:00:01", "ip=192.0.2.10/24,192.0.2.1"]),
        ({"source": "dhcp", "interface": "eno2"}, ["nics=52:54:00:00:00:02", "ip=dhcp"]),
        (
            NETWORK
            | {
                "interface": "bond0.30",
                "bonds": [
                    {"name": "bond0", "mode": "802.3ad", "lacp-rate": "fast"}
                    | {"interfaces": ["eno2", "eno1"]}
                ],
                "vlans": [{"name": "bond0.30", "id": 30, "interface": "bond0"}],
            },
            [
                *("nics=52:54:00:00:00:02,52:54:00:00:00:01", "bond=mode=802.3ad,lacp_rate=fast"),
                *("vlan=30", "ip=192.0.2.10/24,192.0.2.1"),
            ],
        ),
    ],
)
def test_the_initrd_gets_the_management_network(network, parameters):
    made = plan(answer(table("tang"), network=network))
    assert list_parameters(made)[1:] == [f"slipway.{each}" for each in parameters]
    assert list_parameters(plan(answer(None, network=network))) == []


def test_tang_needs_a_route():
    with pytest.raises(SlipwayError, match="no route to the Tang server"):
        plan(answer(table("tang", "[2001:db8::5]")))


@pytest.mark.parametrize("hosts", [["192.0.2.10"], ["192.0.2.11", "192.0.2.12"], ["127.0.0.1"]])
def test_tang_only_on_members_is_refused(hosts):
    with pytest.raises(SlipwayError, match="cluster's own nodes"):
        validate_answer(answer(table("tpm2-and-tang", *hosts), cluster=form(3)))
    assert validate_answer(answer(table("tang", *hosts, "192.0.2.5"), cluster=form(3))) == ()


@pytest.mark.parametrize(
    ("encryption", "message"),
    [
        ({"unlock": "tpm2"}, "recovery-certificate or recovery-key is needed"),
        ({"unlock": "passphrase"}, "needs recovery-key"),
        (table("tpm2") | {"unlock": "tang"}, "needs a Tang server"),
        (table("tang") | {"unlock": "tpm2"}, "uses no Tang server"),
        (table("tang", "tang.example.org"), "and an IP address"),
        (table("tang", "user:password@192.0.2.5"), "and an IP address"),
        (table("tang", "192.0.2.5", "192.0.2.5"), "listed twice"),
        (table("tpm2") | {"recovery-key": "4711"}, "12 to 256"),
        (table("tpm2") | {"recovery-key": "4711 schlüssel"}, "ASCII"),
        (table("tpm2") | {"recovery-certificate": "-----BEGIN PRIVATE KEY-----"}, "PEM"),
    ],
)
def test_an_invalid_table_is_explained_without_its_secrets(encryption, message):
    with pytest.raises(AnswerError, match=message) as raised:
        answer(encryption)
    assert "4711" not in str(raised.value) and "password" not in str(raised.value)


def test_a_missing_tpm_stops_the_installation_before_any_disk_is_erased():
    wanted = answer(table("tpm2"))
    (seal,) = select(plan(wanted), SealKeys)
    with export_variable("TPM2TOOLS_TCTI", "device:/nonexistent"):
        with pytest.raises(SlipwayError, match="the TPM cannot be used.*no disk was changed"):
            EncryptionExecutor().seal(seal, collect_secrets(wanted))


def test_a_second_attempt_erases_the_volume_group_in_its_open_container():
    used = disk("vda", 64, partitions=("/dev/vda3",), holders=("luks-1", "slipway-root"))
    group = ExistingVolumeGroup(name="slipway", uuid="u", devices=("/dev/mapper/luks-1",))
    made = plan(answer(table("tpm2"), wipe="selected"), used, volume_groups=(group,))
    assert not select(made, actions.RenameOldVolumeGroup)


def test_half_of_an_encrypted_mirror_is_not_erased():
    halves = [
        disk(x, 64, contents=(content(f"/dev/{x}3", "crypto_LUKS", label="slipway-1", uuid=x),))
        for x in ("vda", "vdb")
    ]
    with pytest.raises(SlipwayError, match="also on disks that are not selected: /dev/vdb"):
        plan(answer(None, wipe="selected"), *halves)
