"""Aliases for the module and function names of released versions.

An import hook resolves an old name to its replacement. A module or name that moves gets one line
here; chains of renames resolve automatically. A function whose signature changes gets a new name,
and its old name points to an adapter in the program's `released` package.
`tests/unit/test_released_names.py` imports every released name.
"""

from __future__ import annotations

import importlib
import sys
from collections.abc import Sequence
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType

# An old module, or a package with all in it, and where it is now. The longest name counts.
MODULES = {
    "agent.backup": "agent.guests.backup",
    "agent.backup.cli": "agent.commands.backup",
    "agent.banner": "agent.first_boot.banner",
    "agent.boot": "agent.node.boot",
    "agent.boot.cli": "agent.commands.boot",
    "agent.bus": "agent.node.bus",
    "agent.clock": "agent.node.clock",
    "agent.cluster.authority": "agent.cluster.trust.authority",
    "agent.cluster.cib": "agent.cluster.pacemaker.cib",
    "agent.cluster.configuration": "agent.cluster.pacemaker.configuration",
    "agent.cluster.duration": "agent.core.duration",
    "agent.cluster.enrolment.messages": "agent.cluster.messages",
    "agent.cluster.fencing": "agent.cluster.pacemaker.fencing",
    "agent.cluster.firewall": "agent.cluster.network.firewall",
    "agent.cluster.folder": "agent.cluster.trust.folder",
    "agent.cluster.guests": "agent.guests.definitions",
    "agent.cluster.guests.csync2": "agent.cluster.network.csync2",
    "agent.cluster.hosts": "agent.cluster.network.hosts",
    "agent.cluster.identity": "agent.cluster.trust.identity",
    "agent.cluster.knet": "agent.cluster.pacemaker.knet",
    "agent.cluster.libvirt": "agent.cluster.network.libvirt",
    "agent.cluster.links": "agent.cluster.network.links",
    "agent.cluster.monitor": "agent.cluster.pacemaker.monitor",
    "agent.cluster.pcs": "agent.cluster.pacemaker.pcs",
    "agent.cluster.quorum": "agent.cluster.pacemaker.quorum",
    "agent.cluster.records": "agent.cluster.trust.records",
    "agent.cluster.restart": "agent.cluster.pacemaker.restart",
    "agent.cluster.sbd": "agent.cluster.pacemaker.sbd",
    "agent.cluster.seal": "agent.cluster.trust.seal",
    "agent.cluster.token": "agent.cluster.trust.token",
    "agent.cluster.tunnel": "agent.cluster.network.tunnel",
    "agent.cluster.wait": "agent.core.wait",
    "agent.config": "agent.node.config",
    "agent.console": "agent.first_boot.console",
    "agent.containers": "agent.guests.containers",
    "agent.converge": "agent.first_boot.converge",
    "agent.disk": "agent.node.disk",
    "agent.disk.cli": "agent.commands.disk",
    "agent.guests.definitions.lock": "agent.released.guest_lock",
    "agent.ha": "agent.guests.ha",
    "agent.hypervisor": "agent.node.hypervisor",
    "agent.journal": "agent.first_boot.journal",
    "agent.migration": "agent.guests.migration",
    "agent.plan": "agent.first_boot.plan",
    "agent.probes": "agent.first_boot.probes",
    "agent.replication": "agent.guests.replication",
    "agent.replication.lock": "agent.guests.definitions.lock",
    "agent.replication.model": "agent.guests.definitions.replicas",
    "agent.report": "agent.first_boot.report",
    "agent.second_factor": "agent.node.second_factor",
    "agent.stack": "agent.node.stack",
    "agent.status": "agent.first_boot.status",
    "agent.step": "agent.first_boot.step",
    "agent.steps": "agent.first_boot.steps",
    "agent.steps.data_pools": "agent.storages.data_pools",
    "agent.storages.cli": "agent.commands.storage",
    "agent.storages.pool": "agent.storages.secret",
    "agent.systemd": "agent.node.systemd",
    "agent.templates": "agent.guests.templates",
    "agent.webhook": "agent.first_boot.webhook",
    "image.netboot_scripts": "image.serve.netboot_scripts",
    "installer.answers.hosts": "agent.core.values",
    "installer.command_line": "installer.core.command_line",
    "installer.download": "installer.core.download",
    "installer.medium": "installer.core.medium",
    "installer.plan.addressing": "installer.plan.network.addressing",
    "installer.plan.interfaces": "installer.plan.network.interfaces",
    "installer.plan.network_files": "installer.plan.network.files",
    "installer.plan.network_plan": "installer.plan.network.model",
    "installer.plan.profiles": "installer.plan.network.profiles",
    "installer.plan.topology": "installer.plan.network.topology",
    "installer.rescue.session": "installer.session.rescue",
    "installer.session.attended": "installer.attended",
    "installer.web": "installer.core.web",
    "installer.web_server": "installer.core.web_server",
}
# Names that a module no longer has, by the module's current name: the module and name to use.
NAMES = {
    "agent.cluster.ha": {
        "Situation": ("agent.cluster.ha", "FencingSituation"),
    },
    "agent.cluster.names": {
        "endpoint": ("agent.core.ports", "endpoint"),
    },
    "agent.cluster.pacemaker.monitor": {
        "View": ("agent.cluster.pacemaker.monitor", "PacemakerView"),
        "look": ("agent.cluster.pacemaker.monitor", "read_pacemaker"),
    },
    "agent.cluster.qdevice": {
        "Situation": ("agent.cluster.qdevice", "QuorumSituation"),
        "look": ("agent.cluster.qdevice", "read_quorum"),
    },
    "agent.cluster.status": {
        "Cluster": ("agent.cluster.status", "ClusterState"),
        "NO_CLUSTER": ("agent.cluster.pacemaker.configuration", "NO_CLUSTER"),
        "look": ("agent.cluster.status", "read_cluster"),
    },
    "agent.cluster.view": {
        "View": ("agent.cluster.view", "MemberView"),
        "look": ("agent.cluster.view", "read_members"),
    },
    "agent.core.history": {
        "LOGIN": ("agent.core.audit", "LOGIN_UID"),
        "NOBODY": ("agent.core.audit", "NO_LOGIN_UID"),
        "note_command": ("agent.core.audit", "record_command"),
        "person": ("agent.core.audit", "read_login_user"),
    },
    "agent.first_boot.step": {
        "Fatal": ("agent.core.errors", "Fatal"),
        "Retry": ("agent.core.errors", "Retry"),
        "WaitForOperator": ("agent.core.errors", "WaitForOperator"),
    },
    "agent.first_boot.steps.cluster": {
        "Cluster": ("agent.first_boot.steps.cluster", "ClusterStep"),
    },
    "agent.first_boot.steps.storage": {
        "Storage": ("agent.first_boot.steps.storage", "StorageStep"),
    },
    "agent.guests.backup.model": {
        "check_guest": ("agent.guests.definitions.model", "check_name"),
    },
    "agent.guests.definitions.look": {
        "look": ("agent.guests.definitions.look", "read_definitions"),
    },
    "agent.guests.definitions.plan": {
        "State": ("agent.guests.definitions.plan", "DefinitionsState"),
    },
    "agent.guests.ha.look": {
        "media": ("agent.released.guest_model", "media"),
        "place": ("agent.guests.ha.look", "placement"),
        "situation": ("agent.guests.ha.look", "ha_situation"),
    },
    "agent.guests.ha.plan": {
        "Situation": ("agent.guests.ha.plan", "HaSituation"),
    },
    "agent.guests.migration.plan": {
        "Cluster": ("agent.guests.migration.plan", "MigrationMembers"),
    },
    "agent.guests.backup.definition": {
        "restored": ("agent.released.backup", "restored"),
    },
    "agent.guests.model": {
        "KINDS": ("agent.guests.definitions.model", "SHOWN_KINDS"),
        "Kind": ("agent.guests.definitions.model", "ShownKind"),
    },
    "agent.guests.replication.plan": {
        "Cluster": ("agent.guests.replication.plan", "ReplicationMembers"),
    },
    "agent.guests.replication.snapshots": {
        "OWN": ("agent.guests.containers.model", "SYNC_SNAPSHOT"),
        "wait_for_a_name": ("agent.released.replication", "wait_for_a_name"),
    },
    "agent.node": {
        "address_of": ("agent.node.address", "address_of"),
        "facts": ("agent.first_boot.facts", "facts"),
        "kvm_present": ("agent.first_boot.facts", "kvm_present"),
        "web_url": ("agent.node.address", "web_url"),
    },
    "agent.node.boot.layout": {
        "newest_first": ("agent.node.boot.kernels", "newest_first"),
    },
    "agent.node.config": {
        "Cluster": ("agent.node.config", "ClusterConfig"),
        "Directory": ("agent.node.storage", "Directory"),
        "LvmThin": ("agent.node.storage", "LvmThin"),
        "Zfs": ("agent.node.storage", "Zfs"),
    },
    "agent.overview.model": {
        "Model": ("agent.core.model", "Tolerant"),
    },
    "agent.storages.fill": {
        "Fill": ("agent.storages.fill", "StorageUsage"),
        "look": ("agent.storages.fill", "storage_usage"),
    },
    "agent.storages.plan": {
        "State": ("agent.storages.plan", "PoolState"),
    },
    "agent.storages.secret": {
        "pool_xml": ("agent.node.storage", "pool_xml"),
    },
    "agent.storages.users": {
        "is_on": ("agent.released.guest_model", "is_on"),
    },
    "image.debian_template": {
        "release": ("image.debian_template", "debian_version"),
    },
    "image.netboot": {
        "place": ("image.netboot", "link_or_copy"),
        "place_tree": ("image.netboot", "link_tree"),
    },
    "image.package": {
        "path_in": ("image.package", "package_file"),
    },
    "image.serve.machines": {
        "absorb": ("image.serve.machines", "merge"),
        "everyone": ("image.serve.machines", "all_machines"),
        "learn": ("image.serve.machines", "keep_facts"),
        "meet": ("image.serve.machines", "find_or_add"),
        "note": ("image.serve.machines", "add_event"),
    },
    "image.serve.match": {
        "find": ("image.serve.match", "matching_tables"),
    },
    "image.serve.states": {
        "after": ("image.serve.states", "next_standing"),
    },
    "image.zfs": {
        "place_modules": ("image.zfs", "add_modules"),
    },
    "installer.report.lines": {
        "line": ("installer.report.lines", "event_line"),
    },
    "installer.rescue.execute": {
        "end": ("installer.rescue.execute", "release_disks"),
        "look": ("installer.rescue.execute", "installed_systems"),
        "rows": ("installer.rescue.execute", "block_devices"),
    },
    "installer.rescue.plan": {
        "plan_look": ("installer.rescue.plan", "plan_inspection"),
    },
    "installer.session.protocol": {
        "FoundSystem": ("installer.rescue.plan", "InstalledSystem"),
    },
    "installer.session.session": {
        "Order": ("installer.session.shared_state", "Order"),
        "command_line": ("installer.session.protocol", "command_line"),
    },
}


