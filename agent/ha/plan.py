"""Plans adding guests to HA, removing them from it, and changing HA groups. Pure.

A change that cannot work raises SlipwayError with the reason.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any
from xml.etree.ElementTree import Element

from agent.cluster.pacemaker.guard import plan_cib_write, plan_target_role
from agent.core.command_plan import Command, command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.file_calls import delete_files
from agent.core.library_call import LibraryCall
from agent.core.preconditions import require_absent
from agent.guest_model.lxc.model import CONFIG_FILE, METADATA_FILE, container_dir
from agent.ha import resource_xml
from agent.ha.model import (
    COPY_STORAGE,
    DEFAULT_STICKINESS,
    FAILBACK_STICKINESS,
    FAILURE_THRESHOLD_META,
    SHARED_DISKS_META,
    HaGroup,
    HaResource,
)
from agent.ha.node_dependencies import HINT as TIES_HINT
from agent.ha.transaction import make_resource_exists_check, plan_cib_transaction
from agent.node.hypervisor import KEEP_FIRMWARE, choose_vm_identifier
from agent.node.vm_calls import call_libvirt
from agent.ownership.keys import (
    OwnershipClaim,
    definition_copy_path,
    format_guest_key,
    parse_guest_key,
)
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR

GROUP_NAME_PATTERN = re.compile(r"[a-z][a-z0-9-]{0,40}")
MAX_PRIORITY = 999
# The URI for migration data that is not tunnelled through libvirt. By default libvirt would use the
# node's FQDN, which other nodes may be unable to resolve.
MIGRATION_URI = "tcp://{}"
STOP_ORPHANS_PROPERTY = "stop-orphan-resources"
# Pacemaker retries a failed start after this time. Otherwise a guest would stay stopped if its
# storage server boots later than the nodes.
FAILURE_TIMEOUT = "failure-timeout=10min"
# Without quorum, guests keep running until quorum returns or sbd resets the node, so a switch
# reboot stops none. Only two migrate at a time; otherwise all of them slow each other down.
DEFAULT_CLUSTER_PROPERTIES = {"no-quorum-policy": "freeze", "migration-limit": "2"}
# A guest may need minutes to shut down or be copied. Pacemaker fences a node that fails to stop a
# guest in time, and the stop includes the final replication (usr/lib/slipway/guest-agent). The LXC
# resource agent's default start timeout of 10 s is too short.
CONTAINER_OPERATIONS = (
    "start timeout=180s",
    "stop timeout=900s",
    "monitor interval=20s timeout=60s",
)
VM_OPERATIONS = (
    "start timeout=300s",
    "stop timeout=900s",
    "monitor interval=10s timeout=60s",
    "migrate_to timeout=3600s",
    "migrate_from timeout=300s",
)


@dataclass(frozen=True)
class HaClusterState:
    """The state that HA changes are planned from.

    Attributes:
        own: This node's name.
        why_off: The reason why HA is disabled; empty if it is enabled.
        resources: The HA-managed guests, by key.
        disks: The owner and the replicas of each guest that is replicated, or is HA-managed and has
            local disks.
        properties: The cluster properties that are explicitly set.
        sent: The datasets of each guest's last replication.
        failures: The errors of the last replications, by guest key and target node.
    """

    own: str
    members: frozenset[str]
    why_off: str = ""
    groups: Mapping[str, HaGroup] = field(default_factory=dict)
    resources: Mapping[str, HaResource] = field(default_factory=dict)
    disks: Mapping[str, frozenset[str]] = field(default_factory=dict)
    properties: Mapping[str, str] = field(default_factory=dict)
    sent: Mapping[str, Sequence[str]] = field(default_factory=dict)
    failures: Mapping[tuple[str, str], str] = field(default_factory=dict)


@dataclass(frozen=True)
class HaCandidate:
    """A guest that is to be added to HA.

    Attributes:
        claim: None if the cluster does not know the guest.
        local: Descriptions of the disks that other members cannot reach.
        copied: The target names of those disks in a VM, such as "vda".
        ties: What exists only on this node and cannot be copied, such as snapshots.
        defined: Whether libvirt has a persistent definition, which is then removed.
        datasets: The ZFS dataset of each local disk of a VM; empty if the disk has none.
        shared: Whether it is a container whose disks are all on shared storage.
        mappings: The nodes of each mapping that it uses.
        constraints: Those of its placement.
        uuid: A VM's UUID.
    """

    key: str
    claim: OwnershipClaim | None
    local: tuple[str, ...] = ()
    copied: tuple[str, ...] = ()
    ties: tuple[str, ...] = ()
    defined: bool = True
    datasets: Mapping[str, str] = field(default_factory=dict)
    shared: bool = False
    mappings: Mapping[str, frozenset[str]] = field(default_factory=dict)
    constraints: tuple[Element, ...] = ()
    uuid: str = ""


def plan_ha_add(
    candidate: HaCandidate,
    group: str | None,
    situation: HaClusterState,
    *,
    failback: bool,
    stopped: bool = False,
    max_restarts: int | None = None,
    version: tuple[int, int] | None = None,
) -> tuple[Command, ...]:
    """Plan adding a guest to HA. Pacemaker keeps it running, or with `stopped` stopped.

    version: that of the configuration which `situation` describes, if the caller has no lock.
    """
    if situation.why_off:
        raise SlipwayError(
            f"HA is off: {situation.why_off}",
            hint="without fencing a guest could run on two nodes at once and destroy its disks",
            code=ErrorCode.CONFLICT,
        )
    _check_new(candidate, situation)
    _check_failback(failback, group)
    chosen = None if group is None else _group(group, situation)
    for name, nodes in candidate.mappings.items():
        if bare := sorted(select_allowed_nodes(chosen, situation) - nodes):
            raise SlipwayError(
                f"the mapping {name} has no device on {', '.join(bare)}",
                hint=f"slipway mapping set {name} {bare[0]}=DEVICE; or use a restricted group",
                code=ErrorCode.CONFLICT,
            )
    if candidate.local:
        known = replace(
            situation, disks={candidate.key: frozenset([situation.own]), **situation.disks}
        )
        _check_disks(candidate.key, f": {', '.join(candidate.local)}", chosen, known)
        for node in sorted(select_allowed_nodes(chosen, situation) - {situation.own}):
            _check_replica(candidate, node, situation)
    stickiness = FAILBACK_STICKINESS if failback else DEFAULT_STICKINESS
    meta = [f"resource-stickiness={stickiness}", FAILURE_TIMEOUT]
    meta += [] if max_restarts is None else [_format_threshold(max_restarts)]
    meta += ["target-role=Stopped"] if stopped else []
    of_group = resource_xml.build_constraints(candidate.key, chosen) if chosen else []
    create = resource_xml.plan_create_resource(
        _build_resource(candidate, meta),
        (*of_group, *candidate.constraints),
        {k: v for k, v in DEFAULT_CLUSTER_PROPERTIES.items() if k not in situation.properties},
        version,
    )
    kind, name = parse_guest_key(candidate.key)
    undefine = Command(undefine_keeping_firmware(name, candidate.uuid))
    # Pacemaker also undefines the VM when it starts the VM here.
    gone = require_absent(
        "test",
        "-e",
        LIBVIRT_DEFINITIONS_DIR / f"{name}.xml",
        otherwise="libvirt has its definition",
    )
    undefine = replace(
        undefine, preconditions=(make_resource_exists_check(candidate.key),), reached=gone
    )
    return (
        create,
        *((undefine,) if kind == "vm" and candidate.defined else ()),
        *((_plan_undefine_container(candidate.key),) if candidate.shared else ()),
    )


def undefine_keeping_firmware(name: str, uuid: str) -> LibraryCall:
    """Undefine a VM that continues under Pacemaker, or on another node."""
    argv = "virsh", "undefine", choose_vm_identifier(name, uuid), *KEEP_FIRMWARE

    def undefine(connection: Any) -> None:
        import libvirt

        flags = libvirt.VIR_DOMAIN_UNDEFINE_KEEP_NVRAM | libvirt.VIR_DOMAIN_UNDEFINE_KEEP_TPM
        connection.lookupByName(name).undefineFlags(flags)

    return call_libvirt(argv, undefine)


def find_ha_resource(key: str, situation: HaClusterState) -> HaResource:
    """Return a guest's resource. Raises SlipwayError if it is not HA-managed."""
    if key not in situation.resources:
        raise SlipwayError(
            f"{format_guest_key(key)} is not HA-managed",
            hint="see: slipway ha list",
            code=ErrorCode.CONFLICT,
        )
    return situation.resources[key]


