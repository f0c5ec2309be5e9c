"""The node's reconcilers."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from agent.access.sign_in.apply import require_enrolment
from agent.access.sign_in.plan import SSHD_CONF_PATH
from agent.access.sign_in.query import PAM_AUTH_PATH
from agent.access.sign_in.second_factors.operations import synchronize_secrets
from agent.access.withdrawal.local_accounts import GROUP, SHADOW
from agent.access.withdrawal.memory import DELETED_GROUPS_PATH, DELETED_PATH
from agent.access.withdrawal.reconcile import reconcile_accounts
from agent.bmc import section as bmc
from agent.cluster import operations as cluster
from agent.cluster import peer_config
from agent.cluster.clock import peers
from agent.cluster.network import firewall, hosts
from agent.cluster.pacemaker import cib, corosync_conf
from agent.cluster.paths import COPIES, SHARED_SECRET
from agent.cluster.previous_release import csync2
from agent.cluster.store.digests import get_digests_path, read_digests
from agent.cluster.store.registry import Watcher
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.configuration import paths as configuration
from agent.configuration.model import load_sections
from agent.configuration.sync import are_applied, synchronize
from agent.core.operation import Request
from agent.core.process import run
from agent.guest_model import mappings
from agent.guest_model.lxc.model import LXC_DIR
from agent.guests.container.privacy import SUBGID
from agent.guests.settings.reconcile import reconcile_identities, update_identities
from agent.guests.vm import usb
from agent.guests.vm.host_devices import reconcile_addresses, update_changed_addresses
from agent.ha.placement.section import BALANCING
from agent.lifecycle.balancing import automatic as balancing
from agent.lifecycle.upgrade import rollback
from agent.network.baseline import enforcement as baseline
from agent.network.baseline.site import LIBVIRT_NETWORKS, SYSCTL_FOLDER
from agent.network.firewall import enforcement
from agent.network.firewall.section import reconcile_firewall, update_firewall
from agent.network.guest_networks.section import reconcile_ports
from agent.node import config, drbd, second_factor
from agent.node.hypervisor import RUNNING_VMS
from agent.node.systemd import Systemd
from agent.ownership import query as definitions
from agent.ownership import unfinished
from agent.service.reconcile.guests import RECORDS, reconcile_guests, update_guests
from agent.service.reconcile.mirrors import reconcile_mirrors
from agent.service.reconcile.model import Reconciler, Repair, Update
from agent.service.reconcile.previous_release import reconcile_previous_release
from agent.service.reconcile.private_files import reconcile_private_files
from agent.service.reconcile.records import reconcile_records, update_records
from agent.service.reconcile.storages import (
    reconcile_discard,
    reconcile_guest_devices,
    reconcile_stored_secrets,
)
from agent.service.reconcile.unfinished import reconcile_unfinished
from agent.storage import guest_devices, registry
from agent.storage.ceph import client, node_files
from agent.storage.ceph import sync as ceph
from agent.storage.images import grow_with_pools

MEMBER = ClusterStateDir().member
# A node enables this unit with a member's services, and disables it with them when it leaves.
IN_SERVICE = (
    corosync_conf.PATH,
    Path("/etc/systemd/system/multi-user.target.wants", firewall.UNIT),
)
# Pacemaker's alert agent, usr/lib/slipway/note-fencing, writes this file.
FENCING = Path("/run/slipway-fencing/happened")
NOTES = (unfinished.FOLDER, unfinished.VOLATILE)


def _reconcile_configuration() -> list[str]:
    return synchronize(load_sections().values()).list_obstacles()


def _update_configuration(changed: Collection[Path]) -> list[str]:
    return [] if are_applied(load_sections().values(), changed) else _reconcile_configuration()


def _reconcile_ceph() -> list[str]:
    """Until a rollback has brought the data over, Ceph's files are out of date."""
    return ["the rollback to finish"] if rollback.PROGRAM.exists() else ceph.synchronize()


def _reconcile_second_factors() -> None:
    if read_digests(Watcher.TOTP) or any(second_factor.FOLDER.glob("*")):
        synchronize_secrets(Request())


def _guard_consoles() -> None:
    if Systemd().is_active("slipway-consoles.service"):
        run(["/usr/lib/slipway/guard-consoles"])


def _for_members(
    name: str,
    repair: Repair,
    watcher: Watcher,
    *inputs: Path,
    update: Update | None = None,
    **times: float,
) -> Reconciler:
    digests = get_digests_path(watcher)
    needs, unit = (*IN_SERVICE, MEMBER), f"slipway-{name}.service"
    return Reconciler(
        name, repair, (digests, *inputs), needs, (digests,), unit, update=update, **times
    )