def successor(name: str) -> str:
    """Where an old module is now; empty for a name that is no old one."""
    package, rest = name, ""
    while package:
        if package in MODULES:
            return MODULES[package] + rest
        package, dot, last = package.rpartition(".")
        rest = f"{dot}{last}{rest}"
    return ""


class _Finder(MetaPathFinder):
    """First among the finders: below an old package others would load its modules twice."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if now := successor(fullname):
            return ModuleSpec(fullname, _Successor(now), is_package=True)
        if fullname not in NAMES:
            return None
        spec = PathFinder.find_spec(fullname, path, target)
        if spec and spec.loader:
            spec.loader = _WithOldNames(spec.loader)
        return spec


class _Successor(Loader):
    """Gives the very module that is there now, so that both names share its state."""

    def __init__(self, now: str) -> None:
        self.now = now

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = importlib.import_module(self.now)
        self._own_spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._own_spec


class _WithOldNames(Loader):
    """Loads a module as its own loader does, and gives it the names that it had."""

    def __init__(self, own: Loader) -> None:
        self.own = own

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        return self.own.create_module(spec)

    def exec_module(self, module: ModuleType) -> None:
        self.own.exec_module(module)
        _add_old_names(module)


def _add_old_names(module: ModuleType) -> None:
    aliases = NAMES[module.__name__]

    def resolve(name: str) -> object:
        if name not in aliases:
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
        target_module, target_name = aliases[name]
        return getattr(importlib.import_module(target_module), target_name)

    module.__dict__["__getattr__"] = resolve


def install() -> None:
    """Let this process import old names."""
    if not any(isinstance(finder, _Finder) for finder in sys.meta_path):
        sys.meta_path.insert(0, _Finder())