def plan_ha_change(key: str, new: HaResource, situation: HaClusterState) -> tuple[Command, ...]:
    """Plan new settings for an HA-managed guest. It moves if its new group requires that."""
    old = find_ha_resource(key, situation)
    _check_failback(new.failback, new.group)
    if new != old and replace(new, wanted=old.wanted) == old:
        return (plan_target_role(old.id, started=new.wanted == "started"),)
    changes: list[tuple[str, ...]] = []
    if new.group != old.group:
        chosen = None if new.group is None else _group(new.group, situation)
        if old.local:
            _check_disks(key, "", chosen, situation)
        if old.group is not None:
            before = situation.groups.get(old.group)
            only = [f"{key}-only"] if before and before.restricted else []
            changes.append(("constraint", "delete", f"{key}-group", *only))
        changes += _rules(key, chosen)
    stickiness = FAILBACK_STICKINESS if new.failback else DEFAULT_STICKINESS
    meta = {
        f"resource-stickiness={stickiness}": new.failback != old.failback,
        f"target-role={new.wanted.title()}": new.wanted != old.wanted,
        _format_threshold(new.max_restarts): new.max_restarts != old.max_restarts,
    }
    if changed := [word for word, is_changed in meta.items() if is_changed]:
        changes.append(("resource", "meta", old.id, *changed))
    return plan_cib_transaction(changes) if changes else ()