RECONCILERS = (
    Reconciler(
        "records",
        reconcile_records,
        inputs=(cib.SAVED,),
        needs=IN_SERVICE,
        unit="slipway-records.service",
        period=30,
        retry=5,
        update=update_records,
    ),
    Reconciler(
        "members",
        peer_config.reconcile_members,
        inputs=(
            *(SHARED_SECRET, get_digests_path(Watcher.TOKENS)),
            *(hosts.PATH, csync2.SECRET, csync2.SENDING, csync2.RECEIVING, firewall.PATH),
            peers.SOURCES,
        ),
        needs=IN_SERVICE,
        unit="slipway-members.service",
        period=60,
    ),
    Reconciler(
        "previous-release",
        reconcile_previous_release,
        inputs=(corosync_conf.PATH,),
        needs=(*IN_SERVICE, MEMBER),
        period=60,
        timeout=600,
    ),
    _for_members(
        "certificates", lambda: cluster.refresh_credentials(Request()), Watcher.CERTIFICATES
    ),
    _for_members(
        "guests",
        reconcile_guests,
        Watcher.GUESTS,
        *(definitions.LIBVIRT_DEFINITIONS_DIR, LXC_DIR, COPIES),
        *(SHARED_SECRET, *RECORDS),
        update=update_guests,
    ),
    _for_members(
        "second-factors", _reconcile_second_factors, Watcher.TOTP, second_factor.FOLDER, retry=5
    ),
    _for_members(
        "ceph",
        _reconcile_ceph,
        Watcher.CEPH,
        *(FENCING, client.CONFIG, client.ADMIN_KEYRING, node_files.RULES),
        period=300,
        timeout=1800,
    ),
    Reconciler(
        "drbd",
        reconcile_mirrors,
        inputs=(registry.FOLDER, drbd.OFFERS),
        needs=(*IN_SERVICE, MEMBER, drbd.OFFERS),
        period=20,
        retry=3,
    ),
    Reconciler(
        "configuration",
        _reconcile_configuration,
        inputs=(get_digests_path(Watcher.CONFIGURATION), MEMBER, configuration.STATE / "records"),
        needs=(config.PATH,),
        # After a boot, the agent begins it, once the storages and the cluster are set up.
        after=(configuration.RUNTIME / "status.json", get_digests_path(Watcher.CONFIGURATION)),
        unit="slipway-configuration.service",
        retry=30,
        update=_update_configuration,
    ),
    Reconciler(
        "baseline",
        baseline.reconcile_baseline,
        inputs=(firewall.PATH, node_files.RULES, LIBVIRT_NETWORKS, SYSCTL_FOLDER),
        needs=(config.PATH,),
        unit="slipway-baseline.service",
        period=60,
        timeout=300,
    ),
    Reconciler(
        "baseline-nics",
        baseline.reconcile_vm_ports,
        inputs=(RUNNING_VMS,),
        needs=(baseline.LAST_LOOK,),
        period=3600,
        timeout=300,
    ),
    Reconciler(
        "firewall",
        reconcile_firewall,
        inputs=enforcement.WATCHED_PATHS,
        after=(enforcement.SETTINGS, enforcement.LOCK),
        unit="slipway-firewall-sync.service",
        period=60,
        timeout=300,
        update=update_firewall,
    ),
    Reconciler(
        "firewall-nics",
        enforcement.filter_changed_vms,
        inputs=(RUNNING_VMS,),
        needs=(enforcement.GUEST_NAMES,),
        period=3600,
        timeout=300,
    ),
    Reconciler(
        "identities",
        reconcile_identities,
        inputs=(definitions.LIBVIRT_DEFINITIONS_DIR,),
        needs=(config.PATH,),
        after=(configuration.RUNTIME / "status.json",),
        period=60,
        retry=5,
        update=update_identities,
    ),
    Reconciler(
        "accounts",
        reconcile_accounts,
        inputs=(SHADOW, GROUP, Path(DELETED_PATH), Path(DELETED_GROUPS_PATH)),
        needs=(config.PATH,),
        period=60,
        timeout=300,
    ),
    Reconciler(
        "enrolled-only",
        require_enrolment,
        inputs=(Path(PAM_AUTH_PATH), second_factor.FOLDER),
        needs=(config.PATH, Path(SSHD_CONF_PATH)),
        retry=60,
    ),
    Reconciler("unfinished", reconcile_unfinished, NOTES, after=NOTES, period=60, retry=5),
    Reconciler(
        "fence-device",
        bmc.reconcile_fencing,
        inputs=(bmc.IN_USE,),
        needs=(*IN_SERVICE, MEMBER, bmc.IN_USE),
    ),
    Reconciler(
        "mappings",
        reconcile_addresses,
        inputs=(mappings.IN_USE, definitions.LIBVIRT_DEFINITIONS_DIR),
        needs=(mappings.IN_USE,),
        period=3600,
        retry=60,
        update=update_changed_addresses,
    ),
    Reconciler(
        "balance",
        balancing.reconcile_balance,
        needs=(*IN_SERVICE, MEMBER, BALANCING),
        period=balancing.PERIOD,
        retry=balancing.PERIOD,
    ),
    Reconciler("usb", usb.reconcile_usb, inputs=(RUNNING_VMS,), needs=(usb.IN_USE,), timeout=300),
    Reconciler("private-files", reconcile_private_files, (SUBGID,), (config.PATH,), period=60),
    Reconciler(
        "stored-secrets",
        reconcile_stored_secrets,
        inputs=(registry.FOLDER,),
        needs=(config.PATH,),
        period=3600,
        retry=300,
    ),
    Reconciler("consoles", _guard_consoles, needs=(config.PATH,), period=60, timeout=60),
    Reconciler("ports", reconcile_ports, needs=(config.PATH,), period=60, timeout=300),
    Reconciler("thin-pools", grow_with_pools, needs=(config.PATH,), period=60),
    Reconciler(
        "guest-devices",
        reconcile_guest_devices,
        inputs=(registry.FOLDER, guest_devices.RULES, guest_devices.LVM_LOCAL_CONFIG),
        needs=(config.PATH, guest_devices.LVM_CONFIG),
        period=300,
        retry=60,
    ),
    Reconciler(
        "discard",
        reconcile_discard,
        needs=(config.PATH,),
        period=3600,
        retry=3600,
        timeout=6 * 3600,
    ),
)
