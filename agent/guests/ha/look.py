"""Reads HA groups, HA-managed guests, and guests that are about to be added to HA."""

from __future__ import annotations

from collections.abc import Mapping
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

from agent.cluster import status
from agent.cluster.pacemaker import monitor as crm_mon
from agent.cluster.pacemaker.cib import Cib, read
from agent.cluster.pacemaker.monitor import PacemakerView
from agent.cluster.status import ClusterState
from agent.core.errors import SlipwayError
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import Operation
from agent.guests.containers import look as containers
from agent.guests.definitions import look as definitions
from agent.guests.definitions.model import Claim, claims, guest, key
from agent.guests.definitions.replicas import outcomes, replicas, sent_disks
from agent.guests.ha.model import Listed, Place, groups, properties, resources, shown
from agent.guests.ha.plan import Candidate, HaSituation
from agent.guests.ha.ties import name_ties, parts_here
from agent.node import config, hypervisor
from agent.node.storage import StorageKind
from agent.storages import registry
from agent.storages.disks import disks_of


def cib() -> Element:
    """Read the cluster configuration. Raises CommandFailed if the cluster is not running."""
    return read()


def monitor() -> Element:
    """Read Pacemaker's status, including stopped resources. Raises CommandFailed."""
    return ElementTree.fromstring(crm_mon.query())


def listed(own: str) -> Listed:
    """Read the HA groups and guests for display. Raises SlipwayError on a standalone node."""
    state, view = status.read_cluster(own)
    if view is None:
        return Listed(enabled=False, why_off=state.why_off, guests=(), groups=())
    whole = cib()
    return Listed(
        enabled=state.ha,
        why_off=state.why_off,
        guests=shown(resources(whole), monitor()),
        groups=tuple(groups(whole).values()),
    )


def quorate(own: str) -> tuple[ClusterState, PacemakerView]:
    """Read this node's view of the cluster. Raises SlipwayError without quorum."""
    state, view = status.read_cluster(own)
    if view is None or not view.quorate:
        raise SlipwayError("this node is in no cluster with quorum", hint="slipway cluster status")
    return state, view


def ha_situation(own: str) -> HaSituation:
    """Read the state that HA changes are planned from. Raises SlipwayError, CommandFailed."""
    state, _ = quorate(own)
    whole, texts = cib(), Cib().texts()
    copied = replicas(texts)
    return HaSituation(
        own=own,
        members=frozenset(member.name for member in state.members),
        why_off=state.why_off,
        groups=groups(whole),
        resources=resources(whole),
        disks={
            key: copied.get(key, frozenset()) | {claim.node} for key, claim in claims(texts).items()
        },
        properties=properties(whole),
        sent={key: sent_disks(texts, key) for key in copied},
        failures={place: done.error for place, done in outcomes(texts).items() if done.error},
    )


def known(name: str) -> tuple[str, Claim]:
    """Return the key and claim of a guest. Raises SlipwayError unless exactly one has the name."""
    claimed = claims(Cib().texts())
    found = [each for each in (key("vm", name), key("container", name)) if each in claimed]
    if not found:
        raise SlipwayError(
            f"the cluster knows no guest {name}", hint="a new guest is registered within a minute"
        )
    if len(found) > 1:
        raise SlipwayError(
            f"both a virtual machine and a container are called {name}",
            hint="names are unique in a cluster: rename one of them",
        )
    return found[0], claimed[found[0]]


def placement(key: str) -> Place | None:
    """Return a guest's node and state; None if it is not HA-managed. Raises CommandFailed."""
    resource = resources(cib()).get(key)
    if resource is None:
        return None
    (seen,) = shown({key: resource}, monitor())
    return Place(seen.node, seen.state)


def candidate(name: str) -> Candidate:
    """Inspect a guest that is to be added to HA. Raises SlipwayError if it is unknown, and
    Retry.
    """
    found, claim = known(name)
    kind, plain = guest(found)
    texts = definitions.definitions()
    if kind == "container":
        local = (f"the container's files ({containers.see(plain).record.storage.kind})",)
        parts = ContainerConfig(texts.get(found, "")).parts
        ties = name_ties(parts, Operation.FAILOVER, storages())
        return Candidate(found, claim, local if found in texts else (), ties=ties)
    if found not in texts:
        return Candidate(found, claim, defined=False)
    # Parts that were plugged into the running VM count as well.
    both, known_storages = (texts[found], hypervisor.read_definition(plain) or ""), storages()
    every = (disk for xml in both if xml for disk in disks_of(xml, known_storages))
    disks = dict.fromkeys(disk for disk in every if disk.disk and not disk.shared)
    ties = name_ties(parts_here(both), Operation.FAILOVER, known_storages)
    return Candidate(
        key=found,
        claim=claim,
        local=tuple(map(str, disks)),
        copied=tuple(dict.fromkeys(disk.target for disk in disks)),
        ties=(*ties, *hypervisor.ties(plain)),
        datasets={str(disk): disk.dataset for disk in disks},
    )


def storages() -> Mapping[str, StorageKind]:
    """Return the node's declared and local storages, by pool name."""
    settings = config.load()
    own: dict[str, StorageKind] = {config.ZFS_POOL: settings.storage}
    return {**registry.load(), **own, **settings.data_pools}