def _format_threshold(max_restarts: int | None) -> str:
    """pcs removes an attribute whose value is empty."""
    return f"{FAILURE_THRESHOLD_META}={'' if max_restarts is None else max_restarts + 1}"


def _check_failback(failback: bool, group: str | None) -> None:
    if failback and group is None:
        raise SlipwayError(
            "--failback requires an HA group", hint="name one with --group", code=ErrorCode.INVALID
        )


def _plan_undefine_container(key: str) -> Command:
    """These files would stay behind when the container moves, and outlive its deletion."""
    folder = container_dir(parse_guest_key(key)[1])
    forget = Command(delete_files(folder / CONFIG_FILE, folder / METADATA_FILE))
    return replace(forget, preconditions=(make_resource_exists_check(key),))


def build_migrate_options(copied: Sequence[str]) -> tuple[str, ...]:
    """Return the options of `virsh migrate --live`, given the disks that must be copied.

    Memory is tunnelled through libvirt's encrypted connection. libvirt cannot tunnel disks, so if
    any are copied, all data uses separate connections, for which agent.guests.vm.migration.channel
    adds TLS. The other disks are on shared storage.
    libvirt does not recognize SMB 2 and later as shared (virFileIsSharedFS lacks the magic number),
    so --unsafe disables that check.
    """
    way = (COPY_STORAGE, "--migrate-disks", ",".join(copied)) if copied else ("--tunnelled",)
    return "--p2p", "--unsafe", *way


def _check_new(candidate: HaCandidate, situation: HaClusterState) -> None:
    what, claim = format_guest_key(candidate.key), candidate.claim
    if candidate.key in situation.resources:
        raise SlipwayError(
            f"{what} is already HA-managed",
            hint=f"to change its settings: slipway ha set {parse_guest_key(candidate.key)[1]}",
            code=ErrorCode.CONFLICT,
        )
    if claim is None:
        raise SlipwayError(
            f"the cluster knows no {what}",
            hint="see: slipway cluster status",
            code=ErrorCode.NOT_FOUND,
        )
    if claim.node != situation.own:
        raise SlipwayError(
            f"{what} belongs to {claim.node}", hint="run the command there", code=ErrorCode.CONFLICT
        )
    if len(claim.digests) != 1:
        raise SlipwayError(
            f"the definition of {what} is still being sent to other members",
            hint="try again in a minute",
            code=ErrorCode.UNAVAILABLE,
        )
    if candidate.ties:
        raise SlipwayError(
            f"{what} cannot move to another node: {'; '.join(candidate.ties)}",
            hint=TIES_HINT,
            code=ErrorCode.CONFLICT,
        )


def _group(name: str, situation: HaClusterState) -> HaGroup:
    try:
        return situation.groups[name]
    except KeyError:
        raise SlipwayError(
            f"there is no group {name}",
            hint=f"there are: {', '.join(situation.groups) or 'none'}; see: slipway ha group list",
            code=ErrorCode.NOT_FOUND,
            field="group",
        ) from None


