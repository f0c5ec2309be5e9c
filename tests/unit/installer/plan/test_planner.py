"""What the plan says beside disks and network: accounts, secrets, the boot loader, refusals."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from agent.core.errors import SlipwayError
from agent.node.config import WEBHOOK
from installer.core.medium import NODE_IMAGE, ZFS_IMAGE
from installer.inventory.model import ExistingVolumeGroup
from installer.plan.formatting import format_installation_plan
from installer.plan.install_marker import derive_installation_id
from installer.plan.keyboard import XKB_OVERRIDES
from installer.plan.model import (
    AddUser,
    InstallBootLoader,
    SetPassword,
    UnpackImage,
    WriteFirstBootProgram,
    WriteSecret,
)
from installer.plan.planner import collect_secrets
from tests.credentials import HASH, SSH_KEY
from tests.unit.installer.answers.files import MINIMAL, REMOVED, changed, load
from tests.unit.installer.plan.plan_samples import plan
from tests.unit.installer.plan.storage.machines import machine


def test_the_password_of_root_as_it_was_given() -> None:
    hashed = changed("global.root-password", REMOVED)
    hashed["global"]["root-password-hashed"] = HASH
    for data, secret, is_hashed in ((MINIMAL, "correct horse", False), (hashed, HASH, True)):
        (action,) = (x for x in plan(data).actions if isinstance(x, SetPassword))
        assert (action.user, action.hashed) == ("root", is_hashed)
        known = collect_secrets(load(data).answer)
        assert known[action.secret].get_secret_value() == secret


@pytest.mark.parametrize("fingerprint", [{}, {"cert-fingerprint": "ab" * 32}])
def test_the_agent_gets_the_webhook(fingerprint: dict[str, str]) -> None:
    data = MINIMAL | {"webhook": {"url": "https://192.0.2.1/", "token": "abc", **fingerprint}}
    made = plan(data)
    (action,) = (x for x in made.actions if isinstance(x, WriteSecret))
    assert action.path == str(WEBHOOK)
    told = json.loads(collect_secrets(load(data).answer)[action.secret].get_secret_value())
    wanted = fingerprint.get("cert-fingerprint", "")
    assert told == {"url": "https://192.0.2.1/", "fingerprint": wanted, "token": "abc"}
    assert '"abc"' not in made.model_dump_json()


@pytest.mark.parametrize("firmware", ["bios", "uefi"])
def test_each_disk_of_a_mirror_starts_the_node(firmware: str) -> None:
    data = changed("disk-setup.lvm", {"raid": "raid1"})
    data["disk-setup"]["disk-list"] = ["sda", "sdb"]
    made = plan(data, firmware, consoles=("console=ttyS0",))
    loaders = [action for action in made.actions if isinstance(action, InstallBootLoader)]
    assert [(x.disk, x.esp, x.esp_number) for x in loaders] == [
        ("/dev/sda", "/dev/sda2", 2),
        ("/dev/sdb", "/dev/sdb2", 2),
    ]
    assert {(x.bios, x.firmware_entry) for x in loaders} == {(True, firmware == "uefi")}
    assert {x.kernel_parameters[-2:] for x in loaders} == {("ro", "console=ttyS0")}
    assert loaders[0].esp_uuid != loaders[1].esp_uuid


@pytest.mark.parametrize("filesystem", ["ext4", "zfs"])
def test_only_a_node_with_a_pool_gets_zfs(filesystem: str) -> None:
    data = changed("disk-setup.filesystem", filesystem)
    data["disk-setup"] |= {"zfs": {"raid": "raid0"}} if filesystem == "zfs" else {}
    images = [action.image for action in plan(data).actions if isinstance(action, UnpackImage)]
    assert images[0] == NODE_IMAGE
    assert (ZFS_IMAGE in images) == (filesystem == "zfs")


def test_what_the_answer_wants_of_the_start_and_the_end() -> None:
    data = changed("system.kernel-parameters", ["iommu=pt"])
    data["global"]["reboot-mode"] = "power-off"
    made = plan(data)
    (loader,) = (action for action in made.actions if isinstance(action, InstallBootLoader))
    assert loader.kernel_parameters[-1] == "iommu=pt"
    assert made.reboot == "power-off"


@pytest.mark.parametrize("arc_max", [None, 512])
def test_the_initrd_knows_the_limit_of_the_zfs_cache(arc_max: int | None) -> None:
    """It loads the module before the node's modprobe.d is there."""
    data = changed("disk-setup.filesystem", "zfs")
    data["disk-setup"]["zfs"] = {"raid": "raid0", **({"arc-max": arc_max} if arc_max else {})}
    made = plan(data)
    (loader,) = (action for action in made.actions if isinstance(action, InstallBootLoader))
    (limit,) = (word for word in loader.kernel_parameters if word.startswith("zfs."))
    (file,) = (file for file in made.files if file.path == "/etc/modprobe.d/zfs.conf")
    assert f"options zfs {limit.removeprefix('zfs.')}\n" in file.content
    assert not arc_max or limit == f"zfs.zfs_arc_max={arc_max << 20}"


