"""An answer file, and the files that are planned for it."""

from __future__ import annotations

from typing import Any

from agent.node.config import ClusterConfig
from agent.node.storage import LvmThin
from installer.answers.schema import Answer
from installer.plan.files import plan_node_files
from installer.plan.model import PlannedFile, StoragePlan
from tests.credentials import SSH_KEY
from tests.unit.installer.plan.network.machines import STATIC, plan, static

STORAGE = StoragePlan(
    disks=(),
    prepare=(),
    kernel_root=("root=/dev/mapper/slipway-root",),
    fstab=(
        ("/dev/mapper/slipway-root", "/", "ext4", "errors=remount-ro", 0, 1),
        ("/dev/mapper/slipway-swap", "none", "swap", "sw", 0, 0),
    ),
    esps=(("/dev/sda", "/dev/sda2", "ABCD-0123"),),
    guests=LvmThin(volume_group="slipway", thin_pool="data"),
    zfs_arc_max_bytes=0,
    summary="",
)
PARAMETERS = ("root=/dev/mapper/slipway-root", "ro", "console=ttyS0,115200")
KEY = 'restrict,command="echo \\"&\\" $HOME" ' + f"{SSH_KEY} a & b"
GLOBAL: dict[str, Any] = {
    "country": "at",
    "fqdn": "node1.example.com",
    "keyboard": "fr-ch",
    "mailto": "admin&root@example.com",
    "timezone": "Europe/Vienna",
    "root-password": "correct horse",
}


def answer(*, global_: dict[str, Any] | None = None, **tables: Any) -> Answer:
    return Answer.model_validate(
        {
            "global": GLOBAL | (global_ or {}),
            "network": STATIC,
            "disk-setup": {"filesystem": "ext4", "disk-list": ["sda"]},
            **tables,
        }
    )


def files(made: Answer, storage: StoragePlan = STORAGE) -> dict[str, PlannedFile]:
    return {
        file.path: file
        for file in plan_node_files(made, plan(static()), storage, ClusterConfig(), PARAMETERS)
    }