def _check_disks(key: str, which: str, group: HaGroup | None, situation: HaClusterState) -> None:
    """Require the guest's disks on every node where it may start. `which` is added to the error."""
    bare = sorted(select_allowed_nodes(group, situation) - situation.disks.get(key, frozenset()))
    if bare:
        name = parse_guest_key(key)[1]
        raise SlipwayError(
            f"{format_guest_key(key)} has disks that are not shared, and no replica on "
            f"{', '.join(bare)}{which}",
            hint=f"slipway replicate create {name} {' '.join(bare)}, then slipway replicate run "
            f"{name}; or a restricted group of nodes with replicas; or shared storage",
            code=ErrorCode.CONFLICT,
        )


def _check_replica(candidate: HaCandidate, node: str, situation: HaClusterState) -> None:
    """An earlier success is not enough: the node's replica must have the guest's current disks."""
    what, sent = format_guest_key(candidate.key), situation.sent.get(candidate.key)
    hint = f"run: slipway replicate run {parse_guest_key(candidate.key)[1]}"
    unsent = [d for d, name in candidate.datasets.items() if sent is not None and name not in sent]
    if unsent:
        raise SlipwayError(
            f"the replica of {what} on {node} lacks {', '.join(unsent)}",
            hint=hint,
            code=ErrorCode.CONFLICT,
        )
    if error := situation.failures.get((candidate.key, node)):
        raise SlipwayError(
            f"the last replication of {what} to {node} failed: {error}",
            hint=hint,
            code=ErrorCode.CONFLICT,
        )


def select_allowed_nodes(group: HaGroup | None, situation: HaClusterState) -> frozenset[str]:
    """Return the nodes where Pacemaker may start guests of a group, or guests without a group."""
    restricted = group is not None and group.restricted
    return frozenset(group.nodes) if group and restricted else situation.members


def _build_resource(candidate: HaCandidate, meta: list[str]) -> Element:
    key, (kind, name) = candidate.key, parse_guest_key(candidate.key)
    config = f"config={definition_copy_path(key)}"
    if kind == "container":
        meta = meta + [f"{SHARED_DISKS_META}=true"] * candidate.shared
        options = [config, f"container={name}"]
        return resource_xml.build_primitive(key, "lxc", options, meta, CONTAINER_OPERATIONS)
    options = [
        config,
        "hypervisor=qemu:///system",
        "migration_transport=tls",
        f"migrate_options={' '.join(build_migrate_options(candidate.copied))}",
        *((f"migrateuri={MIGRATION_URI.format('%n')}",) if candidate.copied else ()),
        "start_resources=1",
        # These options would write to the CIB at every monitor operation.
        *(f"autoset_utilization_{each}=0" for each in ("cpu", "host_memory", "hv_memory")),
    ]
    meta = [*meta, f"allow-migrate={'false' if candidate.mappings else 'true'}"]
    return resource_xml.build_primitive(key, "VirtualDomain", options, meta, VM_OPERATIONS)


def _rules(key: str, group: HaGroup | None) -> Iterator[tuple[str, ...]]:
    if group is None:
        return
    location = ("constraint", "location", key, "rule")
    places = (f"constraint-id={key}-group", f"score-attribute={group.attribute}")
    yield (*location, *places, f"defined {group.attribute}")
    if group.restricted:
        nowhere = (f"constraint-id={key}-only", "score=-INFINITY")
        yield (*location, *nowhere, f"not_defined {group.attribute}")


@dataclass(frozen=True)
class HaRemovalPlan:
    """The commands that remove a guest from HA.

    Attributes:
        begin: These are rolled back if one before the last fails.
        finish: These run after the resource has been deleted.
    """

    begin: tuple[Command, ...]
    finish: tuple[Command, ...]


def plan_ha_remove(
    key: str, situation: HaClusterState, *, node: str | None, copied: bool, uuid: str = ""
) -> HaRemovalPlan:
    """Plan removing a guest from HA. It keeps running, as an ordinary guest of this node.

    Args:
        node: The node where the guest runs; None if it is stopped.
        copied: Whether this node has a copy of the definition.
        uuid: The UUID in a VM's copy.
    """
    resource = find_ha_resource(key, situation).id
    if node is not None and node != situation.own:
        raise SlipwayError(
            f"{format_guest_key(key)} runs on {node}",
            hint="run the command there",
            code=ErrorCode.CONFLICT,
        )
    if not copied:
        raise SlipwayError(
            f"this node has no copy of {format_guest_key(key)}",
            hint="try another member",
            code=ErrorCode.CONFLICT,
        )
    kind, _ = parse_guest_key(key)
    # By default Pacemaker stops a running resource that is missing from its configuration.
    orphans = ("crm_attribute", "--type", "crm_config", "--name", STOP_ORPHANS_PROPERTY)
    usual = (*orphans, "--delete")
    keep = plan_cib_write(*orphans, "--update", "false", undo=usual)
    # From here on the resource may be deleted, so a rollback would make Pacemaker stop the guest.
    delete = replace(resource_xml.plan_delete_resource(resource), final=True)
    return HaRemovalPlan(
        begin=(
            *(plan_define_from_copy(key, uuid) if kind == "vm" else _restore_container(key)),
            keep,
            delete,
        ),
        # The order matters: Pacemaker would stop the guest while it still has its history.
        finish=(
            command("crm_resource", "--refresh", "--resource", resource),
            plan_cib_write(*usual),
        ),
    )