def test_a_cpu_without_virtualization_is_told() -> None:
    assert not plan(MINIMAL, cpu_virtualization=True).warnings
    (warning,) = plan(MINIMAL, cpu_virtualization=False).warnings
    assert "will be slow" in warning


@pytest.mark.parametrize(
    ("table", "words"),
    [
        ({"stack": {"packages": ["nginx"]}}, "cannot add packages"),
        (
            {"cluster": {"mode": "create", "name": "lab", "qdevice": {"host": "192.0.2.5"}}},
            "quorum device",
        ),
    ],
)
def test_what_cannot_be_done_yet_is_refused(table: dict[str, Any], words: str) -> None:
    with pytest.raises(SlipwayError, match=words):
        plan(MINIMAL | table)


def test_the_passwords_of_other_accounts_as_they_were_given() -> None:
    users = [
        {"name": "ann", "full-name": "Ann A", "groups": ["sudo"], "password": "battery staple"},
        {"name": "bob", "password-hashed": HASH},
        {"name": "eve", "ssh-keys": [SSH_KEY]},
    ]
    data = MINIMAL | {"users": users}
    actions, known = plan(data).actions, collect_secrets(load(data).answer)
    added = [(x.name, x.full_name, x.groups) for x in actions if isinstance(x, AddUser)]
    assert added == [("ann", "Ann A", ("sudo",)), ("bob", "", ()), ("eve", "", ())]
    _, *given = (x for x in actions if isinstance(x, SetPassword))
    found = [(x.user, x.hashed, known[x.secret].get_secret_value()) for x in given]
    assert found == [("ann", False, "battery staple"), ("bob", True, HASH)]


@pytest.mark.parametrize(
    ("table", "source", "enabled"),
    [
        ({"source": "from-iso"}, "the installation medium", False),
        (
            {
                "source": "from-url",
                "url": "https://example.org/x?key",
                "ordering": "network-online",
            },
            "example.org",
            True,
        ),
    ],
)
def test_the_program_of_the_first_boot(table: dict[str, str], source: str, enabled: bool) -> None:
    """The agent starts one that waits for the whole node; systemd the others."""
    made = plan(MINIMAL | {"first-boot": table})
    (action,) = (x for x in made.actions if isinstance(x, WriteFirstBootProgram))
    assert action.source == source
    *links, unit = (x for x in made.files if x.path.endswith("/slipway-first-boot.service"))
    assert Path(unit.path).parent == Path("/etc/systemd/system") and action.path in unit.content
    wanted = "/etc/systemd/system/multi-user.target.wants/slipway-first-boot.service"
    assert [(x.path, x.link_target) for x in links] == [(wanted, unit.path)] * enabled


def test_the_order_of_all_that_follows_the_storage() -> None:
    data = MINIMAL | {"system": {"commands": [["touch", "/etc/mine"]]}}
    actions = plan(data).actions
    after = actions[[action.kind for action in actions].index("mount") + 1 :]
    assert [action.kind for action in after] == [
        *("unpack-image", "unpack-image", "copy-kernel", "set-password", "write-files"),
        *("write-identity", "run-in-target", "install-boot-loader", "keep-log", "unmount"),
        "name-partition",
    ]
    by_kind = {action.kind: action for action in after}
    assert by_kind["run-in-target"].argv == ("touch", "/etc/mine")
    assert by_kind["keep-log"].path == "/var/log/slipway/installer.log"
    assert by_kind["install-boot-loader"].kernel_parameters[:2] == (
        "root=/dev/mapper/slipway-root",
        "ro",
    )


def test_old_storage_is_renamed_only_where_the_answer_allows_it() -> None:
    old = {
        "volume_groups": (
            ExistingVolumeGroup(name="slipway", uuid="uj2BKv", devices=("/dev/sdb",)),
        )
    }
    with pytest.raises(SlipwayError, match="rename-old-storage = true"):
        plan(MINIMAL, **old)
    actions = plan(MINIMAL | {"rename-old-storage": True}, **old).actions
    assert "retire-volume-group" in [action.kind for action in actions]


@pytest.mark.parametrize(
    ("more", "same"),
    [
        ({"wipe": "selected"}, True),
        ({"webhook": {"url": "https://192.0.2.1/"}}, True),
        ({"post-installation-webhook": {"url": "https://192.0.2.1/"}}, True),
        ({"global": MINIMAL["global"] | {"reboot-on-error": True}}, True),
        ({"global": MINIMAL["global"] | {"keyboard": "fi"}}, False),
    ],
)
def test_what_may_change_between_two_tries_of_an_installation(more: Any, same: bool) -> None:
    first, second = (
        derive_installation_id(load(x).answer, machine()) for x in (MINIMAL, MINIMAL | more)
    )
    assert (first == second) is same


def test_who_confirms_reads_the_summary() -> None:
    made = plan(MINIMAL)
    assert format_installation_plan(made).splitlines()[1:3] == [
        f"  {x}" for x in made.summary.splitlines()
    ]


def test_a_second_layout_of_the_keyboard_has_its_variant() -> None:
    for each in XKB_OVERRIDES.values():
        assert not each.variant or each.variant.count(",") == each.layout.count(",")
    assert all(each.variant for each in XKB_OVERRIDES.values() if "," in each.layout)
