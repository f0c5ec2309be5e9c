"""Run the actions of a plan in order, using the other modules of this package."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from pydantic import SecretStr

from installer.core.medium import NODE_IMAGE, MediumManifest
from installer.execute import accounts, ceph, drbd, files, target
from installer.execute.encryption import EncryptionExecutor
from installer.execute.storage import EXECUTORS as STORAGE
from installer.execute.storage.disk_identity import verify_planned_disks
from installer.plan.formatting import format_action
from installer.plan.model import (
    AddUser,
    CopyKernel,
    CopyLog,
    GenerateMachineIdAndHostKeys,
    InstallationPlan,
    InstallBootLoader,
    OfferMirrorDisk,
    PlanAction,
    RunInTarget,
    SealKeys,
    SetPassword,
    Unmount,
    UnpackImage,
    WriteCephConfig,
    WriteFiles,
    WriteFirstBootProgram,
    WriteKeys,
    WriteSecret,
)
from installer.plan.storage_actions import CreateContainer
from installer.report.events import EventReporter, ProgressCallback
from installer.report.webhook_payload import NodeIdentity

TARGET_DIR = Path("/target")


@dataclass(frozen=True)
class PlanExecutor:
    """A plan and everything that is needed to execute it.

    Attributes:
        secrets: The secrets, by the names that the plan's actions use.
        first_boot: The first-boot program, if the plan has one.
        reached: Called with the index of each action before it runs.
    """

    plan: InstallationPlan
    medium: MediumManifest
    secrets: Mapping[str, SecretStr]
    report: EventReporter
    log: Path
    root: Path = TARGET_DIR
    first_boot: bytes = b""
    reached: Callable[[int], None] = lambda _number: None
    encryption: EncryptionExecutor = field(default_factory=EncryptionExecutor)

    def execute(self, begin: int = 0) -> NodeIdentity:
        """Run the actions from index `begin` on, and return the node's identity.

        Raises SlipwayError at the first action that fails.
        """
        self.root.mkdir(exist_ok=True)
        node = NodeIdentity("", {})
        for number, action in enumerate(self.plan.actions[begin:], begin):
            self.reached(number)
            if isinstance(action, Unmount):
                node = files.read_node_identity(self.root)
            if isinstance(action, UnpackImage) and action.image == NODE_IMAGE:
                self.report.message("disks ready")
            with self.report.step(format_action(action)) as progress:
                self._do(action, progress)
            if isinstance(action, CopyKernel):
                self.report.message("image unpacked")
        sealed = self.encryption.sealed_recovery_key
        return replace(node, sealed_recovery_key=sealed) if sealed else node

    def _do(self, action: PlanAction, progress: ProgressCallback) -> None:
        match action:
            case SealKeys():
                self.encryption.seal(action, self.secrets)
            case CreateContainer():
                verify_planned_disks(self.plan.disks)
                self.encryption.create_container(action)
            case WriteKeys():
                self.encryption.write_keys(self.root)
            case UnpackImage():
                target.unpack_image(self.medium, action.image, self.root, progress)
            case CopyKernel():
                target.copy_kernel(self.medium, self.root)
            case WriteFiles():
                files.write_files(self.plan.files, self.root)
            case WriteCephConfig():
                verify_planned_disks(self.plan.disks)
                ceph.write_ceph_config(action, self.root)
            case OfferMirrorDisk():
                verify_planned_disks(self.plan.disks)
                drbd.write_offer(action, self.root)
            case WriteFirstBootProgram():
                files.write_root_only_executable(self.first_boot, action.path, self.root)
            case WriteSecret():
                secret = self.secrets[action.secret].get_secret_value()
                files.write_secret(secret, action.path, self.root)
            case SetPassword():
                secret = self.secrets[action.secret].get_secret_value()
                accounts.set_password(self.root, action.user, secret, hashed=action.hashed)
            case AddUser():
                accounts.add_user(action, self.root)
            case GenerateMachineIdAndHostKeys():
                files.generate_node_identity(self.root)
            case InstallBootLoader():
                verify_planned_disks(self.plan.disks)
                warning = target.install_boot_loader(action, self.medium, self.root)
                if warning:
                    self.report.message(f"warning: {warning}")
            case RunInTarget():
                target.run_in_target(action.argv, self.root)
            case CopyLog():
                target.copy_log_to_target(self.log, action.path, self.root)
            case Unmount():
                target.unmount_target(self.root)
            case _:
                verify_planned_disks(self.plan.disks)
                STORAGE[type(action)](action, self.root)