def plan_define_from_copy(key: str, uuid: str = "") -> tuple[Command, ...]:
    """Return the commands that define a VM in libvirt from its copy."""
    copy = definition_copy_path(key)
    define = call_libvirt(
        ("virsh", "define", str(copy)), lambda connection: connection.defineXML(copy.read_text())
    )
    return (Command(define, undo=undefine_keeping_firmware(parse_guest_key(key)[1], uuid)),)


def _restore_container(key: str) -> tuple[Command, ...]:
    folder = f"/var/lib/lxc/{parse_guest_key(key)[1]}"
    return (
        command("install", "--directory", folder),
        command("install", "--mode=0640", definition_copy_path(key), f"{folder}/config"),
    )


def plan_set_group(group: HaGroup, situation: HaClusterState) -> tuple[Command, ...]:
    """Plan creating or changing a group. Its guests move if the new priorities require it."""
    _check_group(group, situation)
    before = situation.groups.get(group.name)
    users = _users(group.name, situation)
    if before and before.restricted != group.restricted and users:
        raise SlipwayError(
            f"the group {group.name} cannot become "
            f"{'restricted' if group.restricted else 'open'} while it has guests",
            hint=f"remove these from HA first, with slipway ha remove: {', '.join(users)}",
            code=ErrorCode.CONFLICT,
        )
    for key, resource in situation.resources.items():
        if resource.group == group.name and resource.local:
            _check_disks(key, "", group, situation)
    return plan_cib_transaction(_attributes(before, group))


def _check_group(group: HaGroup, situation: HaClusterState) -> None:
    if not GROUP_NAME_PATTERN.fullmatch(group.name):
        raise SlipwayError(
            f"a group cannot be called {group.name!r}",
            hint="use a-z, 0-9 and -, a letter first",
            code=ErrorCode.INVALID,
            field="name",
        )
    if not group.nodes:
        raise SlipwayError(
            "a group needs at least one node",
            hint="slipway ha group create NAME NODE=PRIORITY…",
            code=ErrorCode.INVALID,
        )
    strangers = sorted(set(group.nodes) - situation.members)
    if strangers:
        raise SlipwayError(
            f"not a member of the cluster: {', '.join(strangers)}",
            hint=f"members are: {', '.join(sorted(situation.members))}",
            code=ErrorCode.NOT_FOUND,
        )
    for node, priority in group.nodes.items():
        if not 1 <= priority <= MAX_PRIORITY:
            raise SlipwayError(
                f"the priority of {node} is {priority}",
                hint=f"use 1 to {MAX_PRIORITY}; highest first",
                code=ErrorCode.INVALID,
            )


def _attributes(before: HaGroup | None, after: HaGroup) -> Iterator[tuple[str, ...]]:
    if before:
        same = before.attribute == after.attribute
        for node in sorted(before.nodes.keys() - after.nodes if same else before.nodes):
            yield "node", "attribute", node, f"{before.attribute}="
    for node, priority in sorted(after.nodes.items(), key=lambda item: -item[1]):
        yield "node", "attribute", node, f"{after.attribute}={priority}"


def plan_remove_group(name: str, situation: HaClusterState) -> tuple[Command, ...]:
    """Plan deleting a group that has no guests."""
    group = _group(name, situation)
    users = _users(name, situation)
    if users:
        raise SlipwayError(
            f"the group {name} has guests: {', '.join(users)}",
            hint="remove them from HA first: slipway ha remove GUEST",
            code=ErrorCode.CONFLICT,
        )
    return plan_cib_transaction(
        ("node", "attribute", node, f"{group.attribute}=") for node in sorted(group.nodes)
    )


def _users(name: str, situation: HaClusterState) -> list[str]:
    return [
        parse_guest_key(key)[1] for key, one in situation.resources.items() if one.group == name
    ]
