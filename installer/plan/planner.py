"""Build a plan from an answer file and an inventory, without any I/O on the server."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from urllib.parse import urlsplit

from pydantic import SecretStr

from agent.core.errors import SlipwayError
from agent.network.node.planning.planner import check_network, plan_network
from agent.node.config import FIRST_BOOT, ZFS_POOL
from installer.answers.schema import Answer
from installer.core.medium import CEPH_IMAGE, NODE_IMAGE, TEMPLATE_IMAGE, ZFS_CEPH_IMAGE, ZFS_IMAGE
from installer.inventory.drivers import describe_driverless, naming_driverless
from installer.inventory.model import Inventory
from installer.plan.alerts import plan_alerts_file, serialize_alert_settings
from installer.plan.answer_warnings import collect_answer_warnings
from installer.plan.ceph import check_ceph, list_ceph_disks, plan_ceph_config
from installer.plan.cluster import (
    build_cluster_secrets,
    check_cluster,
    collect_cluster_warnings,
    plan_cluster,
    plan_cluster_secret_files,
)
from installer.plan.configuration import check_sections, plan_configuration_file, serialize_sections
from installer.plan.consoles import inherit_console_parameters
from installer.plan.drbd import check_mirrors, plan_mirror_offers
from installer.plan.encryption import (
    check_encryption,
    collect_encryption_secrets,
    plan_key_file,
    plan_sealing,
    plan_unlock_parameters,
)
from installer.plan.files import plan_hardware_independent_files, plan_node_files
from installer.plan.install_marker import derive_installation_id, plan_marker_removal
from installer.plan.kit import summarize_kit
from installer.plan.model import (
    AddUser,
    CopyKernel,
    CopyLog,
    GenerateMachineIdAndHostKeys,
    InstallationPlan,
    InstallBootLoader,
    PlanAction,
    RunInTarget,
    SetPassword,
    StoragePlan,
    Unmount,
    UnpackImage,
    WriteFiles,
    WriteFirstBootProgram,
    WriteSecret,
)
from installer.plan.readback import check_agent_can_parse
from installer.plan.sign_in import (
    build_sign_in_secrets,
    plan_pam_commands,
    plan_sign_in_secret_files,
)
from installer.plan.storage import check_pool_name, plan_storage, plan_storage_preflight
from installer.plan.storage.pool_names import LIBVIRT_POOL
from installer.plan.storage_actions import CreateZpool
from installer.plan.storages import (
    check_storages,
    collect_storage_secrets,
    plan_storage_secret_files,
)
from installer.plan.templates import build_template_secrets, plan_template_secret_files
from installer.plan.webhook import plan_webhook_file, serialize_webhook_settings

NODE_LOG_PATH = "/var/log/slipway/installer.log"


def make_plan(answer: Answer, inventory: Inventory) -> InstallationPlan:
    """Plan the installation of one server.

    Raises:
        SlipwayError: The answer file cannot be applied to this server. Nothing was changed.
    """
    check_answer(answer)
    with naming_driverless(inventory.driverless, "storage"):
        storage = plan_storage(
            answer.disk_setup,
            answer.wipe,
            inventory,
            rename_old=answer.rename_old_storage,
            installation=derive_installation_id(answer, inventory),
        )
    with naming_driverless(inventory.driverless, "network"):
        network = plan_network(answer.network, answer.global_.fqdn, inventory)
    cluster = plan_cluster(answer.cluster, network)
    parameters = (*storage.kernel_root, "ro", *_module_options(storage))
    parameters += plan_unlock_parameters(answer, network)
    parameters += inherit_console_parameters(inventory, answer.system.kernel_parameters)
    parameters += answer.system.kernel_parameters
    files = plan_node_files(answer, network, storage, cluster, parameters)
    for file in files:
        check_agent_can_parse(file.path, file.content)
    return InstallationPlan(
        fqdn=network.fqdn,
        summary="\n".join((storage.summary, network.summary, *summarize_kit(answer.cluster))),
        warnings=(
            *storage.warnings,
            *network.warnings,
            *collect_cluster_warnings(answer.cluster, network),
            *collect_answer_warnings(answer),
            *_machine_warnings(inventory),
        ),
        disks=storage.disks,
        actions=(
            plan_storage_preflight(storage.prepare),
            *plan_sealing(answer, storage),
            *storage.prepare,
            *(UnpackImage(image=image) for image in _list_images(storage)),
            CopyKernel(),
            *_accounts(answer),
            WriteFiles(),
            *plan_key_file(answer),
            *plan_ceph_config(answer, storage),
            *plan_mirror_offers(answer, storage),
            *_first_boot(answer),
            *_secret_files(answer),
            *plan_pam_commands(answer.sign_in),
            GenerateMachineIdAndHostKeys(),
            *(RunInTarget(argv=argv) for argv in answer.system.commands),
            # Before this point, a power failure leaves the disks unbootable, so the installation
            # restarts.
            *_boot_loaders(storage, inventory, parameters),
            CopyLog(path=NODE_LOG_PATH),
            Unmount(),
            *storage.finish,
            *plan_marker_removal(storage.disks),
        ),
        files=files,
        reboot=answer.global_.reboot_mode,
    )


def _list_images(storage: StoragePlan) -> list[str]:
    """Return the images to unpack, in order. Each overwrites files of those before it."""
    ceph, zfs = bool(list_ceph_disks(storage)), has_zfs(storage)
    layers = {CEPH_IMAGE: ceph, ZFS_IMAGE: zfs, ZFS_CEPH_IMAGE: ceph and zfs}
    return [NODE_IMAGE, *(name for name, wanted in layers.items() if wanted), TEMPLATE_IMAGE]


def _module_options(storage: StoragePlan) -> Iterator[str]:
    """Repeat the modprobe.d options as kernel parameters, because the initrd lacks that file."""
    if has_zfs(storage) and storage.zfs_arc_max_bytes:
        yield f"zfs.zfs_arc_max={storage.zfs_arc_max_bytes}"


def has_zfs(storage: StoragePlan) -> bool:
    """Return whether the plan creates a ZFS pool."""
    return any(isinstance(action, CreateZpool) for action in storage.prepare)


def _accounts(answer: Answer) -> Iterator[PlanAction]:
    hashed = answer.global_.root_password_hashed is not None
    yield SetPassword(user="root", secret="root", hashed=hashed)
    for user in answer.users:
        yield AddUser(name=user.name, full_name=user.full_name or "", groups=user.groups)
        if user.password or user.password_hashed:
            hashed = user.password_hashed is not None
            yield SetPassword(user=user.name, secret=f"user {user.name}", hashed=hashed)


def _first_boot(answer: Answer) -> Iterator[PlanAction]:
    if answer.first_boot:
        fetched = answer.first_boot.source == "from-url" and answer.first_boot.url
        source = urlsplit(fetched).hostname if fetched else "the installation medium"
        yield WriteFirstBootProgram(path=str(FIRST_BOOT), source=source or "")


def _secret_files(answer: Answer) -> Iterator[WriteSecret]:
    yield from plan_cluster_secret_files(answer.cluster)
    yield from plan_storage_secret_files(answer.storage)
    yield from plan_webhook_file(answer.webhook)
    yield from plan_alerts_file(answer.alerts)
    yield from plan_sign_in_secret_files(answer.sign_in)
    yield from plan_template_secret_files(answer.templates)
    yield from plan_configuration_file(answer)


def collect_secrets(answer: Answer) -> Mapping[str, SecretStr]:
    """The secrets of the answer by the names that SetPassword and WriteSecret actions use."""
    root = answer.global_.root_password or answer.global_.root_password_hashed
    secrets = {f"user {u.name}": u.password or u.password_hashed for u in answer.users}
    secrets |= {
        "root": root,
        **build_cluster_secrets(answer.cluster),
        **collect_storage_secrets(answer.storage),
        **collect_encryption_secrets(answer),
    }
    secrets |= {
        **serialize_webhook_settings(answer.webhook),
        **build_sign_in_secrets(answer.sign_in),
    }
    secrets |= {
        **serialize_alert_settings(answer.alerts),
        **build_template_secrets(answer.templates),
        **serialize_sections(answer),
    }
    return {name: value for name, value in secrets.items() if value}


def _boot_loaders(
    storage: StoragePlan, inventory: Inventory, parameters: tuple[str, ...]
) -> Iterator[PlanAction]:
    partitions = {disk.path: disk.partitions for disk in storage.disks}
    for disk, esp, esp_uuid in storage.esps:
        yield InstallBootLoader(
            disk=disk,
            esp=esp,
            esp_number=next(part.number for part in partitions[disk] if part.device == esp),
            esp_uuid=esp_uuid,
            bios=any(part.type == "bios-boot" for part in partitions[disk]),
            firmware_entry=inventory.firmware.mode == "uefi",
            kernel_parameters=parameters,
        )


def _machine_warnings(inventory: Inventory) -> Iterator[str]:
    if not inventory.cpu_virtualization:
        yield "hardware virtualization is unavailable or disabled: VMs will be slow"
    yield from describe_driverless(inventory.driverless)


def check_answer(answer: Answer) -> None:
    """Raise SlipwayError if the answer file cannot be planned on any server."""
    _check_supported(answer)
    check_network(answer.network)
    for pool in answer.disk_setup.data:
        check_pool_name(pool.pool_name, pool.layout, f"disk-setup.data.{pool.pool_name}")
    check_ceph(answer)
    check_mirrors(answer)
    pools = {LIBVIRT_POOL, *(pool.pool_name for pool in answer.disk_setup.data)}
    pools |= {ZFS_POOL} if answer.disk_setup.zfs else set()
    check_storages(answer.storage, pools)
    check_sections(answer, pools)
    check_cluster(answer)
    check_encryption(answer)
    for file in plan_hardware_independent_files(answer):
        check_agent_can_parse(file.path, file.content)
    secrets = collect_secrets(answer)
    for action in _secret_files(answer):
        check_agent_can_parse(action.path, secrets[action.secret].get_secret_value())


def _check_supported(answer: Answer) -> None:
    """Reject keys that the schema defines but this version does not implement."""
    if device := answer.cluster.qdevice:
        command = f"slipway cluster qdevice add {device.host} --algorithm {device.algorithm}"
        raise SlipwayError(
            "a quorum device can only be added once the cluster has two members",
            where="answer file, cluster.qdevice",
            hint=f"remove the table, nothing was changed; later, on a member: {command}",
        )
    if answer.stack.packages or answer.stack.apt_sources:
        raise SlipwayError(
            "an answer file cannot add packages or APT sources, because an installation is offline",
            where="answer file, stack",
            hint="nothing was changed. Build them into the ISO image with a stack file; see "
            "docs/stacks.md. For a mirror of Debian, set system.debian-mirror",
        )
