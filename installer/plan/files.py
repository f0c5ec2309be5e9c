"""All files that the installer writes on the node, rendered from config-templates/node."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.errors import SlipwayError
from agent.core.template import render
from agent.network.node.planning.model import NetworkPlan
from agent.node.config import (
    FIRST_BOOT,
    FIRST_BOOT_UNIT,
    BootConfig,
    ClusterConfig,
    FirstBootOrdering,
    NodeConfig,
)
from installer.answers.schema import Answer
from installer.answers.system import System, User
from installer.plan.keyboard import to_xkb_keyboard
from installer.plan.model import PlannedFile, StoragePlan
from installer.plan.network.files import plan_network_files
from installer.plan.sign_in import plan_sign_in_files
from installer.plan.storages import plan_storage_files
from installer.plan.templates import plan_templates

# Mail systems treat an alias with one of these prefixes as a program or a file; see aliases(5).
ALIAS_COMMAND_PREFIXES = ("|", "/")


def plan_node_files(
    answer: Answer,
    network: NetworkPlan,
    storage: StoragePlan,
    cluster: ClusterConfig,
    kernel_parameters: tuple[str, ...],
) -> tuple[PlannedFile, ...]:
    """Return all files of the node, sorted by path. None of them holds a secret.

    Args:
        kernel_parameters: The node's complete kernel command line.

    Raises:
        SlipwayError: A value cannot be written.
    """
    config = NodeConfig(
        fqdn=network.fqdn,
        management_interface=network.management_interface,
        storage=storage.guests,
        data_pools=storage.data_pools,
        boot=BootConfig(
            esps=tuple(volume_id for _, _, volume_id in storage.esps),
            kernel_parameters=kernel_parameters,
        ),
        first_boot=answer.first_boot.ordering if answer.first_boot else None,
        templates=plan_templates(answer.templates, answer.system.proxy or ""),
        cluster=cluster,
    )
    files = (
        *plan_network_files(network),
        *_disk_files(storage),
        *plan_hardware_independent_files(answer),
        *_lease_files(answer, network),
        _file("/etc/slipway/node.toml", config=config.model_dump(mode="json")),
    )
    return tuple(sorted(files, key=lambda file: file.path))


def plan_hardware_independent_files(answer: Answer) -> Iterator[PlannedFile]:
    """The files that depend on the answer alone. Raises SlipwayError, as `plan_node_files` does."""
    yield from _system_files(answer)
    yield from _apt_files(answer.system)
    yield from plan_storage_files(answer.storage)
    yield from plan_sign_in_files(answer.sign_in)
    if answer.first_boot:
        yield from _first_boot_files(answer.first_boot.ordering)


def _file(path: str, **values: object) -> PlannedFile:
    return PlannedFile(path=path, content=render(f"node{path}", **values))


def _authorized_keys(home: str, owner: str, keys: tuple[str, ...]) -> PlannedFile:
    content = render("node/root/.ssh/authorized_keys", keys=keys)
    return PlannedFile(
        path=f"{home}/.ssh/authorized_keys", content=content, mode="0600", owner=owner
    )


def _first_boot_files(ordering: FirstBootOrdering) -> Iterator[PlannedFile]:
    """Yield the first-boot unit, and enable it unless the agent is to start it."""
    folder = "/etc/systemd/system"
    unit = f"{folder}/{FIRST_BOOT_UNIT}"
    yield _file(unit, ordering=ordering, program=FIRST_BOOT)
    if ordering != "fully-up":
        link = f"{folder}/multi-user.target.wants/{FIRST_BOOT_UNIT}"
        yield PlannedFile(path=link, link_target=unit)


def _lease_files(answer: Answer, network: NetworkPlan) -> Iterator[PlannedFile]:
    if network.ntp_servers and not answer.system.ntp_servers:
        yield _file("/etc/chrony/sources.d/slipway-dhcp.sources", servers=network.ntp_servers)


def _has_only_keys_for_sudo(user: User) -> bool:
    return "sudo" in user.groups and not (user.password or user.password_hashed)


def _disk_files(storage: StoragePlan) -> Iterator[PlannedFile]:
    yield _file("/etc/fstab", fstab=storage.fstab)
    if storage.multipath:
        yield _file("/etc/multipath/wwids", wwid=storage.multipath)
        yield _file("/etc/multipath/conf.d/system-disk.conf", wwid=storage.multipath)
        yield _file("/etc/systemd/system/sysinit.target.d/slipway-multipath.conf")
    if storage.zfs_arc_max_bytes:
        yield _file("/etc/modprobe.d/zfs.conf", arc_max_bytes=storage.zfs_arc_max_bytes)


def _system_files(answer: Answer) -> Iterator[PlannedFile]:
    settings = answer.global_
    yield PlannedFile(path="/etc/localtime", link_target=f"/usr/share/zoneinfo/{settings.timezone}")
    yield _file("/etc/default/keyboard", keyboard=to_xkb_keyboard(settings.keyboard))
    # /etc/default/locale is a link to this file.
    yield _file("/etc/locale.conf")
    if settings.mailto.startswith(ALIAS_COMMAND_PREFIXES):
        raise SlipwayError(
            "mailto cannot be root's mail alias: mail to it would run a program",
            where="[global]",
            hint="choose an address that starts with a letter or a digit",
        )
    yield _file("/etc/aliases", mailto=settings.mailto)
    password_login = answer.system.root_password_login
    over_ssh = not settings.root_ssh_keys if password_login is None else password_login
    yield _file("/etc/ssh/sshd_config.d/slipway.conf", root_password_login=over_ssh)
    if password_login is False:
        yield _file("/etc/cockpit/disallowed-users")
    if settings.root_ssh_keys:
        yield _authorized_keys("/root", "root", settings.root_ssh_keys)
    for user in answer.users:
        if user.ssh_keys:
            yield _authorized_keys(f"/home/{user.name}", user.name, user.ssh_keys)
    if names := [user.name for user in answer.users if _has_only_keys_for_sudo(user)]:
        content = render("node/etc/sudoers.d/slipway", names=names)
        yield PlannedFile(path="/etc/sudoers.d/slipway", content=content, mode="0440")
    if answer.system.ntp_servers:
        yield _file("/etc/chrony/chrony.conf", servers=answer.system.ntp_servers)


def _apt_files(system: System) -> Iterator[PlannedFile]:
    if system.proxy:
        yield _file("/etc/apt/apt.conf.d/90slipway-proxy", proxy=system.proxy)
    # The package's debian.sources takes the archives' addresses from these lists.
    mirrors = {
        "debian": system.debian_mirror,
        "debian-security": system.debian_security_mirror,
    }
    for name, url in mirrors.items():
        if url:
            content = render("node/etc/apt/mirrors/mirror.list", url=url)
            yield PlannedFile(path=f"/etc/apt/mirrors/{name}.list", content=content)
