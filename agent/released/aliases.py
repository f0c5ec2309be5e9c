"""The old names of modules, functions and classes. agent.released_names resolves them."""

# An old module or package, and its replacement. The longest matching prefix wins.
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
# The names that a module no longer defines, by the module's current name. Each maps to a name in
# the same module, or to a full dotted path.
NAMES = {
    "agent.cluster.ha": {
        "Situation": "FencingSituation",
    },
    "agent.cluster.names": {
        "endpoint": "agent.core.ports.endpoint",
    },
    "agent.cluster.pacemaker.monitor": {
        "View": "PacemakerView",
        "look": "read_pacemaker",
    },
    "agent.cluster.qdevice": {
        "Situation": "QuorumSituation",
        "look": "read_quorum",
    },
    "agent.cluster.status": {
        "Cluster": "ClusterState",
        "NO_CLUSTER": "agent.cluster.pacemaker.configuration.NO_CLUSTER",
        "look": "read_cluster",
    },
    "agent.cluster.view": {
        "View": "MemberView",
        "look": "read_members",
    },
    "agent.core.history": {
        "LOGIN": "agent.core.audit.LOGIN_UID",
        "NOBODY": "agent.core.audit.NO_LOGIN_UID",
        "note_command": "agent.core.audit.record_command",
        "person": "agent.core.audit.read_login_user",
    },
    "agent.first_boot.step": {
        "Fatal": "agent.core.errors.Fatal",
        "Retry": "agent.core.errors.Retry",
        "WaitForOperator": "agent.core.errors.WaitForOperator",
    },
    "agent.first_boot.steps.cluster": {
        "Cluster": "ClusterStep",
    },
    "agent.first_boot.steps.storage": {
        "Storage": "StorageStep",
    },
    "agent.guests.backup.definition": {
        "restored": "agent.released.backup.restored",
    },
    "agent.guests.backup.model": {
        "check_guest": "agent.guests.definitions.model.check_name",
    },
    "agent.guests.definitions.look": {
        "look": "read_definitions",
    },
    "agent.guests.definitions.plan": {
        "State": "DefinitionsState",
    },
    "agent.guests.ha.look": {
        "media": "agent.released.guest_model.media",
        "place": "placement",
        "situation": "ha_situation",
    },
    "agent.guests.ha.plan": {
        "Situation": "HaSituation",
    },
    "agent.guests.migration.plan": {
        "Cluster": "MigrationMembers",
    },
    "agent.guests.model": {
        "KINDS": "agent.guests.definitions.model.SHOWN_KINDS",
        "Kind": "agent.guests.definitions.model.ShownKind",
    },
    "agent.guests.replication.plan": {
        "Cluster": "ReplicationMembers",
    },
    "agent.guests.replication.snapshots": {
        "OWN": "agent.guests.containers.model.SYNC_SNAPSHOT",
        "wait_for_a_name": "agent.released.replication.wait_for_a_name",
    },
    "agent.node": {
        "address_of": "agent.node.address.address_of",
        "facts": "agent.first_boot.facts.facts",
        "kvm_present": "agent.first_boot.facts.kvm_present",
        "web_url": "agent.node.address.web_url",
    },
    "agent.node.boot.layout": {
        "newest_first": "agent.node.boot.kernels.newest_first",
    },
    "agent.node.config": {
        "Cluster": "ClusterConfig",
        "Directory": "agent.node.storage.Directory",
        "LvmThin": "agent.node.storage.LvmThin",
        "Zfs": "agent.node.storage.Zfs",
    },
    "agent.overview.model": {
        "Model": "agent.core.model.Tolerant",
    },
    "agent.storages.fill": {
        "Fill": "StorageUsage",
        "look": "storage_usage",
    },
    "agent.storages.plan": {
        "State": "PoolState",
    },
    "agent.storages.secret": {
        "pool_xml": "agent.node.storage.pool_xml",
    },
    "agent.storages.users": {
        "is_on": "agent.released.guest_model.is_on",
    },
    "image.debian_template": {
        "release": "debian_version",
    },
    "image.netboot": {
        "place": "link_or_copy",
        "place_tree": "link_tree",
    },
    "image.package": {
        "path_in": "package_file",
    },
    "image.serve.machines": {
        "absorb": "merge",
        "everyone": "all_machines",
        "learn": "keep_facts",
        "meet": "find_or_add",
        "note": "add_event",
    },
    "image.serve.match": {
        "find": "matching_tables",
    },
    "image.serve.states": {
        "after": "next_standing",
    },
    "image.zfs": {
        "place_modules": "add_modules",
    },
    "installer.report.lines": {
        "line": "event_line",
    },
    "installer.rescue.execute": {
        "end": "release_disks",
        "look": "installed_systems",
        "rows": "block_devices",
    },
    "installer.rescue.plan": {
        "plan_look": "plan_inspection",
    },
    "installer.session.protocol": {
        "FoundSystem": "installer.rescue.plan.InstalledSystem",
    },
    "installer.session.session": {
        "Order": "installer.session.shared_state.Order",
        "command_line": "installer.session.protocol.command_line",
    },
}
